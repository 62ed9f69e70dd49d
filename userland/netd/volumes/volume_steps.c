// SPDX-License-Identifier: GPL-2.0
/* Carries out one step at a time for each copy. */
#include <ctype.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "userland/netd/system/loop/spawn.h"
#include "volumes_int.h"

#define MOMENT_MS     20
#define MOMENT_MAX_MS 500
#define RETRY_MS      1000
#define RETRY_MAX_MS  30000
#define MOMENTS_MAX   60   /* a longer series of momentary obstacles is reported */
#define FAILURES_MAX  180  /* they take at least an hour */
#define REATTACH_MS   5000 /* leaves the mirror time to take over after an I/O error */

/* ---- failures ---- */

static void delay_step(struct volume_local_copy *l, enum volume_step step, uint64_t first_ms, uint64_t max_ms)
{
	l->delay_ms = l->delayed_step == step ? MIN(MAX(2 * l->delay_ms, first_ms), max_ms) : first_ms;
	l->failures = l->delayed_step == step ? l->failures + 1 : 1;
	l->delayed_step = step;
	l->retry_ms = uv_now(l->netd->loop) + l->delay_ms;
}

static void set_error(struct volume_local_copy *l, const char *why)
{
	if (*why && strncmp(l->report.error, why, sizeof(l->report.error) - 1) != 0)
		log_err("volume %s: %s", l->name, why);
	strncpy(l->report.error, why, sizeof(l->report.error) - 1); /* reports are compared as a whole */
}

static void clear_failure(struct volume_local_copy *l)
{
	l->delayed_step = VOLUME_WAIT;
	l->report.failed = false;
	set_error(l, "");
}

void volume_mark_disk_failed(struct volume_local_copy *l, const char *why)
{
	if (l->report.failed)
		return;
	l->report.failed = COPY_FAILED;
	set_error(l, why);
	volume_count_setback(l, SETBACK_DISK);
	delay_step(l, VOLUME_ATTACH, REATTACH_MS, RETRY_MAX_MS);
}

void volume_on_step_failed(struct volume_local_copy *l, const char *why)
{
	if (!why && l->delayed_step == l->step && l->failures >= MOMENTS_MAX)
		why = l->step == VOLUME_PAIR ? "the mirror's node is not ready for a connection"
					     : "an earlier ssi-volume has not exited";
	if (why)
		set_error(l, why);
	l->compared.cause = VERIFY_NONE;
	delay_step(l, l->step, why ? RETRY_MS : MOMENT_MS, why ? RETRY_MAX_MS : MOMENT_MAX_MS);
	l->activity = VOLUME_IDLE;
	volumes_schedule_reconcile(0);
}

const char *volume_helper_error_text(const struct spawn_result *result)
{
	static char text[sizeof(((struct volume_copy_status *)nullptr)->error)];

	if (*result->output)
		snprintf(text, sizeof(text), "%.*s", (int)strcspn(result->output, "\n"), result->output);
	else
		snprintf(text, sizeof(text), "ssi-volume %s", result->failure);
	for (char *c = text; *c; c++) /* a file name need not be valid UTF-8 */
		*c = isprint((unsigned char)*c) ? *c : '?';
	return text;
}

/* ---- changes to the record ---- */

void volume_submit_record_change(struct netd *n, const struct kddm_object *obj,
				 const struct volume_table_record *v, kddm_done_fn *done, void *arg)
{
	struct kddm_batch *b = kddm_batch_new(n->kddm, true);

	kddm_require(b, volume_batch_add_put_or_remove(b, &n->sets, obj, v));
	kddm_batch_submit(b, done, arg);
}

/* The outcome does not matter, because the next step depends only on the record as it is then. */
static void on_proposed(void *arg, const struct kddm_batch_result *result)
{
	struct volume_local_copy *l = arg;

	l->activity = VOLUME_IDLE;
	l->reported_ms = uv_now(l->netd->loop);
	volumes_schedule_reconcile(result->status ? MOMENT_MAX_MS : 0);
}

void volume_submit_change_and_mark_busy(struct volume_local_copy *l, const struct kddm_object *obj,
					const struct volume_table_record *v)
{
	l->activity = VOLUME_PROPOSES;
	volume_submit_record_change(l->netd, obj, v, on_proposed, l);
}

