// SPDX-License-Identifier: GPL-2.0
/* Chooses a target for the current application of a drain, migrates it there, and records its origin. */
#include <stdio.h>

#include "drain_int.h"
#include "origins.h"
#include "return.h"
#include "second_shadow.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/netd/ctl/ctl_note.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/migration/migration_int.h"
#include "userland/netd/placement/place.h"

static constexpr unsigned int SAMPLE_MS =
	10000; /* how long a sample is used; migrations since then are accounted for */

static const char *drain_tried_key(const struct drain *d, const char *node)
{
	static char key[APP_NAME_MAX + 64];

	snprintf(key, sizeof(key), "%s %s", d->app, node);
	return key;
}

/* Record a refusal. If no other target remains, report this one as the reason. */
static void drain_refused(struct drain *d, const char *reason, json_t *answer)
{
	const char *target = member_node_name(d->netd->member, d->target);

	if (!d->dry_run)
		log_warn("drain: cannot migrate application %s to %s: %s", d->app, target, reason);
	json_object_set_new(d->tried, drain_tried_key(d, target), json_true());
	json_object_set_new(d->refusal, d->app,
			    error_set_kind(json_pack("{ss ss*}", "reason", reason, "remedy",
						     field_string(answer, "remedy")),
					   error_cause(answer)));
}

/*
 * True if a migration is undecided. The record of an aborted one lingers briefly after the reply and does
 * not count.
 */
static bool drain_undecided(struct drain *d)
{
	struct migration_record m;

	return tables_read_migration_record(&d->netd->sets, d->app, &m, nullptr) && m.step != MOVE_ABORTED;
}

static void drain_recorded(void *arg, const struct member_error *error)
{
	struct drain *d = arg;

	if (error)
		log_warn("cannot record the node to which %s should return: %s", d->app, error->text);
	drain_next(d);
}

/* An application keeps an earlier origin whose maintenance has not ended. */
static uint32_t drain_origin(struct drain *d)
{
	uint32_t earlier = origin_of_app(d->netd, d->app);

	return member_node_is_drained(d->netd->member, earlier) || return_is_scheduled(d->netd, earlier)
		       ? earlier
		       : d->node;
}

bool drain_record_unconfirmed(struct drain *d)
{
	struct app_record v;
	int origin, target;
	const char *app;
	json_t *nodes;

	json_object_foreach(d->unconfirmed, app, nodes)
	{
		if (json_unpack(nodes, "[ii]", &origin, &target) < 0 ||
		    !tables_read_app_record(&d->netd->sets, app, &v, nullptr) || (int)v.node != target)
			continue;
		snprintf(d->app, sizeof(d->app), "%s", app);
		json_object_del(d->unconfirmed, d->app);
		origin_record(d->netd, d->app, (uint32_t)origin, v.node, drain_recorded, d);
		return true;
	}
	return false;
}

/* A drain waits only once for a transient loss to pass, and only after the other applications have had their turn. */
static bool drain_is_hurried(const struct drain *d)
{
	return !json_object_get(d->busy, d->app) || json_object_get(d->refusal, d->app);
}

static bool drain_should_postpone(const struct drain *d, json_t *answer, json_t *failure)
{
	return field_true(answer, "busy") ||
	       (error_is_transient(failure) && kind_is_loss(error_kind_of(failure)) &&
		!json_object_get(d->busy, d->app));
}

static void drain_moved(void *arg, int status, json_t *answer)
{
	struct drain *d = arg;
	const char *error = field_string(answer, "error");
	struct app_record v;

	if (status == 0 && !error) {
		json_array_append(d->moved, answer);
		drain_send_event(d, "moved");
		origin_record(d->netd, d->app, d->origin, d->target, drain_recorded, d);
		return;
	}
	if (drain_should_postpone(d, answer, answer)) {
		drain_postpone(d);
		return;
	} else if (tables_read_app_record(&d->netd->sets, d->app, &v, nullptr) && v.node == d->node &&
		   !drain_undecided(d)) {
		drain_refused(d, error ? error : rpc_reply_describe_failure(status, nullptr), answer);
	}
	json_object_set_new(d->unconfirmed, d->app, json_pack("[ii]", d->origin, d->target));
	drain_next(d);
}

