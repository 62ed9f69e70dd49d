// SPDX-License-Identifier: GPL-2.0
/* Writes what this node knows about its copy to the record. */
#include <sys/param.h>

#include "userland/lib/kernel/values.h"
#include "userland/netd/tables/stamp_age.h"
#include "volumes_int.h"

#define PROGRESS_MS	  2000
#define GENERATION_MS	  5000
#define GENERATION_GAP_MS 100 /* for each volume, which limits the load on the cluster's log */
#define TIMEOUTS_REPORTED 2   /* the bulk network and the cluster's network have both been tried */

static void set_reason(struct volume_copy_status *report, enum volume_fault fault, const char *why)
{
	report->failed = fault;
	memset(report->error, 0, sizeof(report->error)); /* reports are compared as a whole */
	snprintf(report->error, sizeof(report->error), "%s", why);
}

/* Returns false if the copy neither hangs nor is damaged. */
static bool add_fault(const struct volume_local_copy *l, const struct volume_copy *own,
		      struct volume_copy_status *report)
{
	if (own->bytes && own->report.failed == COPY_DAMAGED)
		*report = own->report;
	else if (*l->damage)
		set_reason(report, COPY_DAMAGED, l->damage);
	else if (volume_disk_is_hung(l))
		set_reason(report, COPY_HANGS, "the disk hangs");
	else
		return false;
	return true;
}

static void add_owner_problem(const struct volume_local_copy *l, const struct volume_decision_inputs *f,
			      struct volume_copy_status *report)
{
	if (*report->error)
		report->failed |= l->delayed_step == VOLUME_TRY_MOUNT;
	else if (f->other_up && l->session.timeouts >= TIMEOUTS_REPORTED)
		snprintf(report->error, sizeof(report->error),
			 "the mirror is unreachable; allow ESP and TCP port %u between the nodes", l->number);
	else if (f->meets_gaps && f->surveyed &&
		 volume_has_unreadable_data(volume_record_of_object(volume_find_record_of_local_copy(l))))
		set_reason(
			report, COPY_WORKS,
			"unreadable data prevents a second copy; restore or delete the affected files, and "
			"run `netctl volume retry`");
	else if (f->has_errors)
		set_reason(report, COPY_WORKS,
			   "ext4 has found an error; the file system is checked before the next start");
	else if (l->watch.evidence.unlinked &&
		 volume_record_of_object(volume_find_record_of_local_copy(l))->phase == VOLUME_ALONE)
		set_reason(report, COPY_WORKS,
			   "a file of the only current copy was deleted; do not restart this node");
}

static void add_obstacle(const struct volume_local_copy *l, struct volume_copy_status *report)
{
	const char *why = *report->error ? report->error : l->obstacle;
	char text[VOLUME_REASON_SIZE];

	if (!why)
		return;
	snprintf(text, sizeof(text),
		 l->has_given_up ? "%.170s (no further attempt before `netctl volume retry`)" : "%s", why);
	set_reason(report, report->failed, text);
}

/* Progress is published only for a long resynchronization, and at intervals. */
static void add_owner_figures(const struct volume_local_copy *l, const struct volume_table_record *v,
			      const struct volume_decision_inputs *f, struct volume_copy_status *report)
{
	report->used_percent = report->used_percent ?: v->owner.report.used_percent;
	if (f->drbd.link == DRBD_SYNCING && f->drbd.unsynced_bytes <= v->bytes)
		report->synced_percent =
			uv_now(l->netd->loop) - l->reported_ms < PROGRESS_MS
				? v->owner.report.synced_percent
				: (uint8_t)((v->bytes - f->drbd.unsynced_bytes) * 100 / v->bytes);
}

static void add_evidence(struct volume_local_copy *l, struct volume_copy *own)
{
	const uint64_t now = uv_now(l->netd->loop);
	const uint64_t interval_ms =
		MAX(GENERATION_MS, GENERATION_GAP_MS * kddm_count_objects(l->netd->sets.volumes));

	own->synchronous = l->watch.evidence.synchronous;
	if (l->watch.evidence.generation > own->generation &&
	    (!own->generation || now - l->generation_ms >= interval_ms)) {
		own->generation = l->watch.evidence.generation;
		l->generation_ms = now;
	}
}

static void schedule_verification(struct netd *n, struct volume_table_record *v)
{
	const uint64_t interval_ms = member_get_setting_uint(n->member, "volume_verify_ms");

	if (interval_ms && v->phase == VOLUME_MIRRORED && !v->verification.cause &&
	    stamp_age_ms(v->verification.ended_ms) >= interval_ms && !volumes_any_is_being_verified())
		volume_record_begin_verification(v, VERIFY_SCHEDULED);
}

bool volume_publish_copy_status(struct volume_local_copy *l, const struct kddm_object *obj,
				const struct volume_decision_inputs *f)
{
	struct volume_table_record v = *volume_record_of_object(obj);
	struct volume_copy *own = v.owner.node == f->self ? &v.owner : &v.mirror;
	struct volume_copy_status report = l->report;

	if (own == &v.owner) {
		add_owner_problem(l, f, &report);
		add_owner_figures(l, &v, f, &report);
		if (l->survey.state == SURVEY_ENDED)
			volume_record_survey(&v, &l->survey.result);
		if (l->search.found.subject)
			v.outside = l->search.found;
		if (v.fsck_ms == l->fsck_ms)
			l->fsck_ms = 0;
		v.fsck_ms = l->fsck_ms ?: v.fsck_ms;
	}
	if (own == &v.owner && f->drbd.primary) {
		schedule_verification(l->netd, &v);
		if (!v.sector_bytes)
			v.sector_bytes = (uint32_t)value_read(
				"", 0, "/sys/block/drbd%u/queue/logical_block_size", l->number);
	}
	add_obstacle(l, &report);
	if (!add_fault(l, own, &report) && l->watch.examined)
		add_evidence(l, own);
	own->report = report;
	if (!memcmp(&v, volume_record_of_object(obj), sizeof(v)))
		return false;
	volume_submit_change_and_mark_busy(l, obj, &v);
	return true;
}

static void on_fault_published(void *arg, const struct kddm_batch_result *result)
{
	((struct volume_local_copy *)arg)->publishes = false;
	volumes_schedule_reconcile(result->status ? PROGRESS_MS : 0);
}

void volume_publish_fault(struct volume_local_copy *l, const struct kddm_object *obj,
			  const struct volume_decision_inputs *f)
{
	struct volume_table_record v = *volume_record_of_object(obj);
	struct volume_copy *own = v.owner.node == f->self ? &v.owner : &v.mirror;
	const uint8_t before = own->report.failed;

	if (l->publishes || !add_fault(l, own, &own->report) || own->report.failed == before)
		return;
	l->publishes = true;
	volume_submit_record_change(l->netd, obj, &v, on_fault_published, l);
}

/* A deleted volume has no owner, so that report is free for the first node that cannot erase its copy. */
void volume_publish_erase_error(struct volume_local_copy *l, const struct kddm_object *obj)
{
	struct volume_table_record v = *volume_record_of_object(obj);

	if (v.phase != VOLUME_DELETING || !*l->report.error || *v.owner.report.error)
		return;
	snprintf(v.owner.report.error, sizeof(v.owner.report.error), "%.63s: %.155s",
		 member_own_node_name(l->netd->member), l->report.error);
	volume_submit_change_and_mark_busy(l, obj, &v);
}
