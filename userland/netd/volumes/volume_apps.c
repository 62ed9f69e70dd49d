// SPDX-License-Identifier: GPL-2.0
/*
 * Connects applications with their volumes. A start or a migration takes no step itself: it changes the tables, from
 * which the rules derive the steps, and then waits here.
 */
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/failure/suspension.h"
#include "userland/netd/apps/supervisor/app_cgroup.h"
#include "volumes_int.h"

#define MEASURE_MS 10000

struct waiter {
	struct waiter *next;
	struct netd *netd;
	char app[APP_NAME_MAX];
	enum volume_need need;
	bool claims; /* a write of the claim is pending */
	volumes_ready_fn *done;
	void *arg;
};

static struct waiter *waiters;

static const char *option_part(struct netd *n, const char *app, size_t index)
{
	json_t *hello = supervisor_get_status_json(
		supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app));

	return json_string_value(
		json_array_get(json_object_get(json_object_get(hello, "settings"), "volume"), index));
}

const char *volumes_volume_name_for_app(struct netd *n, const char *app)
{
	return option_part(n, app, 0);
}

const char *volumes_mount_point_of_app(struct netd *n, const char *app)
{
	return option_part(n, app, 1);
}

bool volume_app_is_running(struct netd *n, const char *app)
{
	return supervisor_runs_app(
		supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app));
}

bool volumes_is_available_on_node(struct netd *n, const struct volume_table_record *v, uint32_t node)
{
	const struct volume_copy *copy = volume_copy_on_node(v, node);

	return copy && volume_copy_is_usable(n, copy) && !volume_record_predates_recovery(n, v) &&
	       (copy == &v->owner || v->phase == VOLUME_MIRRORED ||
		(volume_copy_is_usable(n, &v->owner) && !v->findings.undecided));
}

/* ---- reasons to give up ---- */

static json_t *start_refusal(const struct waiter *w, const char *name, const struct volume_table_record *v)
{
	struct netd *n = w->netd;
	char remedy[NODE_NAME_MAX + 48];

	if (volume_node_of_using_app(&n->sets, v) && strcmp(v->app, w->app) != 0)
		return answer_error("stop that application first", "volume %s is in use by %s", name, v->app);
	if (volumes_is_available_on_node(n, v, member_own_node_number(n->member)))
		return nullptr;
	snprintf(remedy, sizeof(remedy), "start it with --node %s, or as a service",
		 member_node_name(n->member, v->owner.node));
	return answer_error(volumes_is_available_on_node(n, v, v->owner.node) ? remedy : SEE_VOLUMES,
			    "this node has no current copy of volume %s", name);
}

/* The target does not publish its errors during the freeze. */
static bool cannot_split(const struct volume_table_record *v)
{
	struct volume_decision_inputs f;
	const struct volume_local_copy *l = volume_find_local_copy(v, &f);

	return l && (l->delayed_step == VOLUME_SPLIT || f.drbd.disk != DRBD_UP_TO_DATE);
}

static json_t *migration_refusal(const struct waiter *w, const char *name,
				 const struct volume_table_record *v)
{
	const uint32_t self = member_own_node_number(w->netd->member);
	const struct volume_copy *target;
	struct migration_record m;
	json_t *refusal;

	if (!volume_read_app_migration(w->netd, v, &m) || m.step == MOVE_ABORTED)
		return answer_error(REMEDY_BY_CALLER, "the migration has ended");
	target = volume_copy_on_node(v, m.dst);
	if (w->need == VOLUME_TO_LEAVE && (!target || v->findings.undecided || v->findings.unsaved) &&
	    (refusal = volume_refuse_new_mirror(w->netd, v)))
		return refusal;
	if (target && (target->report.failed || (!target->bytes && *target->report.error)))
		return answer_error(SEE_VOLUMES, "volume %s on %s: %s", name,
				    member_node_name(w->netd->member, m.dst), target->report.error);
	if (w->need == VOLUME_TO_LEAVE && *v->owner.report.error)
		return answer_error(SEE_VOLUMES, "volume %s: %s", name, v->owner.report.error);
	if (v->owner.node != self &&
	    (w->need == VOLUME_TO_LEAVE || !target || v->phase != VOLUME_MIRRORED || cannot_split(v)))
		return answer_error_of(KIND_BUSY, "try again",
				       "this node's copy of volume %s is no longer current", name);
	return nullptr;
}

/* ---- waiting ---- */

static void on_written(void *arg, int status)
{
	((struct waiter *)arg)->claims = false;
	volumes_schedule_reconcile(0);
}

static void on_claimed(void *arg, const struct kddm_batch_result *result)
{
	on_written(arg, 0);
}

