// SPDX-License-Identifier: GPL-2.0
/* The supervisors and the table have all lasting state, so a restarted netd adopts the shadows from them. */
#include "host.h"

#include <stdio.h>
#include <string.h>
#include <sys/queue.h>

#include "report.h"
#include "takeover.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/lib/kernel/values.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/apps/operations/app_operation.h"
#include "userland/netd/system/loop/beat.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/migration/check/capacity.h"
#include "userland/netd/migration/migration_int.h"
#include "userland/netd/streams/streams.h"

#define CHECK_MS	200
#define RELIEF_MS	1000	      /* for the memory of a discarded shadow to become free */
#define RESERVE		(32ULL << 20) /* a shadow is discarded if an application of this size would not fit */
#define STAGING_RESERVE (8 * RESERVE) /* covers the memory that the inbox leaves free */

enum keep_state {
	KEEP_AWAITS, /* an earlier supervisor of this name may have to exit first */
	KEEP_SPAWNS,
	KEEP_READY, /* the supervisor awaits its first stream */
	KEEP_RECEIVES,
	KEEP_LOST, /* the record may still name the shadow */
};

struct kept_shadow {
	LIST_ENTRY(kept_shadow) link;
	char app[APP_NAME_MAX];
	uint64_t id;
	uint32_t primary; /* the node that has sent the last shadow-prepare, or 0 */
	enum keep_state state;
	struct supervisor *supervisor; /* in KEEP_READY and KEEP_RECEIVES */
	json_t *order;		       /* the last shadow-prepare, or NULL */
	struct peer_call *call;	       /* that request, until it is answered */
	uint64_t due_ms;	       /* uv_now() by which the supervisor and the record must exist */
	bool was_named;		       /* by the record */
	struct arrival arrival;	       /* until the first round is complete */
	char problem[sizeof(((struct shadow_record *)0)->problem)];
};

static struct {
	struct netd *netd;	      /* NULL after shadow_host_stop() */
	LIST_HEAD(, kept_shadow) all; /* the newest one is first */
	struct later *timer;
	struct beat check;
	uint64_t relieved_ms; /* uv_now() */
	bool is_due, is_writing;
} host;

static struct supervisor *supervisor_of(const char *app)
{
	return supervisors_find_by_app_name(apps_get_supervisor_connections(host.netd->apps), app);
}

static bool is_here(const struct shadow_place *place, uint64_t id)
{
	return place->node == member_own_node_number(host.netd->member) && place->id == id;
}

static bool is_named(const char *app, uint64_t id)
{
	const struct shadow_record *v = shadow_record_of(&host.netd->sets, app);

	return v && (is_here(&v->usable, id) || is_here(&v->filling, id));
}

/* ---- one shadow ---- */

static struct kept_shadow *find(const char *app)
{
	struct kept_shadow *s = LIST_FIRST(&host.all);

	while (s && strcmp(s->app, app))
		s = LIST_NEXT(s, link);
	return s;
}

static struct kept_shadow *add(const char *app, uint64_t id, enum keep_state state)
{
	struct kept_shadow *s = must(malloc(sizeof(*s)));

	*s = (struct kept_shadow){.id = id, .state = state, .due_ms = uv_now(host.netd->loop) + MOVE_PEER_MS};
	snprintf(s->app, sizeof(s->app), "%s", app);
	LIST_INSERT_HEAD(&host.all, s, link);
	return s;
}

static void refuse_call(struct kept_shadow *s, const char *why)
{
	if (s->call)
		peer_call_send_reply(take_ptr(s->call),
				     answer_error_of(KIND_BUSY, REMEDY_BY_CALLER, "%s", why));
}

static void forget(struct kept_shadow *s)
{
	refuse_call(s, "the shadow is no longer wanted");
	capacity_end_arrival(&s->arrival);
	LIST_REMOVE(s, link);
	json_decref(s->order);
	free(s);
}

/* The foreground supervisor on the origin node outlives its shadow, and may be receiving a migration by now. */
static void discard(struct supervisor *k)
{
	if (supervisor_get_status(k)->shadow.keeps || supervisor_get_lifecycle_state(k) == SUPERVISOR_WAITING)
		supervisor_send_request(k, REQUEST(discard), -1, SUPERVISOR_MS, supervisor_ignore_reply,
					nullptr);
}

static void lose(struct kept_shadow *s, const char *why)
{
	snprintf(s->problem, sizeof(s->problem), "%s", why);
	if (is_named(s->app, s->id))
		log_warn("the shadow of %s is lost: %s", s->app, why);
	s->state = KEEP_LOST;
	capacity_end_arrival(&s->arrival);
	refuse_call(s, why);
	discard(take_ptr(s->supervisor));
	shadow_host_wake();
}

