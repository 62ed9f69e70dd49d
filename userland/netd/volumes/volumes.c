// SPDX-License-Identifier: GPL-2.0
/* Collects the facts about this node's copies, and begins the steps that the rules demand. */
#include <sys/stat.h>

#include "userland/lib/kernel/net/genl.h"
#include "userland/lib/util/array.h"
#include "userland/netd/tables/records/suspended_table.h"
#include "userland/netd/system/loop/beat.h"
#include "volumes_int.h"

#define CHECK_MS     1000
#define CONNECT_MS   8000 /* in addition to one lease */
#define REFUSALS_MAX 3

static struct {
	struct netd *netd; /* NULL after volumes_stop() */
	struct volume_local_copy *locals[VOLUMES_MAX];
	bool any_local;
	uv_timer_t timer;
	struct beat beat;
	struct genl *events;
	uv_poll_t poll;
} volumes;

/* ---- facts ---- */

/* Returns the ID of the volume for which the DRBD minor is configured, or 0. */
static uint64_t configured_id(uint32_t number)
{
	char text[24] = "";

	readlink(volume_run_file(number, "id").path, text, sizeof(text) - 1);
	return strtoull(text, nullptr, 16);
}

const struct kddm_object *volume_find_record_of_local_copy(const struct volume_local_copy *l)
{
	const struct kddm_object *obj = volume_find(&l->netd->sets, l->name);

	return obj && volume_record_of_object(obj)->id == l->id && member_own_node_number(l->netd->member)
		       ? obj
		       : nullptr;
}

bool volume_read_app_migration(struct netd *n, const struct volume_table_record *v,
			       struct migration_record *m)
{
	return v && volume_node_of_using_app(&n->sets, v) &&
	       tables_read_migration_record(&n->sets, v->app, m, nullptr);
}

static void add_migration(const struct volume_local_copy *l, const struct volume_table_record *v,
			  struct volume_decision_inputs *f)
{
	const enum supervisor_state state = supervisor_get_lifecycle_state(
		supervisors_find_by_app_name(apps_get_supervisor_connections(l->netd->apps), v->app));
	struct migration_record m;

	if (!volume_read_app_migration(l->netd, v, &m) || m.step == MOVE_ABORTED)
		return;
	if (m.src == f->self && m.step == MOVE_PREPARED)
		f->target = m.dst;
	if (m.src == f->self && (m.step > MOVE_PREPARED || state == SUPERVISOR_DUMPED))
		f->migration = VOLUME_LEAVES;
	if (m.dst == f->self && (m.step > MOVE_PREPARED || l->arrival == m.id) &&
	    !volume_app_is_running(l->netd, v->app))
		f->migration = VOLUME_ARRIVES;
}

static void add_local_facts(struct volume_local_copy *l, struct volume_decision_inputs *f)
{
	const uint64_t now = uv_now(l->netd->loop);

	if (f->drbd.link >= DRBD_SYNCING) {
		l->session.linked_ms = now;
		l->session.begun_ms = l->session.timeouts = l->session.refusals = 0;
	}
	if (f->drbd.link != DRBD_CONNECTED)
		l->compared.cause = VERIFY_NONE;
	f->drbd.compares |= l->scan.child || l->scan.connects;
	f->scan = &l->scan.result;
	f->isolated = l->isolated && f->drbd.link == DRBD_STANDALONE;
	f->mounted = f->drbd.primary && drbd_is_mounted(l->number);
	/* The mount of a running step proves nothing until that step has succeeded. */
	f->tried = l->tried = f->drbd.primary && (l->tried || (f->mounted && l->activity == VOLUME_IDLE));
	f->has_errors = l->watch.evidence.has_errors;
	f->overdue = now - l->session.linked_ms >
		     CONNECT_MS + member_get_setting_uint(l->netd->member, "lease_ms");
	f->has_broken = l->session.link == LINK_HAS_BROKEN;
	f->refused = l->session.refusals >= REFUSALS_MAX;
	f->reads_much = l->survey.is_due;
	f->meets_gaps = l->survey.meets_gaps;
	f->surveyed = l->survey.state == SURVEY_RECORDED;
	f->has_failed = l->setbacks[SETBACK_DISK].count;
}

