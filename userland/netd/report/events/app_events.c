// SPDX-License-Identifier: GPL-2.0
/* The starts, exits and losses of applications and jobs, and the migrations and suspensions of these and of services. */
#include <signal.h>

#include "events.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/services/services.h"
#include "userland/netd/tables/stamp_age.h"
#include "userland/netd/tables/records/suspended_table.h"
#include "userland/netd/tables/records/service_table.h"
#include "userland/netd/apps/operations/app_operation.h"
#include "userland/netd/tables/records/shadow_table.h"

#define ATTENDED_MS 60000 /* the user who has started a program sees an earlier failure */

struct app {
	char name[APP_NAME_MAX];
	struct app_record record;
	bool is_courier; /* stands in for a stopped service whose data migrates */
};

static struct event event_of(struct netd *n, const struct kddm_object *obj, struct app *app)
{
	const struct app_record *v = &app->record;

	tables_key_to_app_name(obj, app->name);
	tables_copy_value_zero_padded(obj, &app->record, sizeof(*v));
	app->is_courier = !(v->flags & APP_SERVICE) && app_may_be_data_move_placeholder(v) &&
			  service_find(&n->sets, app->name);
	return (struct event){.group = v->flags & APP_SERVICE ? EVENTS_RARE : EVENTS_FAILED_RUN,
			      .type = v->flags & APP_SERVICE || app->is_courier ? "service"
				      : v->rules.job				? "job"
										: "app",
			      .object = app->name,
			      .node = member_node_name(n->member, v->node)};
}

/* ---- starts and exits ---- */

static void add_start(const struct table_change *c, struct event e, const struct app *app)
{
	const bool restarts = field_true(json_object_get(c->note, "args"), "again");

	e.group = EVENTS_RUN;
	e.event = "started";
	e.actor = restarts || app->record.rules.job ? nullptr : field_string(c->note, "actor");
	e.cause = !c->note		  ? "netctl restore"
		  : restarts		  ? "ssi-run --restart"
		  : app->record.rules.job ? "the queue admitted the job"
					  : "ssi-run";
	history_add(c->batch, &e);
}

/* The note is the supervisor's event `exited`. */
static void add_exit(const struct table_change *c, struct event e, const struct app_record *v)
{
	const int sig = (int)field_int(c->note, "signal"), status = (int)field_int(c->note, "status");
	const bool has_failed = sig ? v->rules.job || (sig != SIGTERM && sig != SIGINT && sig != SIGHUP)
				    : status;
	const uint64_t age_ms = stamp_age_ms(v->since_ms);

	e.group = has_failed ? EVENTS_FAILED_RUN : EVENTS_RUN;
	e.important = has_failed && age_ms >= ATTENDED_MS;
	e.event = has_failed ? "failed" : v->rules.job && c->note ? "finished" : "exited";
	e.detail = SENTENCE("after %.1f s", (double)age_ms / 1000);
	e.cause = field_true(c->note, "oom") ? "the kernel's OOM killer"
		  : sig			     ? SENTENCE("signal %d (%s)", sig, strsignal(sig))
		  : status && v->flags & APP_FAILING
			  ? SENTENCE("exit status %d during a failing health check", status)
		  : c->note		     ? SENTENCE("exit status %d", status)
		  : v->state == APP_STARTING ? "the start was refused or abandoned"
		  : app_operation_is_running(c->netd, e.object, APP_OP_CHECKPOINT)
			  ? "netctl checkpoint"
			  : "the supervisor was killed, or the program ended while netd was down";
	history_add(c->batch, &e);
}