static bool migrates_here(const char *app)
{
	struct migration_record m;

	return tables_read_migration_record(&host.netd->sets, app, &m, nullptr) &&
	       m.dst == member_own_node_number(host.netd->member);
}

static void lose_supervisor(struct kept_shadow *s)
{
	s->supervisor = nullptr;
	lose(s, migrates_here(s->app) ? "the application migrates to the shadow's node"
				      : "the shadow's supervisor has ended");
}

static void on_cleared(void *arg, const struct kddm_batch_result *result)
{
	host.is_writing = false;
}

/* The next examination repeats a write that has failed. */
static void clear_place(const struct kept_shadow *s)
{
	const struct kddm_object *obj = shadow_find(&host.netd->sets, s->app);
	struct kddm_batch *b = kddm_batch_new(host.netd->kddm, true);
	struct shadow_record v = *(const struct shadow_record *)obj->value;

	*(is_here(&v.usable, s->id) ? &v.usable : &v.filling) = (struct shadow_place){0};
	memcpy(v.problem, s->problem, sizeof(v.problem));
	kddm_require(b, kddm_put(b, host.netd->sets.shadows, obj->key, obj->key_len, &v, sizeof(v),
				 obj->version));
	host.is_writing = true;
	kddm_batch_submit(b, on_cleared, nullptr);
}

static void on_spawn_failed(struct netd *n, const char *app)
{
	struct kept_shadow *s = find(app);

	if (s && s->state == KEEP_SPAWNS)
		lose(s, "cannot start a supervisor; see `journalctl -u netd` on the shadow's node");
}

static void provide_supervisor(struct kept_shadow *s)
{
	struct supervisor *k = supervisor_of(s->app);
	struct netd *n = host.netd;
	struct app_record app;

	if (!k) {
		s->state = KEEP_SPAWNS;
		if (supervisors_spawn_for_restore(n, s->app, DECODE(shadow_order, s->order).desc,
						  on_spawn_failed))
			on_spawn_failed(n, s->app);
	} else if (supervisor_get_lifecycle_state(k) == SUPERVISOR_MOVED &&
		   !supervisor_get_status(k)->shadow.keeps && apps_lookup_if_started_here(n, s->app, &app)) {
		s->state = KEEP_READY;
		s->supervisor = k;
	}
}

/* `service set` may have changed the limits or the health check since the supervisor was spawned. */
static void answer_call(struct kept_shadow *s)
{
	json_t *desc = DECODE(shadow_order, s->order).desc, *own = supervisor_get_status_json(s->supervisor);

	if (json_array_size(json_object_get(desc, "data")) != json_array_size(json_object_get(own, "data"))) {
		lose(s, "the service has got a further data directory");
		return;
	}
	if (field_int(desc, "generation") != field_int(own, "generation"))
		supervisor_send_request(s->supervisor, REQUEST(update, .options = desc), -1, SUPERVISOR_MS,
					supervisor_ignore_reply, nullptr);
	peer_call_send_reply(take_ptr(s->call),
			     ENCODE(shadow_offer,
				    .overcommits = value_read("", 2, "/proc/sys/vm/overcommit_memory") != 2));
}

static void follow_supervisor(struct kept_shadow *s)
{
	const struct shadow_status *status = &supervisor_get_status(s->supervisor)->shadow;

	if (status->keeps)
		s->state = KEEP_RECEIVES;
	if (status->usable)
		capacity_end_arrival(&s->arrival);
	if (status->keeps && status->problem && *status->problem)
		lose(s, status->problem);
	else if (!status->keeps && s->state == KEEP_RECEIVES)
		lose_supervisor(s);
	else if (s->call)
		answer_call(s);
}

/* This node may apply the record after the request has arrived. */
static void examine_shadow(struct kept_shadow *s)
{
	const bool named = is_named(s->app, s->id), is_late = uv_now(host.netd->loop) > s->due_ms;

	s->was_named |= named;
	if (!named && (s->was_named || is_late ||
		       !tables_read_app_record(&host.netd->sets, s->app, nullptr, nullptr))) {
		discard(s->supervisor);
		forget(s);
		return;
	}
	if (s->state == KEEP_AWAITS && !migrates_here(s->app))
		provide_supervisor(s);
	if (s->supervisor)
		follow_supervisor(s);
	else if (s->state != KEEP_LOST && is_late)
		lose(s, "the shadow's node has not got a supervisor in time");
	else if (s->state == KEEP_LOST && named && !host.is_writing)
		clear_place(s);
}

/* ---- all shadows ---- */

