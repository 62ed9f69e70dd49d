// SPDX-License-Identifier: GPL-2.0
/* Collects the facts that decide when a running instance is stopped for a restart or a new definition. */
#include <sys/param.h>

#include "services_int.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/netd/apps/supervisor/ask.h"
#include "userland/netd/system/loop/spawn.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/tables/stamp_age.h"

#define MIN_HEALTHY_MS 10000
#define PROBE_MS       100 /* between requests for the result of a health check */
#define ALONE_MS       2000

/* A local instance that is outdated. */
struct candidate {
	struct candidate *next;
	char app[APP_NAME_MAX];
	bool is_seen;	 /* in this examination */
	uint64_t serial; /* of the service; the trial is repeated after each command */
	enum trial_state trial;
	uint32_t node;		/* where the instance would start again, and the trial runs */
	uintptr_t id;		/* of the trial that is running */
	char failure[WHY_SIZE]; /* of the last trial, or "" */
	uint64_t tried_ms;	/* uv_now() */
	uint64_t stable_ms;	/* uv_now() since which the restarted instances have been healthy, or 0 */
	uint64_t alone_ms;	/* uv_now() since which no other instance has served or migrated, or 0 */
	uint64_t starts;	/* the sum of their start times */
	uint64_t until_ms;	/* uv_now() at which --min-healthy ends */
	unsigned int proven;	/* the instances below this index have passed a health check since then */
	uintptr_t probe_id;	/* of the request for the next one, or 0 */
	uint64_t probe_ms;	/* uv_now() from which that request may be repeated */
};

static struct netd *netd;
static struct candidate *candidates;
static uintptr_t last_id;

static struct candidate *candidate_of(const char *app, uint64_t serial)
{
	struct candidate *c = candidates;

	while (c && (strcmp(c->app, app) || c->serial != serial))
		c = c->next;
	if (!c) {
		c = must(calloc(1, sizeof(*c)));
		*c = (struct candidate){.next = candidates, .serial = serial};
		snprintf(c->app, sizeof(c->app), "%s", app);
		candidates = c;
	}
	c->is_seen = true;
	return c;
}

void rolling_restart_prune_stale_state(void)
{
	for (struct candidate **link = &candidates, *c; (c = *link);) {
		if (c->is_seen) {
			c->is_seen = false;
			link = &c->next;
			continue;
		}
		*link = c->next;
		free(c);
	}
}

/* ---- the trial ---- */

static void on_tried(void *call, const struct spawn_result *result)
{
	const char *why = *result->output ? service_failure(result->output) : "ssi-run has failed";
	json_auto_t *failure = result->failure ? jsonline_string(why, WHY_SIZE - NODES_NAME_SIZE - 8)
					       : nullptr;

	if (netd->apps)
		peer_call_send_reply(call, ENCODE(service_try_reply, .failure = json_string_value(failure)));
}

static void peer_try(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const struct service_try_request trial = DECODE(service_try_request, request);
	const struct spawn_options run = {.argv = (char *[]){"ssi-run", SERVICE_TRY_OPTION, (char *)trial.app,
							     nullptr},
					  .input = trial.definition ?: "",
					  .output = SPAWN_CAPTURE,
					  .limit_ms = TRIAL_MS,
					  .done = on_tried,
					  .arg = call};

	if (spawn_child_process(netd->loop, &run, nullptr) < 0)
		on_tried(call, &(struct spawn_result){.failure = "failed",
						      .output = (char[]){"cannot run ssi-run"}});
}

static void on_verdict(void *id, int status, json_t *answer)
{
	const char *failure = status < 0 ? "the node does not respond"
					 : DECODE(service_try_reply, answer).failure;
	struct candidate *c = candidates;

	while (c && c->id != (uintptr_t)id)
		c = c->next;
	if (!c || !netd->apps)
		return;
	c->trial = failure ? TRIAL_DUE : TRIAL_PASSED;
	c->tried_ms = uv_now(netd->loop);
	*c->failure = '\0';
	if (failure)
		snprintf(c->failure, sizeof(c->failure), "on %s, %s", member_node_name(netd->member, c->node),
			 failure);
	services_schedule_reconcile(0);
}

void rolling_restart_dry_run_definition(struct netd *n, const char *app, const struct kddm_object *service)
{
	struct candidate *c = candidate_of(app, ((const struct service_record *)service->value)->serial);
	_free_ char *definition = service_state_build_launch_input(n, service, app);
	json_auto_t *request = ENCODE(service_try_request, .app = app, .definition = definition);

	c->trial = TRIAL_RUNS;
	c->id = ++last_id;
	peer_call(n->peers, c->node, "service-try", request, TRIAL_MS, on_verdict, (void *)c->id);
}