/* The mirror's takeover would end the suspension. A service fails over, so its volume does not wait for the start. */
static bool awaits_owner(struct netd *n, const struct volume_table_record *v)
{
	struct app_record app;

	return suspended_find_app(&n->sets, v->app, &app) && app.since_ms == v->app_since_ms &&
	       app.node == v->owner.node && !(app.flags & APP_SERVICE);
}

static struct volume_decision_inputs
facts_of(struct volume_local_copy *l, const struct volume_table_record *v, const struct drbd_state *drbd)
{
	struct netd *n = l->netd;
	struct volume_decision_inputs f = {.self = member_own_node_number(n->member),
					   .offer = l->session.offer};

	if (configured_id(l->number)) {
		f.drbd = *drbd;
		f.drbd.disk = drbd->disk == DRBD_ABSENT || l->report.failed ? DRBD_DISKLESS : drbd->disk;
	}
	add_local_facts(l, &f);
	if (v) {
		f.health = volume_local_copy_health(l, volume_copy_on_node(v, f.self));
		f.doubtful = volume_record_predates_recovery(n, v);
		f.user = volume_node_of_using_app(&n->sets, v);
		f.awaits_owner = awaits_owner(n, v);
		f.other_up = member_node_is_alive(n->member, volume_peer_copy_node(v, f.self));
		f.compared = !memcmp(&l->compared, &v->verification, sizeof(l->compared));
		add_migration(l, v, &f);
	}
	return f;
}

/* A join replays the history of the tables. */
static bool tables_are_current(struct netd *n)
{
	return n && apps_initial_reconcile_is_done(n) && member_get_own_status(n->member) >= MEMBER_LIVE;
}

bool volumes_any_is_attached(void)
{
	for (int i = 0; i < VOLUMES_MAX; i++) {
		const struct volume_local_copy *l = volumes.locals[i];

		if (l && (l->activity == VOLUME_RUNS || configured_id(l->number)))
			return true;
	}
	return false;
}

bool volumes_any_is_mounted(struct netd *n)
{
	const struct kddm_object *obj;
	struct volume_decision_inputs f;

	kddm_for_each(n->sets.volumes, obj)
	{
		if (volume_find_local_copy(volume_record_of_object(obj), &f) && f.mounted)
			return true;
	}
	return false;
}

bool volumes_any_is_being_verified(void)
{
	const struct kddm_object *obj;

	kddm_for_each(volumes.netd->sets.volumes, obj)
	{
		const struct volume_table_record *v = volume_record_of_object(obj);

		if (v->owner.node == member_own_node_number(volumes.netd->member) && v->verification.cause &&
		    v->phase == VOLUME_MIRRORED && !*v->mirror.report.error)
			return true;
	}
	return false;
}

struct volume_local_copy *volume_find_local_copy(const struct volume_table_record *v,
						 struct volume_decision_inputs *f)
{
	struct volume_local_copy *l =
		v && tables_are_current(volumes.netd) ? volumes.locals[v->number - VOLUME_FIRST] : nullptr;
	struct drbd_state drbd;

	if (!l || l->id != v->id || drbd_state_read(l->number, 1, &drbd) < 0)
		return nullptr;
	*f = facts_of(l, v, &drbd);
	return l;
}

/* ---- this node's copies ---- */

static struct volume_local_copy *reset_local(struct netd *n, uint32_t number, uint64_t id)
{
	struct volume_local_copy **l = &volumes.locals[number - VOLUME_FIRST];

	*l = *l ?: must(malloc(sizeof(**l)));
	**l = (struct volume_local_copy){
		.netd = n, .number = number, .id = id, .session.linked_ms = uv_now(n->loop)};
	volumes.any_local = true;
	return *l;
}