static void adopt_or_discard(struct netd *n, const char *app)
{
	struct supervisor *k = supervisor_of(app);
	const struct shadow_status *status = &supervisor_get_status(k)->shadow;

	if (!status->keeps || find(app) || app_is_being_restored(app))
		return;
	if (is_named(app, status->id))
		add(app, status->id, KEEP_RECEIVES)->supervisor = k;
	else
		discard(k);
}

static bool is_ready(void)
{
	return host.netd && apps_initial_reconcile_is_done(host.netd) &&
	       member_get_own_status(host.netd->member) == MEMBER_LIVE;
}

bool shadow_host_knows_supervisor(const char *app)
{
	return is_ready() &&
	       (supervisor_of(app) ||
		supervisors_connect_by_app_name(apps_get_supervisor_connections(host.netd->apps), app) != 0);
}

static void examine_record(const struct kddm_object *obj)
{
	const struct shadow_record *v = obj->value;
	const bool is_ours = is_here(&v->usable, v->usable.id);
	char app[APP_NAME_MAX];
	struct kept_shadow *s;

	tables_key_to_app_name(obj, app);
	s = find(app);
	if (v->state == SHADOW_ORPHANED && member_is_leader(host.netd->member))
		takeover_watch(host.netd, app);
	if (!is_ours || !app_operation_is_admitted(host.netd, app, APP_OP_TAKEOVER) ||
	    !shadow_host_knows_supervisor(app))
		return;
	if (v->state != SHADOW_FOLLOWS && move_target_is_active(host.netd, app))
		return;
	if (v->state != SHADOW_FOLLOWS) {
		if (s)
			forget(s);
		takeover_begin(host.netd, app);
	} else if (!s) {
		lose_supervisor(add(app, v->usable.id, KEEP_LOST));
	}
}

static void examine_all(void *arg)
{
	const struct kddm_object *obj;

	host.timer = nullptr;
	if (!is_ready())
		return;
	if (host.is_due)
		supervisors_for_each_app_name(apps_get_supervisor_connections(host.netd->apps), host.netd,
					      adopt_or_discard);
	host.is_due = false;
	kddm_for_each(host.netd->sets.shadows, obj) examine_record(obj);
	for (struct kept_shadow *s = LIST_FIRST(&host.all), *next; s; s = next) {
		next = LIST_NEXT(s, link);
		examine_shadow(s);
	}
}

void shadow_host_wake(void)
{
	host.is_due = true;
	if (host.netd && !host.timer)
		host.timer = deferred_call_schedule(host.netd->loop, 0, examine_all, nullptr);
}

static void on_memory_short(void *s, json_t *blocker)
{
	lose(s, "the shadow's node has run short of memory");
	host.relieved_ms = uv_now(host.netd->loop) + RELIEF_MS;
}

static void on_check(void *arg)
{
	struct kept_shadow *s = LIST_FIRST(&host.all);

	while (s && s->state != KEEP_RECEIVES)
		s = LIST_NEXT(s, link);
	if (s && uv_now(host.netd->loop) >= host.relieved_ms) {
		json_auto_t *refusal = capacity_refuse((struct memory_need){RESERVE});

		if (refusal)
			on_memory_short(s, nullptr);
	}
	if (!host.timer)
		examine_all(nullptr);
}

/* ---- requests from the primary node ---- */

static json_t *refuse_new(struct netd *n, const struct shadow_order *order, struct memory_need need)
{
	const struct shadow_record *v = shadow_record_of(&n->sets, order->app);
	const char *why = nullptr;

	if (v && is_here(&v->usable, order->id))
		why = "the shadow's supervisor does not respond";
	else if (migrates_here(order->app) || app_is_being_restored(order->app))
		why = "the application is arriving on the node";
	need.app += 2 * RESERVE;
	return why ? answer_error_of(KIND_BUSY, REMEDY_BY_CALLER, "%s", why) : capacity_refuse(need);
}

/* After a migration, the first round from the new node is staged beside the old copy. Without that room, the old copy must go. */
static void follow_primary(struct kept_shadow *s, uint32_t from, struct memory_need need)
{
	json_auto_t *refusal = nullptr;

	need.app += STAGING_RESERVE;
	if (s->state == KEEP_RECEIVES && s->primary && s->primary != from &&
	    (refusal = capacity_refuse(need)))
		lose(s,
		     "the shadow's node lacks the memory to keep the old copy until a new one is complete");
	s->primary = from;
}