/* Returns the failure of the last trial until the next one is due. */
static const char *recent_failure(struct netd *n, struct candidate *c)
{
	if (!*c->failure || c->trial != TRIAL_DUE)
		return nullptr;
	if (uv_now(n->loop) >= c->tried_ms + BACKOFF_MAX_MS)
		return nullptr;
	services_schedule_reconcile(c->tried_ms + BACKOFF_MAX_MS - uv_now(n->loop));
	return c->failure;
}

/* ---- the other instances ---- */

static bool gets_clients(struct netd *n, const struct app_record *app)
{
	return app->share != 1 && !(app->flags & APP_FROZEN) && !member_node_is_drained(n->member, app->node);
}

struct service_instance_status *service_list_instance_statuses(struct netd *n, const char *service,
							       unsigned int count)
{
	struct service_instance_status *all = must(calloc(count + 1, sizeof(*all)));
	struct app_record app;

	for (struct service_instance_status *s = all; s < all + count; s++) {
		const struct kddm_object *obj =
			service_find_instance(&n->sets, service, (unsigned int)(s - all));

		s->value = obj ? obj->value : nullptr;
		s->healthy = obj && s->value->state == INSTANCE_RUNNING &&
			     tables_read_app_record(&n->sets, s->value->app, &app, nullptr) &&
			     !(app.flags & APP_FAILING);
		s->serves = s->healthy && gets_clients(n, &app);
	}
	return all;
}

static void on_probed(void *id, int status, json_t *answer)
{
	const uint64_t now = uv_now(netd->loop);
	struct candidate *c = candidates;

	while (c && c->probe_id != (uintptr_t)id)
		c = c->next;
	if (!c)
		return;
	c->probe_id = 0;
	if (DECODE(passed_reply, answer).passed)
		c->proven++;
	else
		c->probe_ms = now + PROBE_MS;
	services_schedule_reconcile(0);
}

static uint64_t time_past_min_healthy(const struct candidate *c, const struct service_instance_record *v)
{
	const uint64_t age = stamp_age_ms(v->since_ms), min_healthy = c->until_ms - c->stable_ms;

	return age > min_healthy ? age - min_healthy : 0;
}

/* A server can hang between two checks, so only a check that begins after --min-healthy shows that it has lasted. */
static bool others_pass_check(struct netd *n, struct candidate *c, const struct service_record *s,
			      const struct service_instance_status *all)
{
	const uint64_t now = uv_now(n->loop);
	json_auto_t *request = nullptr;
	struct app_record app;

	for (; !c->probe_id && c->proven < s->instances; c->proven++) {
		const struct service_instance_record *v = all[c->proven].value;

		if (instance_is_outdated(s, v) || !tables_read_app_record(&n->sets, v->app, &app, nullptr) ||
		    !(app.flags & APP_CHECKED))
			continue;
		if (now < c->probe_ms) {
			services_schedule_reconcile(c->probe_ms - now);
			return false;
		}
		/* An instance that was restarted much earlier needs no additional check. */
		request = REQUEST(probe_health,
				  .within_ms = MAX(now - c->until_ms, time_past_min_healthy(c, v)));
		json_object_set_new(request, "app", json_string(v->app));
		c->probe_id = ++last_id;
		peer_call(n->peers, app.node, "app-op", request, ASK_MS, on_probed, (void *)c->probe_id);
		return false;
	}
	return !c->probe_id;
}

/* This node measures the time itself, so that no other node's clock matters. */
static bool others_are_stable(struct netd *n, struct candidate *c, const struct kddm_object *service,
			      const struct service_instance_status *all)
{
	const struct service_record *s = service->value;
	json_auto_t *definition = service_parse_definition(service);
	json_t *given = json_object_get(definition, "min_healthy_ms");
	uint64_t starts = 0, now = uv_now(n->loop);

	for (unsigned int i = 0; i < s->instances; i++)
		starts += all[i].value && !instance_is_outdated(s, all[i].value) ? all[i].value->since_ms : 0;
	if (!c->stable_ms || starts != c->starts) {
		c->stable_ms = now;
		c->proven = 0;
		c->probe_id = 0;
	}
	c->starts = starts;
	c->until_ms = c->stable_ms + (given ? (uint64_t)json_integer_value(given) : MIN_HEALTHY_MS);
	if (now >= c->until_ms)
		return c->until_ms == c->stable_ms || others_pass_check(n, c, s, all);
	services_schedule_reconcile(c->until_ms - now);
	return false;
}

