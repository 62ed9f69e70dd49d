// SPDX-License-Identifier: GPL-2.0
/*
 * Collects the evidence that an attached copy is sound. A watcher process reads the copy (volume/evidence.c). The watcher
 * blocks if the disk hangs, so netd itself follows the progress of the devices. DRBD's own disk timeout is not used,
 * because the kernel panics if an aborted request completes later.
 */
#include <fcntl.h>
#include <sys/param.h>

#include "userland/netd/system/loop/spawn.h"
#include "volumes_int.h"

#define RESTART_MS 1000
#define FIRST_MS   10	 /* between the checks for the first evidence, during the first second */
#define OPEN_MS	   60000 /* for an attach, and for the first evidence */
#define SAMPLE_MS  200

/* ---- the watcher ---- */

static void on_watcher_exit(void *arg, const struct spawn_result *result)
{
	struct volume_local_copy *l = arg;

	l->watch.watcher = nullptr;
	if (!l->netd->apps || !result->failure)
		return;
	log_warn("volume %s: its watcher %s", l->name, result->failure);
	volume_count_setback(l, SETBACK_WATCHER);
}

static void start_watcher(struct volume_local_copy *l, const struct volume_table_record *v, uint64_t now)
{
	struct volume_order order = volume_build_helper_request(l, v, VOLUME_WATCH);
	int err;

	l->watch.started_ms = now;
	l->watch.gaps = order.gaps;
	l->watch.bytes = order.bytes = order.bytes_before;
	err = volume_spawn_helper(l->netd, &order, (struct spawn_options){.done = on_watcher_exit, .arg = l},
				  &l->watch.watcher);
	if (err)
		on_watcher_exit(l, &(struct spawn_result){.failure = "cannot be started"});
}

void volume_health_monitor_stop(struct volume_local_copy *l)
{
	spawn_terminate_and_forget_child(&l->watch.watcher);
	unlink(volume_run_file(l->number, "evidence").path);
	l->watch.started_ms = 0;
	l->watch.is_fresh = l->watch.evidence.has_errors = false;
}

void volume_mark_copy_damaged(struct volume_local_copy *l, const char *why)
{
	if (*l->damage)
		return;
	log_err("volume %s: %s", l->name, why);
	snprintf(l->damage, sizeof(l->damage), "%s", why);
}

/* The only current copy is used although its files are deleted, because a detach would destroy it. */
static void read_evidence(struct volume_local_copy *l, const struct volume_table_record *v,
			  const struct volume_copy *own)
{
	_close_ int fd = open(volume_run_file(l->number, "evidence").path, O_RDONLY | O_CLOEXEC);
	struct volume_evidence e;

	if (read(fd, &e, sizeof(e)) != sizeof(e))
		return;
	l->watch.evidence = e;
	l->watch.examined = l->watch.is_fresh = true;
	if (*e.damage)
		volume_mark_copy_damaged(l, e.damage);
	else if (e.unlinked && (own != &v->owner || v->phase == VOLUME_MIRRORED))
		volume_mark_copy_damaged(l, "a file of the copy was deleted or replaced");
	else if (e.generation < own->generation)
		volume_mark_copy_damaged(l, "the copy is older than the cluster has recorded");
}

/* ---- disks that hang ---- */

/* Returns the time for which the device has had reads or writes in flight without completing one of them. */
static uint64_t sample_disk(struct volume_health_monitor *w, int index, uint64_t now)
{
	const struct disk_progress before = w->disks[index].progress, *p = &w->disks[index].progress;
	uint64_t longest_ms = 0;

	disk_progress_read(w->evidence.devices[index], &w->disks[index].progress);
	for (int d = 0; d < DISK_DIRECTIONS; d++) {
		uint64_t *since = &w->disks[index].waits_since_ms[d];

		if (!p->in_flight[d] || !*since || p->completed[d] != before.completed[d])
			*since = p->in_flight[d] ? now : 0;
		longest_ms = MAX(longest_ms, *since ? now - *since : 0);
	}
	return longest_ms;
}

static void sample_disks(struct volume_local_copy *l, uint64_t now)
{
	const uint64_t lease_ms = member_get_setting_uint(l->netd->member, "lease_ms");
	const uint64_t data_ms = sample_disk(&l->watch, 0, now), meta_ms = sample_disk(&l->watch, 1, now);
	const uint64_t waited_ms = MAX(data_ms, meta_ms);

	if (l->watch.hangs != (waited_ms >= lease_ms))
		log_warn("volume %s: the disk %s", l->name, l->watch.hangs ? "works again" : "hangs");
	l->watch.hangs = waited_ms >= lease_ms;
	l->watch.sampled_ms = now;
	if (waited_ms && !l->watch.hangs)
		volumes_schedule_reconcile(MAX(lease_ms - waited_ms, SAMPLE_MS));
}

static bool watches_gaps(const struct volume_local_copy *l, const struct volume_table_record *v)
{
	return !memcmp(&l->watch.gaps, &v->survey.gaps, sizeof(l->watch.gaps));
}

bool volume_evidence_covers_gaps(const struct volume_local_copy *l, const struct volume_table_record *v)
{
	return !v->survey.gaps.count || (l->watch.is_fresh && watches_gaps(l, v));
}

void volume_health_monitor_update(struct volume_local_copy *l, const struct volume_table_record *v,
				  bool is_attached)
{
	const struct volume_copy *own = v ? volume_copy_on_node(v, member_own_node_number(l->netd->member))
					  : nullptr;
	const uint64_t now = uv_now(l->netd->loop);
	struct volume_health_monitor *w = &l->watch;

	if (!own || !own->bytes)
		*l->damage = '\0';
	if (!own || !own->bytes || !is_attached) {
		spawn_terminate_and_forget_child(&w->watcher);
		*w = (struct volume_health_monitor){0};
		return;
	}
	if (w->watcher && (w->bytes != own->bytes || !watches_gaps(l, v)))
		volume_health_monitor_stop(l);
	if (!w->watcher && !*l->damage && (!w->started_ms || now - w->started_ms >= RESTART_MS) &&
	    !volume_must_back_off(l, VOLUME_WATCH))
		start_watcher(l, v, now);
	read_evidence(l, v, own);
	if (!w->is_fresh && w->watcher)
		volumes_schedule_reconcile(now - w->started_ms < RESTART_MS ? FIRST_MS : SAMPLE_MS);
	if (w->examined && now - w->sampled_ms >= SAMPLE_MS)
		sample_disks(l, now);
}

/* The devices of a copy are known only from its first evidence. */
bool volume_disk_is_hung(const struct volume_local_copy *l)
{
	const uint64_t now = uv_now(l->netd->loop);

	if (l->activity == VOLUME_RUNS && l->step == VOLUME_ATTACH)
		return now - l->begun_ms > OPEN_MS;
	return l->watch.examined ? l->watch.hangs : l->watch.watcher && now - l->watch.started_ms > OPEN_MS;
}

enum volume_health volume_local_copy_health(const struct volume_local_copy *l, const struct volume_copy *own)
{
	if (*l->damage || (own && own->report.failed == COPY_DAMAGED))
		return HEALTH_DAMAGED;
	return volume_disk_is_hung(l) ? HEALTH_HANGS : l->watch.examined ? HEALTH_SOUND : HEALTH_UNKNOWN;
}