/* Returns an error, or NULL if find() now has the shadow of this order. */
static json_t *admit(struct netd *n, uint32_t from, const struct shadow_order *order)
{
	const struct memory_need need = capacity_need(order->footprint);
	struct kept_shadow *s;
	struct app_record app;
	json_t *refusal;

	if (!order->id || !field_equals(order->desc, "name", order->app))
		return answer_error(REMEDY_VERSIONS, "malformed request");
	if (!is_ready() || !tables_read_app_record(&n->sets, order->app, &app, nullptr) || app.node != from)
		return answer_error_of(KIND_BUSY, REMEDY_BY_CALLER,
				       "the node has not caught up with the cluster");
	adopt_or_discard(n, order->app);
	s = find(order->app);
	if (s && s->id == order->id) {
		follow_primary(s, from, need);
		return s->state == KEEP_LOST ? answer_error(REMEDY_BY_CALLER, "%s", s->problem) : nullptr;
	}
	if (s) {
		discard(s->supervisor);
		forget(s);
	}
	refusal = refuse_new(n, order, need);
	if (refusal)
		return refusal;
	s = add(order->app, order->id, KEEP_AWAITS);
	s->primary = from;
	s->arrival = (struct arrival){s->app, need, on_memory_short, s};
	capacity_begin_arrival(n->loop, &s->arrival);
	return nullptr;
}

static void peer_prepare(void *n, uint32_t from, json_t *request, struct peer_call *call)
{
	const struct shadow_order order = DECODE(shadow_order, request);
	json_t *refusal = admit(n, from, &order);
	struct kept_shadow *s = find(order.app);

	if (refusal) {
		peer_call_send_reply(call, refusal);
		return;
	}
	if (node_localhost_mode(n) != STREAMS_STAY)
		streams_wake(n);
	refuse_call(s, "superseded by a repeated request");
	json_decref(s->order);
	s->order = json_incref(request);
	s->call = call;
	shadow_host_wake();
}

/* The primary node sees a refusal as the end of its stream. */
static void peer_stream(void *n, uint32_t from, json_t *hello, int fd)
{
	const struct shadow_order order = DECODE(shadow_order, hello);
	const struct kept_shadow *s = find(order.app);
	char dir[MOVE_DIR_MAX];
	struct migration_plan plan = move_plan_new(n, order.app, dir);
	_close_ int stream = fd;

	plan.shadow = true;
	if (s && s->id == order.id && s->order && !migrates_here(s->app))
		supervisor_send_request(s->supervisor,
					REQUEST(shadow_recv, .id = s->id, .plan = plan,
						.program = DECODE(shadow_order, s->order).program),
					stream, SUPERVISOR_MS, supervisor_ignore_reply, nullptr);
}

/* ---- events ---- */

bool shadow_host_on_hello(struct supervisor *k)
{
	struct kept_shadow *s = find(supervisor_get_app_name(k));

	if (s || supervisor_get_status(k)->shadow.keeps)
		shadow_host_wake();
	if (!s || s->state != KEEP_SPAWNS || supervisor_get_lifecycle_state(k) != SUPERVISOR_WAITING)
		return false;
	if (migrates_here(s->app)) { /* the migration may be waiting for this supervisor */
		lose_supervisor(s);
		return false;
	}
	s->state = KEEP_READY;
	s->supervisor = k;
	return true;
}

void shadow_host_on_gone(struct supervisor *k)
{
	struct kept_shadow *s = find(supervisor_get_app_name(k));

	if (s && s->supervisor == k)
		lose_supervisor(s);
}

static void on_inserted(void *n, const struct kddm_object *obj)
{
	shadow_host_wake();
}

static void on_updated(void *n, const struct kddm_object *old, const struct kddm_object *obj)
{
	shadow_host_wake();
	if (apps_initial_reconcile_is_done(n))
		shadow_warn_caller(n, old->value, obj);
}

static void on_removed(void *n, const struct kddm_object *old)
{
	shadow_host_wake();
	if (apps_initial_reconcile_is_done(n))
		takeover_tell_caller(n, old);
}

int shadow_host_start(struct netd *n)
{
	static const struct kddm_observer_ops observer = {
		.insert = on_inserted, .update = on_updated, .remove = on_removed};
	int err = peer_register_call_handler(n->peers, shadow_prepare_call.name, peer_prepare, n);

	host.netd = n;
	host.check = (struct beat){.every_ms = CHECK_MS, .due = on_check};
	beat_start(&host.check);
	err = err ?: peer_register_stream_handler(n->peers, shadow_stream_call.name, peer_stream, n);
	return err ?: kddm_add_observer(n->sets.shadows, &observer, n);
}

void shadow_host_stop(void)
{
	for (struct kept_shadow *s = LIST_FIRST(&host.all), *next; s; s = next) {
		next = LIST_NEXT(s, link);
		forget(s);
	}
	beat_stop(&host.check);
	host.netd = nullptr;
}