/* An instance on a drained node serves again as soon as the drain has migrated it. */
static bool may_get_company(struct netd *n, struct candidate *c, const struct service_record *s,
			    const struct service_instance_status *all)
{
	const uint64_t now = uv_now(n->loop);

	for (unsigned int i = 0; i < s->instances; i++)
		if (!c->alone_ms ||
		    tables_read_migration_record(&n->sets, all[i].value->app, nullptr, nullptr))
			c->alone_ms = now;
	if (now - c->alone_ms >= ALONE_MS)
		return false;
	services_schedule_reconcile(c->alone_ms + ALONE_MS - now);
	return true;
}

static bool has_surplus(struct netd *n, const char *name, const struct service_record *service)
{
	for (unsigned int index = service->instances; index < SERVICE_INSTANCES_MAX; index++)
		if (service_find_instance(&n->sets, name, index))
			return true;
	return false;
}

void rolling_restart_fill_decision_inputs(struct netd *n, const struct service_instance *i,
					  const struct kddm_object *service,
					  struct instance_decision_inputs *f, char why[WHY_SIZE])
{
	const struct service_record *s = service->value;
	struct candidate *c = candidate_of(i->value.app, s->serial);
	_free_ struct service_instance_status *all =
		service_list_instance_statuses(n, i->service, s->instances);
	const enum order order = service_deps_check_can_start(n, i->service, why);
	const uint32_t node = order > ORDER_SOON ? 0
						 : instance_choose_restart_node(n, i, service, f->self, why);

	if (node != c->node) {
		c->node = node;
		c->trial = TRIAL_DUE;
		c->id = 0;
		*c->failure = '\0';
	}
	if (!node)
		services_schedule_reconcile(BACKOFF_MAX_MS / 30); /* the state of a link is in no table */
	f->awaits_surplus = !node && order <= ORDER_SOON && has_surplus(n, i->service, s);
	f->obstacle = node ? recent_failure(n, c) : why;
	f->trial = c->trial;
	f->turn = order == ORDER_GO ? instance_decide_rolling_restart_turn(s, all, i->value.index)
				    : TURN_LATER;
	if (f->turn != TURN_NEVER)
		c->alone_ms = 0;
	else if (may_get_company(n, c, s, all))
		f->turn = TURN_LATER;
	if (f->turn != TURN_IF_STABLE)
		c->stable_ms = 0;
	else if (others_are_stable(n, c, service, all))
		f->turn = TURN_NOW;
}

static void rewrite(struct netd *n, struct kddm_batch *b, const struct kddm_object *obj)
{
	kddm_require(b, kddm_put(b, n->sets.services, obj->key, obj->key_len, obj->value, obj->value_len,
				 obj->version));
}

/* The service's object orders the decisions of all nodes. The other record is that of an instance that takes the clients. */
void rolling_restart_add_preconditions(struct netd *n, struct kddm_batch *b, const struct service_instance *i,
				       const struct kddm_object *service)
{
	const unsigned int count = ((const struct service_record *)service->value)->instances;
	_free_ struct service_instance_status *all = service_list_instance_statuses(n, i->service, count);
	unsigned int other = 0;

	rewrite(n, b, service);
	while (other < count && (other == i->value.index || !all[other].serves))
		other++;
	if (other < count)
		rewrite(n, b, service_find_instance(&n->sets, i->service, other));
}

void rolling_restart_batch_add_backend_drain(struct netd *n, struct kddm_batch *b,
					     const struct service_instance *i,
					     const struct service_record *service)
{
	_free_ struct service_instance_status *all =
		service_list_instance_statuses(n, i->service, service->instances);
	const struct kddm_object *obj;
	bool has_successor = false;
	struct app_record app;

	for (unsigned int other = 0; other < service->instances; other++)
		has_successor |= other != i->value.index && all[other].serves;
	if (!has_successor || !tables_read_app_record(&n->sets, i->value.app, &app, &obj) || app.share <= 1)
		return;
	app.share = 1;
	kddm_require(b, kddm_put(b, n->sets.apps, obj->key, obj->key_len, &app, sizeof(app), obj->version));
}

int rolling_restart_register_dry_run_handler(struct netd *n)
{
	netd = n;
	return peer_register_call_handler(n->peers, "service-try", peer_try, n);
}