static void log_change(const struct volume_local_copy *l, const struct volume_table_record *v,
		       const struct volume_decision_inputs *f, bool takes_over)
{
	const char *mirror = member_node_name(l->netd->member, v->mirror.node);

	if (l->step == VOLUME_GO_ALONE)
		log_info("volume %s: %s %s", l->name, takes_over ? "taking over from" : "continuing without",
			 mirror);
	else if (l->step == VOLUME_CONFIRM)
		log_info("volume %s: the mirror is current on %s", l->name, mirror);
	else if (l->step == VOLUME_REPLACE || l->step == VOLUME_RECREATE)
		log_info("volume %s: the new mirror is on %s", l->name, mirror);
	else if (l->step == VOLUME_ADVANCE && f->drbd.unsynced_bytes)
		log_warn("volume %s: repairing %llu KiB that differ on %s", l->name,
			 (unsigned long long)f->drbd.unsynced_bytes >> 10, mirror);
}

static void change_record(struct volume_local_copy *l, const struct kddm_object *obj,
			  const struct volume_decision_inputs *f)
{
	struct volume_table_record v = *volume_record_of_object(obj);
	const bool takes_over = v.owner.node != f->self;

	volume_apply_step_to_record(&v, l->step, f, (uint64_t)realtime_ms());
	l->session.offer = 0;
	if (l->step == VOLUME_RECREATE || l->step == VOLUME_REPLACE) {
		l->session.refusals = l->session.timeouts = 0;
		l->survey.is_due = v.mirror.node;
	}
	log_change(l, &v, f, takes_over);
	volume_submit_change_and_mark_busy(l, obj, &v);
}

/* ---- steps of ssi-volume ---- */