/* Any other check ends in a restart, which has its own events. */
static void add_readiness(const struct table_change *c, struct event e, const struct app_record *is)
{
	const uint8_t both = APP_CHECKED | APP_FAILING;
	struct app_record was;

	tables_copy_value_zero_padded(c->old, &was, sizeof(was));
	if (!(is->modes & APP_MODE_WITHHOLDS) || !(is->flags & APP_CHECKED) ||
	    ((was.flags & both) == both) == ((is->flags & both) == both))
		return;
	e.group = EVENTS_ROUTINE;
	e.event = is->flags & APP_FAILING ? "unready" : "ready";
	e.cause = is->flags & APP_FAILING ? "the health check has failed" : "the health check has passed";
	history_add(c->batch, &e);
}

void describe_app_change(const struct table_change *c)
{
	struct app app;
	const struct event e = event_of(c->netd, c->obj ?: c->old, &app);

	if (c->old && c->obj)
		add_readiness(c, e, &app.record);
	/* The record of the instance or of the shadow says more. */
	if (app.record.flags & APP_SERVICE || app.is_courier || field_true(c->note, "takeover"))
		return;
	if (!c->old)
		add_start(c, e, &app);
	else if (!c->obj)
		add_exit(c, e, &app.record);
}

/* ---- migrations ---- */

static void add_migration(const struct table_change *c, const char *name, const struct migration_record *m,
			  const char *failure)
{
	const char *from = member_node_name(c->netd->member, m->src),
		   *to = member_node_name(c->netd->member, m->dst);
	const struct kddm_object *obj = kddm_find_object(c->netd->sets.apps, name, strlen(name));
	const double downtime_ms = field_number(c->note, "downtime_ms");
	struct app app = {0};
	struct event e = obj ? event_of(c->netd, obj, &app) : (struct event){.type = "app", .object = name};

	e.event = failure ? "migration-failed" : "migrated";
	e.id = event_id(e.event, name, m->id);
	e.group = *m->order.actor ? EVENTS_COMMAND : EVENTS_ROUTINE;
	e.node = failure ? from : to;
	e.actor = SENTENCE("%.*s", (int)sizeof(m->order.actor), m->order.actor);
	e.cause = *m->order.cause ? SENTENCE("%.*s", (int)sizeof(m->order.cause), m->order.cause)
				  : "unknown, because a node has failed";
	e.value = app.is_courier ? 0 : (uint64_t)(downtime_ms * 1000);
	e.detail = failure   ? SENTENCE("from %s to %s: %s", from, to, failure)
		   : e.value ? SENTENCE("from %s to %s, downtime %.0f ms", from, to, downtime_ms)
			     : SENTENCE("from %s to %s%s", from, to, app.is_courier ? ", only the data" : "");
	/* The failure of a node removes the order from the record, so the first event is the better one. */
	if ((e.value && *m->order.cause) || !history_find(e.id))
		history_add(c->batch, &e);
}

/* The switchover records the event. The removal of the record adds the downtime, which only the source node knows. */
void describe_move_change(const struct table_change *c)
{
	char name[APP_NAME_MAX];
	struct migration_record m;

	tables_key_to_app_name(c->obj ?: c->old, name);
	tables_copy_value_zero_padded(c->obj ?: c->old, &m, sizeof(m));
	/* The leader may have declared the target node dead before it had applied this record. */
	if (!*m.order.cause) {
		json_t *order = json_object_get(c->note, "order");

		snprintf(m.order.actor, sizeof(m.order.actor), "%s", field_text(order, "actor"));
		snprintf(m.order.cause, sizeof(m.order.cause), "%s", field_text(order, "cause"));
	}
	if (m.step >= MOVE_FLIPPED)
		add_migration(c, name, &m, m.step == MOVE_ABORTED ? m.reason : nullptr);
}

/* ---- the failure of a node ---- */

static struct event loss_of(struct event e, const struct app *app, const char *cause)
{
	e.id = event_id("lost", app->name, app->record.since_ms);
	e.group = app->record.rules.job ? EVENTS_FAILED_RUN : EVENTS_RARE;
	e.event = "lost";
	e.important = true;
	e.cause = cause;
	e.detail = app->record.rules.job ? "the job has no result and is not started again"
					 : "memory and connections were lost";
	return e;
}