/* No callback refers to such a copy. */
static bool is_unused(const struct volume_local_copy *l)
{
	return l->activity == VOLUME_IDLE && !l->publishes && !l->resolves && !l->watch.watcher &&
	       !l->scan.child && !l->scan.connects && !l->search.child && !l->survey.child &&
	       !configured_id(l->number);
}

/* The device of an earlier volume with the same number is removed first. */
static void add_local(struct netd *n, const struct kddm_object *obj)
{
	const struct volume_table_record *v = volume_record_of_object(obj);
	struct volume_local_copy *l = volumes.locals[v->number - VOLUME_FIRST];
	const uint32_t self = member_own_node_number(n->member);

	if ((volume_copy_on_node(v, self) || volume_node_must_erase_copy(v, self)) &&
	    (!l || (l->id != v->id && is_unused(l))))
		l = reset_local(n, v->number, v->id);
	if (l && l->id == v->id)
		tables_key_to_app_name(obj, l->name);
}

static void check_predecessor(struct volume_local_copy *l)
{
	_close_ int lock = volume_lock_helper_request_file(l->number);

	if (lock >= 0)
		l->activity = VOLUME_IDLE;
}

static void act(struct volume_local_copy *l, const struct kddm_object *obj,
		const struct volume_decision_inputs *f)
{
	const struct volume_table_record *v = volume_record_of_object(obj);

	if (volume_begin_step(l, volume_decide_next_step(v, f), f) || !v)
		return;
	if (volume_node_must_erase_copy(v, f->self))
		volume_publish_erase_error(l, obj);
	if (v->owner.node != f->self)
		l->unmirrored_ms = l->report.used_percent = 0;
	if (!volume_copy_on_node(v, f->self) || f->migration || volume_publish_copy_status(l, obj, f))
		return;
	if (v->owner.node == f->self && !f->target) {
		volume_request_fs_usage_measurement(l, v);
		volume_replace_unusable_mirror(l, v);
	}
}

static bool changes_devices(const struct volume_local_copy *l)
{
	return l->activity == VOLUME_RUNS && (l->step == VOLUME_ATTACH || l->step == VOLUME_DETACH);
}

/* A copy is also watched while a step runs, because that step may be waiting for a disk that hangs. */
static void examine(struct volume_local_copy *l, const struct drbd_state *drbd)
{
	const struct kddm_object *obj = volume_find_record_of_local_copy(l);
	const struct volume_table_record *v = volume_record_of_object(obj);
	const bool is_attached = drbd->disk > DRBD_DISKLESS && configured_id(l->number) == l->id &&
				 !changes_devices(l);
	struct volume_decision_inputs f;

	volume_forget_setbacks(l, v);
	volume_scan_update(l, v, drbd);
	if (is_attached && (drbd->flush_failed || l->watch.evidence.flush_failed))
		volume_mark_disk_failed(l, "the disk has failed to flush its cache; see `dmesg`");
	if (is_attached)
		volume_session_restore_nftables_filter(l);
	volume_health_monitor_update(l, v, is_attached && !l->report.failed);
	f = facts_of(l, v, drbd);
	volume_survey_update(l, v, &f);
	volume_outside_search(l, v, &f);
	if (v && volume_copy_on_node(v, f.self)) {
		volume_session_watch_link(l, v, &f);
		volume_publish_fault(l, obj, &f);
	}
	/* An application starts only on a file system without errors, so these are new. */
	if (f.has_errors && l->watch.evidence.mounted && f.mounted && l->activity == VOLUME_IDLE)
		volume_kill_app_using_it(l, &f, "ext4 refuses writes after an error");
	if (l->activity == VOLUME_IDLE && !l->publishes)
		act(l, obj, &f);
}

/* ---- triggers ---- */

static void on_drbd_event(uv_poll_t *poll, int status, int events)
{
	while (recv(genl_fd(volumes.events), &(char){0}, 1, MSG_DONTWAIT) >= 0 || errno == ENOBUFS)
		;
	if (status < 0) /* libuv stops polling after an overflow */
		uv_poll_start(poll, UV_READABLE, on_drbd_event);
	volumes_schedule_reconcile(0);
}