int volume_lock_helper_request_file(uint32_t number)
{
	_close_ int fd = -1;

	mkdir(VOLUME_RUN_DIR, 0700);
	fd = open(volume_run_file(number, "order").path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
	return fd < 0 || flock(fd, LOCK_EX | LOCK_NB) < 0 ? -errno : take_fd(fd);
}

/* The other node's reports change the record all the time, and do not affect a step. */
static bool order_still_holds(const struct volume_local_copy *l, const struct kddm_object *obj)
{
	const struct volume_order now = volume_build_helper_request(l, volume_record_of_object(obj), l->step),
				  *then = &l->order;

	if (l->step == VOLUME_ERASE)
		return obj->version == l->version;
	return now.bytes == then->bytes && now.bytes_before == then->bytes_before &&
	       now.owner == then->owner && now.stale == then->stale && now.seeded == then->seeded &&
	       now.base == then->base && !strcmp(now.device, then->device);
}

/* If the record now demands something else, the step is repeated. */
static void record_result(struct volume_local_copy *l)
{
	const struct kddm_object *obj = volume_find_record_of_local_copy(l);
	const uint32_t self = member_own_node_number(l->netd->member);
	struct volume_copy *own;
	struct volume_table_record v;

	if (!obj || !order_still_holds(l, obj))
		return;
	v = *volume_record_of_object(obj);
	own = v.owner.node == self ? &v.owner : &v.mirror;
	if (v.phase == VOLUME_DELETING)
		v.owner.report = (struct volume_copy_status){0};
	if (l->step == VOLUME_ERASE)
		volume_clear_pending_erase(&v, self);
	else
		own->bytes = v.bytes;
	if (l->step == VOLUME_CREATE)
		own->generation = own->reattached = own->report.failed = 0;
	volume_submit_change_and_mark_busy(l, obj, &v);
}

static void record_omission(struct volume_local_copy *l, uint64_t base)
{
	const struct kddm_object *obj = volume_find_record_of_local_copy(l);
	struct volume_table_record v;

	volume_health_monitor_stop(l); /* its evidence is of the previous bitmap */
	if (!obj)
		return;
	v = *volume_record_of_object(obj);
	if (v.phase != VOLUME_ALONE || v.owner.node != member_own_node_number(l->netd->member) ||
	    memcmp(&v.survey.gaps, &l->order.gaps, sizeof(v.survey.gaps)) != 0)
		return;
	log_info("volume %s: the mirror omits the unreadable blocks, which are free", l->name);
	volume_record_omission(&v, base);
	volume_submit_change_and_mark_busy(l, obj, &v);
}

/* The copies do not connect while their sizes differ, so a growth that the owner cannot make must not stay pending. */
static void withdraw_growth(struct volume_local_copy *l)
{
	const struct kddm_object *obj = volume_find_record_of_local_copy(l);
	struct volume_table_record v;

	if (!obj || obj->version != l->version)
		return;
	v = *volume_record_of_object(obj);
	v.bytes = v.owner.bytes;
	if (v.mirror.bytes > v.bytes) /* it was created during the growth */
		volume_mark_mirror_for_recreation(&v);
	clear_failure(l);
	volume_submit_change_and_mark_busy(l, obj, &v);
}

static void on_failure(struct volume_local_copy *l, const struct spawn_result *result)
{
	const bool is_damaged = result->status == VOLUME_EXIT_DAMAGED;

	if (is_damaged)
		volume_mark_copy_damaged(l, volume_helper_error_text(result));
	if (l->step == VOLUME_CREATE || l->step == VOLUME_ATTACH) /* a damaged copy may have been attached */
		l->report.failed = is_damaged ? COPY_WORKS : COPY_FAILED;
	if (l->step == VOLUME_ISOLATE && result->status == VOLUME_EXIT_DISK)
		volume_mark_disk_failed(l, volume_helper_error_text(result));
	if (l->step == VOLUME_OMIT) {
		l->survey.state = SURVEY_NONE;
		volume_count_setback(l, SETBACK_SURVEY);
	}
	volume_on_step_failed(l, volume_helper_error_text(result));
	if (result->status == VOLUME_EXIT_UNGROWN)
		withdraw_growth(l);
}

static void on_exited(void *arg, const struct spawn_result *result)
{
	struct volume_local_copy *l = arg;
	const bool provides = l->step == VOLUME_CREATE || l->step == VOLUME_ATTACH;

	if (!l->netd->apps)
		return;
	if (result->failure) {
		on_failure(l, result);
		return;
	}
	if (provides || (l->delayed_step == l->step && !l->report.failed))
		clear_failure(l);
	l->isolated |= l->step == VOLUME_ISOLATE || l->step == VOLUME_SPLIT;
	l->tried |= l->step == VOLUME_TRY_MOUNT;
	l->activity = VOLUME_IDLE;
	if (l->step == VOLUME_TRY_MOUNT && *result->output) {
		log_warn("volume %s: %s", l->name, volume_helper_error_text(result));
		volume_count_setback(l, SETBACK_FSCK);
		l->fsck_ms = (uint64_t)realtime_ms();
		volume_health_monitor_stop(l);
	}
	if (l->step == VOLUME_ATTACH && l->order.stale && !l->order.generation && !l->order.seeded)
		volume_count_setback(l, SETBACK_REBUILD);
	if (l->step == VOLUME_ERASE)
		memset(l->setbacks, 0, sizeof(l->setbacks));
	if (l->step == VOLUME_CREATE || l->step == VOLUME_GROW || l->step == VOLUME_ERASE)
		record_result(l);
	if (l->step == VOLUME_OMIT)
		record_omission(l, strtoull(result->output, nullptr, 10));
	volumes_schedule_reconcile(0);
}

struct volume_order volume_build_helper_request(const struct volume_local_copy *l,
						const struct volume_table_record *v, enum volume_step step)
{
	const struct volume_copy *own = v ? volume_copy_on_node(v, member_own_node_number(l->netd->member))
					  : nullptr;
	struct volume_order o = {.id = l->id, .step = step, .number = l->number, .ends = l->session.ends};

	strcpy(o.name, l->name);
	if (!own)
		return o;
	o.bytes = v->phase == VOLUME_ALONE || !own->bytes ? v->bytes
							  : own->bytes; /* a copy grows only in that phase */
	o.bytes_before = own->bytes;
	o.version = l->version;
	o.lease_ms = member_get_setting_uint(l->netd->member, "lease_ms");
	o.owner = own == &v->owner;
	o.stale = !o.owner && v->phase == VOLUME_ALONE;
	o.position = v->verification.position;
	o.generation = own->generation;
	o.parent = (uint32_t)getpid();
	o.seeded = v->seeded;
	o.barriers = volume_needs_barriers(v);
	o.sha256 = true;
	o.limits_rate = v->verification.cause == VERIFY_SCHEDULED ||
			(v->verification.cause == VERIFY_REATTACHED && v->bytes > VOLUME_VERIFY_FIRST_BYTES);
	o.nodes[SIDE_OWNER] = v->owner.node;
	o.nodes[SIDE_MIRROR] = v->mirror.node;
	o.epoch = v->findings.epoch;
	o.saved = v->findings.saved;
	o.settled = v->findings.settled;
	o.only_compares = v->verification.cause == VERIFY_DRY_RUN;
	o.rewrites = l->session.rewrites;
	o.base = o.stale ? v->survey.base : 0;
	o.gaps = v->survey.gaps;
	strcpy(o.device, own->device);
	strcpy(o.from, v->from);
	if (step == VOLUME_CONNECT)
		strcpy(o.secret, l->session.secret);
	return o;
}

int volume_spawn_helper(struct netd *n, const struct volume_order *order, struct spawn_options how,
			struct child **child)
{
	_close_ int fd = memfd_create("order", MFD_CLOEXEC);

	how.argv = (char *[]){"ssi-volume", "--order", nullptr};
	how.input_fd = fd;
	return write(fd, order, sizeof(*order)) != sizeof(*order) ? -errno
								  : spawn_child_process(n->loop, &how, child);
}

static void run(struct volume_local_copy *l, const struct volume_order *order)
{
	_close_ int fd = volume_lock_helper_request_file(l->number);
	const struct spawn_options child = {(char *[]){"ssi-volume", "--order", nullptr}, .input_fd = fd,
					    .output = SPAWN_CAPTURE, .done = on_exited, .arg = l};
	char why[96];
	int err = fd < 0 ? fd
		  : write(fd, order, sizeof(*order)) != sizeof(*order)
			  ? -ENOSPC
			  : spawn_child_process(l->netd->loop, &child, nullptr);

	l->activity = VOLUME_RUNS;
	snprintf(why, sizeof(why), "cannot run ssi-volume: %s", strerror(-err));
	if (err)
		volume_on_step_failed(l, err == -EWOULDBLOCK ? nullptr : why);
}

static void prepare_run(struct volume_local_copy *l, const struct volume_table_record *v,
			const struct volume_decision_inputs *f)
{
	if (f->drbd.disk == DRBD_DISKLESS)
		volume_mark_disk_failed(
			l, "DRBD has detached the copy, probably after an I/O error; see `dmesg`");
	if (l->step == VOLUME_EVICT && f->mounted)
		volume_kill_app_using_it(l, f, "this node no longer has the current copy");
	if (l->step == VOLUME_DETACH)
		volume_health_monitor_stop(l);
	if (l->step == VOLUME_ISOLATE)
		volume_session_count_handshake_failure(l, f);
	else
		l->session.offer = 0;
	l->survey.was_attached |= l->step == VOLUME_ATTACH;
	l->order.pauses = l->step == VOLUME_CONNECT && volume_must_pause_resync(v, f);
	if (l->step == VOLUME_CONNECT)
		l->session.begun_ms = l->session.linked_ms = uv_now(l->netd->loop);
	if (l->step == VOLUME_CONNECT || l->step == VOLUME_ATTACH) {
		l->isolated = false;
		l->session.link = LINK_MAY_END;
	}
}

/* Writes may be held until such a step succeeds, so it is never given up. */
static bool releases_writes(enum volume_step step)
{
	return step == VOLUME_ISOLATE || step == VOLUME_RESUME || step == VOLUME_EVICT;
}

static bool must_wait(struct volume_local_copy *l, enum volume_step step,
		      const struct volume_decision_inputs *f)
{
	const uint64_t now = uv_now(l->netd->loop);

	if ((step != VOLUME_TRY_MOUNT || f->has_errors) && volume_must_back_off(l, step))
		return true;
	if (step != l->delayed_step)
		return false;
	if (l->failures >= FAILURES_MAX && !releases_writes(step))
		return l->has_given_up = true;
	if (now < l->retry_ms)
		volumes_schedule_reconcile(l->retry_ms - now);
	return now < l->retry_ms;
}

bool volume_begin_step(struct volume_local_copy *l, enum volume_step step,
		       const struct volume_decision_inputs *f)
{
	const struct kddm_object *obj = volume_find_record_of_local_copy(l);
	const uint64_t now = uv_now(l->netd->loop);

	if (step == VOLUME_WAIT) {
		if (f->drbd.disk != DRBD_DISKLESS)
			clear_failure(l);
		return false;
	}
	if (must_wait(l, step, f))
		return false;
	if (step == VOLUME_COMPARE) {
		volume_scan_begin(l, volume_record_of_object(obj));
		return false;
	}
	l->step = step;
	l->begun_ms = now;
	l->version = obj ? obj->version : 0;
	log_debug("volume %s: step %d", l->name, step);
	if (step == VOLUME_PAIR) {
		volume_session_offer_keys_to_mirror(l, volume_record_of_object(obj));
	} else if (step >= VOLUME_GO_ALONE) {
		change_record(l, obj, f);
	} else {
		l->order = volume_build_helper_request(l, volume_record_of_object(obj), step);
		l->order.consents = obj && volume_may_disconnect_gracefully(volume_record_of_object(obj), f);
		prepare_run(l, volume_record_of_object(obj), f);
		run(l, &l->order);
	}
	return true;
}