static void add_migration_ends(const struct table_change *c, uint32_t node, const char *cause)
{
	const struct kddm_object *obj;
	char name[APP_NAME_MAX];
	struct migration_record m;

	kddm_for_each(c->netd->sets.moves, obj)
	{
		tables_key_to_app_name(obj, name);
		tables_copy_value_zero_padded(obj, &m, sizeof(m));
		if ((m.src == node || m.dst == node) && m.step < MOVE_FLIPPED)
			add_migration(c, name, &m,
				      m.src == node && m.step == MOVE_IMAGE_COMPLETE ? nullptr : cause);
	}
}

static bool may_continue(struct netd *n, const char *name)
{
	struct migration_record m;
	struct app_record app;

	return tables_read_app_record(&n->sets, name, &app, nullptr) && app.state == APP_RUNNING &&
	       !tables_read_migration_record(&n->sets, name, &m, nullptr);
}

/* The failover of a service reports the loss of an instance that was running, and the end of a suspension reports its own. */
static void add_lost_starts(const struct table_change *c, uint32_t node, bool suspends, const char *cause)
{
	const struct kddm_object *obj;

	kddm_for_each(c->netd->sets.services, obj)
	{
		const struct service_instance_record *v = obj->value;

		if (obj->owner == node && v->state == INSTANCE_STARTING &&
		    !(suspends && may_continue(c->netd, v->app)) &&
		    !suspended_find_app(&c->netd->sets, v->app, nullptr))
			history_add(c->batch, &(struct event){.important = true,
							      .type = "service",
							      .object = v->app,
							      .event = "lost",
							      .node = member_node_name(c->netd->member, node),
							      .cause = cause,
							      .detail = "the instance was not ready yet"});
	}
}

static struct event event_of_shadow(struct netd *n, const struct kddm_object *obj, struct app *app)
{
	const struct shadow_record *v = obj->value;
	struct event e =
		event_of(n, &(struct kddm_object){obj->key, obj->key_len, &v->app, sizeof(v->app)}, app);

	e.group = EVENTS_ROUTINE;
	e.node = v->usable.node ? member_node_name(n->member, v->usable.node) : nullptr;
	return e;
}

static void add_shadow_loss(const struct table_change *c, const struct kddm_object *obj, const char *cause)
{
	struct app app;
	struct event e = event_of_shadow(c->netd, obj, &app);

	e.event = "shadow-lost";
	e.cause = cause;
	e.detail = "a failover loses the memory until a new shadow is complete";
	history_add(c->batch, &e);
}

/* If a service starts again, the event of that start has the reason. */
static void add_takeover(const struct table_change *c)
{
	const char *failure = field_string(c->note, "failure");
	struct app app;
	struct event e = event_of_shadow(c->netd, c->old, &app);

	if (failure && app.record.flags & APP_SERVICE)
		return;
	e.group = EVENTS_RARE;
	e.important = true;
	e.event = "failover";
	e.value = (uint64_t)field_int(c->note, "lost_ms") * 1000;
	e.cause = SENTENCE("node %s has failed or left", member_node_name(c->netd->member, app.record.node));
	e.detail = failure ? SENTENCE("the shadow was not used: %s", failure)
			   : SENTENCE("resumed from the shadow on %s; connections and %s were lost", e.node,
				      e.value ? SENTENCE("up to %.1f s of work", (double)e.value / 1e6)
					      : "the work since the last round");
	history_add(c->batch, &e);
	e = loss_of(e, &app, e.cause);
	if (failure && !suspended_find_app(&c->netd->sets, app.name, nullptr) && !history_find(e.id))
		history_add(c->batch, &e);
}