/* The previous application may have left errors in the file system since the watcher's last check. */
static void claim(struct waiter *w, const struct kddm_object *obj, const struct app_record *app)
{
	struct volume_table_record v = *volume_record_of_object(obj);
	struct volume_decision_inputs f;
	struct volume_local_copy *l = volume_find_local_copy(&v, &f);

	if (l && f.drbd.primary && l->activity != VOLUME_RUNS)
		volume_health_monitor_stop(l);
	strncpy(v.app, w->app, sizeof(v.app));
	v.app_since_ms = app->since_ms;
	if (v.yields) /* the application takes precedence over `netctl volume move` */
		v.next = (struct volume_copy){0};
	v.yields = false;
	volume_submit_record_change(w->netd, obj, &v, on_claimed, w);
}

static bool set_link(const char *target, struct volume_path link)
{
	unlink(link.path);
	return symlink(target, link.path) == 0;
}

/*
 * A later netd must know which application to kill before it completes held writes. DRBD 8.4 never completes a flush that
 * is in progress when it begins to hold writes, and ext4 sends no flushes without barriers.
 */
static bool allow_mount(const struct volume_local_copy *l, const struct volume_table_record *v,
			const char *app)
{
	const bool barriers = volume_needs_barriers(v) || !l->watch.evidence.synchronous;

	return set_link(barriers ? VOLUME_MOUNT_OPTIONS : VOLUME_MOUNT_OPTIONS ",nobarrier",
			volume_link(l->name, "options")) &&
	       set_link(app, volume_run_file(l->number, "user"));
}

/* The record must have the copy's evidence, from which the mount options follow. */
static bool is_checked(const struct volume_local_copy *l, const struct volume_table_record *v,
		       const struct volume_decision_inputs *f)
{
	return l->watch.is_fresh && !l->watch.evidence.mounted && !f->has_errors &&
	       v->owner.synchronous == l->watch.evidence.synchronous &&
	       (f->tried || v->phase != VOLUME_ALONE);
}

static bool is_ready(const struct waiter *w, const struct volume_table_record *v)
{
	struct volume_decision_inputs f;
	struct volume_local_copy *l = volume_find_local_copy(v, &f);
	struct migration_record m;

	if (!l || l->activity == VOLUME_RUNS || l->activity == VOLUME_UNCHECKED || l->resolves)
		return false;
	switch (w->need) {
	case VOLUME_TO_START:
		return volume_is_writable_on_this_node(v, &f) && v->phase != VOLUME_HANDOVER && !f.mounted &&
		       is_checked(l, v, &f) && allow_mount(l, v, w->app);
	case VOLUME_TO_LEAVE:
		return v->phase == VOLUME_MIRRORED && v->mirror.node == f.target &&
		       !volume_mirror_is_unproven(v) && f.drbd.link == DRBD_CONNECTED &&
		       !f.drbd.unsynced_bytes;
	case VOLUME_TO_RESTORE:
		l->arrival = volume_read_app_migration(w->netd, v, &m) ? m.id : 0;
		return (volume_mirror_is_split_for_migration(v, &f) ||
			volume_is_writable_on_this_node(v, &f)) &&
		       allow_mount(l, v, w->app);
	default:
		return v->owner.node == f.self;
	}
}

/* Returns true if the wait is over, and then sets *error on failure. */
static bool is_over(struct waiter *w, json_t **error)
{
	struct netd *n = w->netd;
	const char *name = volumes_volume_name_for_app(n, w->app);
	const struct kddm_object *obj = volume_find(&n->sets, name);
	const struct volume_table_record *v = volume_record_of_object(obj);
	struct app_record app;

	if (!name || !tables_read_app_record(&n->sets, w->app, &app, nullptr) ||
	    (w->need == VOLUME_TO_START && app.node != member_own_node_number(n->member)))
		*error = answer_error(REMEDY_APP_STATE, "the application has ended");
	else if (!v || v->phase == VOLUME_DELETING)
		*error = answer_error("create it with `netctl volume create`", "there is no volume %s", name);
	else
		*error = w->need == VOLUME_TO_START ? start_refusal(w, name, v)
						    : migration_refusal(w, name, v);
	if (*error)
		return true;
	if (volume_node_of_using_app(&n->sets, v))
		return is_ready(w, v);
	w->claims = true;
	if (suspended_find_app(&n->sets, w->app,
			       nullptr)) /* it must not resume after its volume was claimed */
		suspension_end_for_successor(n, w->app, on_written, w);
	else
		claim(w, obj, &app);
	return false;
}