/* The events only shorten the time until a change is noticed. */
static void watch_drbd(struct netd *n)
{
	if (volumes.events || access(DRBD_PROC, F_OK) < 0 || genl_open("drbd", 1, &volumes.events) < 0)
		return;
	genl_join(volumes.events);
	uv_poll_init(n->loop, &volumes.poll, genl_fd(volumes.events));
	uv_poll_start(&volumes.poll, UV_READABLE, on_drbd_event);
	uv_unref((uv_handle_t *)&volumes.poll);
}

/* A node that has left the cluster removes its devices, but keeps the files. */
static void examine_all(uv_timer_t *timer)
{
	static struct drbd_state states[VOLUMES_MAX];
	struct netd *n = volumes.netd;
	const struct kddm_object *obj;

	if (!n)
		return;
	if (tables_are_current(n))
		kddm_for_each(n->sets.volumes, obj) add_local(n, obj);
	for (int i = 0; i < VOLUMES_MAX; i++)
		if (volumes.locals[i] && volumes.locals[i]->activity == VOLUME_UNCHECKED)
			check_predecessor(volumes.locals[i]);
	volume_complete_ready_waiters(n);
	if (!volumes.any_local || (!tables_are_current(n) && member_get_own_status(n->member) != MEMBER_IDLE))
		return;
	watch_drbd(n);
	if (drbd_state_read(VOLUME_FIRST, VOLUMES_MAX, states) < 0)
		return;
	for (int i = 0; i < VOLUMES_MAX; i++)
		if (volumes.locals[i])
			examine(volumes.locals[i], &states[i]);
	volume_complete_ready_waiters(n); /* with the new evidence */
}

void volumes_schedule_reconcile(uint64_t ms)
{
	if (volumes.netd &&
	    (!uv_is_active((uv_handle_t *)&volumes.timer) || ms < uv_timer_get_due_in(&volumes.timer)))
		uv_timer_start(&volumes.timer, examine_all, ms, 0);
}

static void on_change(void *arg)
{
	if (volumes.any_local || kddm_count_objects(((struct netd *)arg)->sets.volumes))
		volumes_schedule_reconcile(0);
}

static void on_object(void *arg, const struct kddm_object *obj)
{
	on_change(arg);
}

static void on_update(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	on_change(arg);
}

static void on_beat(void *arg)
{
	if (tables_are_current(arg)) {
		volume_skip_erase_on_departed_nodes(arg);
		volume_publish_driver(arg);
	}
	on_change(arg);
}

int volumes_start(struct netd *n)
{
	static const struct kddm_observer_ops linker = {on_object, on_update, on_object, on_change};
	struct kddm_set *sets[] = {n->sets.volumes, n->sets.apps, n->sets.moves,
				   kddm_find_set_by_id(n->kddm, NODES_TYPE_ID)};
	int err = 0;

	volumes.netd = n;
	uv_timer_init(n->loop, &volumes.timer);
	uv_unref((uv_handle_t *)&volumes.timer);
	volumes.beat = (struct beat){.every_ms = CHECK_MS, .due = on_beat, .arg = n};
	beat_start(&volumes.beat);
	if (access(VOLUME_RUN_DIR, F_OK) == 0)
		for (uint32_t number = VOLUME_FIRST; number < VOLUME_FIRST + VOLUMES_MAX; number++)
			if (configured_id(number))
				reset_local(n, number, configured_id(number));
	for (size_t i = 0; i < ARRAY_SIZE(sets); i++)
		err = err ?: kddm_add_observer(sets[i], &linker, n);
	volume_status_commands_register(n);
	volume_commands_register(n);
	err = err ?: volume_scan_register(n) ?: volume_resolve_register(n);
	return err ?: volume_register_key_offer_handler(n) ?: volume_space_probe_handler_register(n) ?: volume_revert_command_register(n);
}

void volumes_stop(void)
{
	beat_stop(&volumes.beat);
	volumes.netd = nullptr;
}