void describe_shadow_change(const struct table_change *c)
{
	const struct shadow_record *was = c->old ? c->old->value : nullptr,
				   *is = c->obj ? c->obj->value : nullptr;
	struct event e;
	struct app app;

	if (!is && field_true(c->note, "takeover"))
		add_takeover(c);
	if (!is || is->usable.id == (was ? was->usable.id : 0))
		return;
	e = event_of_shadow(c->netd, c->obj, &app);
	e.event = "shadowed";
	e.cause = "the first round is complete";
	if (is->usable.node)
		history_add(c->batch, &e);
	else if (was)
		add_shadow_loss(c, c->old,
				*is->problem ? is->problem : "the primary node has given the shadow up");
}

void describe_app_losses(const struct table_change *c, uint32_t node, bool suspends, const char *cause)
{
	const struct kddm_object *obj;

	add_migration_ends(c, node, cause);
	add_lost_starts(c, node, suspends, cause);
	kddm_for_each(c->netd->sets.apps, obj)
	{
		struct migration_record m = {0};
		struct app app;
		struct event e = event_of(c->netd, obj, &app);
		const struct shadow_record *shadow = shadow_record_of(&c->netd->sets, app.name);

		if (shadow && shadow->state == SHADOW_FOLLOWS && shadow->usable.node == node)
			add_shadow_loss(c, shadow_find(&c->netd->sets, app.name), cause);
		if (shadow && shadow->usable.node) /* the takeover reports the outcome */
			continue;
		tables_read_migration_record(&c->netd->sets, app.name, &m, nullptr);
		if (obj->owner != node || m.step == MOVE_IMAGE_COMPLETE || app.record.flags & APP_SERVICE ||
		    app.is_courier)
			continue;
		e.event = "suspended";
		e.cause = cause;
		e.detail = "the program continues if the node returns without a reboot";
		if (!suspends || m.step || app.record.state != APP_RUNNING)
			e = loss_of(e, &app, cause);
		history_add(c->batch, &e);
	}
}

static const char *why_released(const struct table_change *c, uint32_t node)
{
	if (node == member_own_node_number(c->netd->member))
		return "returned without the program, as after a reboot";
	return field_true(c->note, "verdict") ? "did not return in time" : "the program was given up";
}

void describe_suspension_change(const struct table_change *c)
{
	const struct kddm_object original = suspended_original(c->old ?: c->obj);
	struct app app;
	struct event e = event_of(c->netd, &original, &app);
	const char *cause =
		SENTENCE("node %s was declared dead, and %s", e.node, why_released(c, original.owner));

	if (field_true(c->note, "successor")) /* see on_suspension_removed() */
		return;
	if (field_true(c->note, "signals") || field_true(c->note, "takeover")) /* it stays suspended */
		return;
	if (!c->obj && field_true(c->note, "verdict") && app_successor(c->netd, app.name) == SUCCESSOR_SHADOW)
		return;
	e.event = "resumed";
	e.cause = SENTENCE("node %s has returned", e.node);
	e.detail = "nothing was lost";
	if (!c->obj)
		e = loss_of(e, &app, cause);
	if (!app.is_courier && (c->obj || !(app.record.flags & APP_SERVICE)))
		history_add(c->batch, &e);
}

/* The state machine also ends a suspension without a request, when another application takes over. */
void on_suspension_removed(void *netd, const struct kddm_object *old)
{
	const struct kddm_object original = suspended_original(old);
	struct netd *n = netd;
	struct event e;
	struct app app;

	if (suspended_origin(old) != OBJECT_APPS || old->owner ||
	    member_get_own_status(n->member) != MEMBER_LIVE)
		return;
	e = event_of(n, &original, &app);
	e = loss_of(e, &app,
		    SENTENCE("node %s was declared dead, and the program's name, port, data or volume was "
			     "taken over",
			     e.node));
	if (app.is_courier || app_successor(n, app.name) == SUCCESSOR_SHADOW)
		return;
	if (app.record.flags & APP_SERVICE)
		record_end_of_suspended_instance(n, app.name, app.record.node, app.record.since_ms);
	else
		history_record(&e);
}