static void drain_checked(void *arg, int status, json_t *answer)
{
	json_t *blockers = json_object_get(answer, "refusals"), *first = json_array_get(blockers, 0);
	struct drain *d = arg;

	if (drain_should_postpone(d, answer, first)) {
		drain_postpone(d);
		return;
	}
	if (blockers && !first) {
		json_array_append(d->moved, answer);
		json_object_set_new(d->movable, d->app, json_integer(d->target));
	} else {
		drain_refused(
			d, first ? field_text(first, "reason") : rpc_reply_describe_failure(status, answer),
			first ?: answer);
	}
	drain_next(d);
}

static void drain_move(struct drain *d)
{
	json_t *request = ENCODE(move_run_request, .app = d->app, .node = d->target, .dry_run = d->dry_run,
				 .max_pause_ms = (uint32_t)d->max_pause_ms, .accept = d->accept,
				 .hurried = drain_is_hurried(d), .actor = ctl_request_actor(d->request),
				 .cause = "netctl drain");
	json_t *node = json_string(member_node_name(d->netd->member, d->target));

	if (!json_equal(json_object_get(d->told, d->app), node))
		drain_send_event(d, "moving");
	json_object_set_new(d->told, d->app, node);
	peer_call(d->netd->peers, d->node, "move-run", request, MOVE_ROUND_MS,
		  d->dry_run ? drain_checked : drain_moved, d);
	json_decref(request);
}

static void drain_close_tried(void *arg, struct placement_snapshot *p)
{
	struct drain *d = arg;

	drain_account_for_forecast(d, p);
	for (size_t i = 0; i < p->n_nodes; i++)
		p->nodes[i].closed |= p->nodes[i].number == d->node ||
				      json_object_get(d->tried, drain_tried_key(d, p->nodes[i].name));
	drain_close_for_rules(d, p);
	drain_close_for_partners(d, p);
}

static void on_shadow_ordered(void *drain)
{
	drain_postpone(drain);
}

static void drain_chosen(void *arg, uint32_t node, enum plan_outcome outcome, const char *reason)
{
	struct drain *d = arg;
	json_t *refusal = json_object_get(d->refusal, d->app);
	struct app_record v;

	if (!d->netd->datapath || drain_is_called_off(d) ||
	    !tables_read_app_record(&d->netd->sets, d->app, &v, nullptr) || v.node != d->node) {
		drain_next(d);
	} else if (node) {
		if (drain_may_wait_for_shadows(d) &&
		    second_shadow_order(d->netd, d->second_shadows, d->app, node, on_shadow_ordered, d))
			return;
		d->target = node;
		d->origin = drain_origin(d);
		drain_move(d);
	} else if (refusal) {
		drain_skip(d, field_string(refusal, "reason"), field_string(refusal, "remedy"));
	} else if (v.share && d->dry_run) { /* its clients leave only during a real drain */
		json_object_set_new(d->idle, d->app, json_string(d->app));
		drain_next(d);
	} else if (v.share) {
		drain_count(d);
	} else if (d->last_resort != KIND_NONE) {
		drain_refuse_last_resort(d);
	} else {
		drain_skip(d, reason,
			   !app_rules_strict(&v.rules) ? "start another node, or add one"
			   : v.flags & APP_SERVICE ? "change its rules with `netctl service set`, or stop it"
						   : "change its rules with `netctl rules`, or stop it");
	}
}

void drain_choose(struct drain *d)
{
	uint64_t age_ms = uv_now(d->netd->loop) - d->since_ms;

	placement_choose_node_by_policy_or_planner(
		d->netd,
		&(struct placement_query){
			.app = d->app,
			.occasion = RULES_DRAIN,
			.age_ms = age_ms < SAMPLE_MS ? (unsigned int)age_ms : SAMPLE_MS,
			.adjust = drain_close_tried,
			.done = drain_chosen,
			.arg = d,
			.preferred = second_shadow_preferred_node(d->netd, d->second_shadows, d->app)});
}