void volume_complete_ready_waiters(struct netd *n)
{
	for (struct waiter *w = take_ptr(waiters), *next; w; w = next) {
		json_auto_t *error = nullptr;

		next = w->next;
		if (!w->claims && is_over(w, &error)) {
			w->done(w->arg, error);
			free(w);
		} else {
			w->next = waiters;
			waiters = w;
		}
	}
}

bool volumes_await_ready(struct netd *n, const char *app, enum volume_need need, volumes_ready_fn *done,
			 void *arg)
{
	struct waiter w = {.next = waiters, .netd = n, .need = need, .done = done, .arg = arg};
	const char *name = volumes_volume_name_for_app(n, app);
	const struct volume_table_record *v = volume_record_of_object(volume_find(&n->sets, name));

	snprintf(w.app, sizeof(w.app), "%s", app);
	if (!name || (need == VOLUME_TO_RESUME && v && v->owner.node == member_own_node_number(n->member)))
		return false;
	waiters = must(malloc(sizeof(w)));
	*waiters = w;
	volumes_schedule_reconcile(0);
	return true;
}

void volumes_allow_mirror_split(struct netd *n, const char *app, uint64_t id)
{
	struct volume_decision_inputs f;
	struct volume_local_copy *l =
		volume_find_local_copy(volume_record_of_object(volume_find_by_app(&n->sets, app)), &f);

	if (!l)
		return;
	l->arrival = id;
	volumes_schedule_reconcile(0);
}

/* ---- the outcome of a migration ---- */

typedef bool condition_fn(const struct volume_table_record *v, const struct volume_decision_inputs *f);

/* Returns -ENODATA if this node may not become the owner. */
static int take(struct kddm_batch *b, struct netd *n, const char *app, condition_fn *may,
		enum volume_phase phase)
{
	const struct kddm_object *obj = volume_find_by_app(&n->sets, app);
	struct volume_decision_inputs f;
	const struct volume_local_copy *l = volume_find_local_copy(volume_record_of_object(obj), &f);
	struct volume_table_record v;

	if (!obj)
		return volumes_volume_name_for_app(n, app) ? -ENODATA : 0;
	v = *volume_record_of_object(obj);
	if (v.owner.node == member_own_node_number(n->member))
		return 0;
	if (!l || (l->activity == VOLUME_RUNS && l->step == VOLUME_EVICT) || !may(&v, &f))
		return -ENODATA;
	volume_record_set_sole_current_copy(&v, f.self, phase, (uint64_t)realtime_ms());
	return volume_batch_add_put_or_remove(b, &n->sets, obj, &v);
}

int volumes_batch_add_switchover(struct kddm_batch *b, struct netd *n, const char *app)
{
	return take(b, n, app, volume_mirror_is_split_for_migration, VOLUME_HANDOVER);
}

int volumes_batch_add_switchover_undo(struct kddm_batch *b, struct netd *n, const char *app)
{
	int err = take(b, n, app, volume_may_undo_switchover, VOLUME_ALONE);

	if (err != -ENODATA)
		return err;
	log_err("terminating application %s: its volume cannot return to this node", app);
	app_cgroup_kill(app);
	return 0;
}

/* A supervisor that discards frozen processes also keeps their sockets silent, so it is not disturbed. */
void volume_kill_app_using_it(struct volume_local_copy *l, const struct volume_decision_inputs *f,
			      const char *why)
{
	const struct volume_table_record *v = volume_record_of_object(volume_find_record_of_local_copy(l));
	char app[APP_NAME_MAX] = "";
	struct migration_record m;

	if (readlink(volume_run_file(l->number, "user").path, app, sizeof(app) - 1) < 0)
		return;
	if (volume_read_app_migration(l->netd, v, &m) && !strcmp(v->app, app) &&
	    !volume_app_is_running(l->netd, app) && f->self == (m.step == MOVE_FLIPPED ? m.src : m.dst))
		return;
	log_warn("terminating application %s: volume %s: %s", app, l->name, why);
	app_cgroup_kill(app);
}

/* ---- space ---- */

static void on_measured(void *arg, int status, json_t *ok, json_t *error)
{
	struct volume_local_copy *l = arg;

	l->report.used_percent = (uint8_t)field_int(ok, "used_percent");
}

/* The file system is mounted only in the application's namespace. */
void volume_request_fs_usage_measurement(struct volume_local_copy *l, const struct volume_table_record *v)
{
	struct netd *n = l->netd;
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), v->app);

	if (supervisor_get_lifecycle_state(k) != SUPERVISOR_RUNNING ||
	    uv_now(n->loop) - l->measured_ms < MEASURE_MS || !volume_node_of_using_app(&n->sets, v))
		return;
	l->measured_ms = uv_now(n->loop);
	supervisor_send_request(k, REQUEST(volume), -1, MEASURE_MS, on_measured, l);
}
