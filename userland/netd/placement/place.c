// SPDX-License-Identifier: GPL-2.0
#include "place.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "balance.h"
#include "drain.h"
#include "userland/lib/proto/messages/placement.h"
#include "userland/netd/placement/drain/evacuate.h"
#include "userland/netd/placement/load/load.h"
#include "migrate_auto.h"
#include "userland/netd/placement/load/policy.h"
#include "userland/netd/placement/drain/return.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/options/constraints.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/volumes/volumes.h"

/* ---- choosing a node ---- */

struct choice {
	struct netd *netd;
	struct placement_query query;
	struct placement_app wanted; /* its name, and for a start its rules */
	struct load_survey survey;
	struct placement_app *app; /* in the survey */
	struct placement_move best;
};

static void choice_end(struct choice *c, enum plan_outcome outcome, const char *reason)
{
	c->query.done(c->query.arg, outcome == PLAN_FOUND ? c->best.to->number : 0, outcome, reason);
	load_survey_free(&c->survey);
	free(c);
}

static void on_policy(void *arg, json_t *answer, const char *failure)
{
	json_t *move = json_array_get(json_object_get(answer, "moves"), 0);
	struct choice *c = arg;

	if (!c->netd->datapath) {
		choice_end(c, PLAN_FULL, "netd is shutting down");
		return;
	}
	if (move)
		c->best = placement_policy_parse_move(&c->survey.plan, move);
	choice_end(c, PLAN_FOUND, move ? c->best.reason : "it has the least load of the permitted nodes");
}

static const char *why_none(const struct choice *c, enum plan_outcome outcome)
{
	const struct app_rules *rules = &c->app->rules;
	enum rules_verdict verdict = app_rules_check(rules, c->query.occasion, nullptr, false);

	if (verdict != RULES_ALLOW)
		return app_rules_text(verdict);
	if (rules->job && c->query.occasion != RULES_DRAIN)
		return outcome == PLAN_NEVER ? "no permitted node has that many CPUs and that much memory"
					     : "no permitted node has room for the job";
	if (*rules->nodes || *rules->apart)
		return "no node that the application's rules permit can take it";
	return c->app->node ? "no other node can take the application" : "no node can take the application";
}

static bool choose_node(struct choice *c, uint32_t node)
{
	struct placement_snapshot *p = &c->survey.plan;
	bool closed[NODES_MAX + 1], found;

	for (size_t i = 0; i < p->n_nodes; i++) {
		closed[i] = p->nodes[i].closed;
		p->nodes[i].closed |= p->nodes[i].number != node;
	}
	found = placement_compute_best_node(p, c->app, c->query.occasion, &c->best.to) == PLAN_FOUND;
	for (size_t i = 0; i < p->n_nodes; i++)
		p->nodes[i].closed = closed[i];
	return found;
}

/* Any other node would first need a copy of the application's volume. */
static bool choose_mirror(struct choice *c)
{
	const struct volume_table_record *v =
		volume_record_of_object(volume_find_by_app(&c->netd->sets, c->wanted.name));

	return v && c->query.occasion != RULES_START && !v->mirror.report.failed &&
	       choose_node(c, v->mirror.node);
}

static void on_choice_samples(void *arg, json_t *samples)
{
	struct choice *c = arg;
	bool starts = c->query.occasion == RULES_START;
	struct placement_snapshot *p = &c->survey.plan;
	enum plan_outcome outcome;

	if (!samples) {
		choice_end(c, PLAN_FULL, "netd is shutting down");
		return;
	}
	load_survey_build_snapshot(c->netd, &c->survey, samples, starts ? &c->wanted : nullptr);
	/* A new application may ask for a name that is in use, so find it by its lack of a node. */
	for (size_t i = 0; i < p->n_apps; i++)
		if (starts ? !p->apps[i].node : !strcmp(p->apps[i].name, c->wanted.name))
			c->app = &p->apps[i];
	if (!c->app) {
		choice_end(c, PLAN_NEVER, "the application has exited");
		return;
	}
	if (c->query.adjust)
		c->query.adjust(c->query.arg, p);
	if (choose_mirror(c)) {
		choice_end(c, PLAN_FOUND, "it has the mirror of the application's volume");
		return;
	}
	if (c->query.preferred && choose_node(c, c->query.preferred)) {
		choice_end(c, PLAN_FOUND, "it is the preferred node");
		return;
	}
	outcome = placement_compute_best_node(p, c->app, c->query.occasion, &c->best.to);
	if (outcome == PLAN_FOUND)
		placement_policy_run_program(c->netd, &c->survey, c->query.occasion, c->app, on_policy, c);
	else
		choice_end(c, outcome, why_none(c, outcome));
}

void placement_choose_node_by_policy_or_planner(struct netd *n, const struct placement_query *query)
{
	struct choice *c = must(calloc(1, sizeof(*c)));

	c->netd = n;
	c->query = *query;
	snprintf(c->wanted.name, sizeof(c->wanted.name), "%s", query->app);
	if (query->rules) {
		c->wanted.rules = *query->rules;
		c->wanted.cpu = query->rules->cpus;
		c->wanted.memory = (double)query->rules->memory;
	}
	load_survey_request_samples(n, query->age_ms, SURVEY_RECENT_MS, on_choice_samples, c);
}

void placement_adjust_to_choose_no_node(void *arg, struct placement_snapshot *p)
{
	for (size_t i = 0; i < p->n_nodes; i++)
		p->nodes[i].closed = true;
}

/* ---- commands ---- */

struct command {
	struct netd *netd;
	struct ctl_request *request;
	bool apps; /* `load --apps` */
};

static struct command *command_new(struct netd *n, struct ctl_request *r, json_t *args)
{
	struct command *c = must(malloc(sizeof(*c)));

	*c = (struct command){n, r, DECODE(load_arguments, args).apps};
	return c;
}

static void on_placed(void *arg, uint32_t node, enum plan_outcome outcome, const char *reason)
{
	_free_ struct command *c = arg;

	if (node)
		ctl_reply_ok(c->request,
			     json_pack("[{ss ss}]", "node", member_node_name(c->netd->member, node), "reason",
				       reason));
	else
		ctl_fail(c->request, CTL_FAILED, "see `netctl load` and `netctl rules`", "%s", reason);
}

static void ctl_place(void *arg, struct ctl_request *r, json_t *args)
{
	struct app_rules rules = {.move = RULE_MOVE_AUTO};
	const struct place_arguments given = DECODE(place_arguments, args);
	const char *wrong = app_rules_parse(given.rules, &rules);
	struct placement_query q = {given.name, &rules,	   RULES_START, PLACE_START_AGE_MS,
				    nullptr,	on_placed, nullptr};

	if (wrong)
		ctl_fail(r, CTL_USAGE, "see ssi-run(1)", "%s", wrong);
	else if (placement_rules_validate_node_names(arg, r, &rules) && (q.arg = command_new(arg, r, args)))
		placement_choose_node_by_policy_or_planner(arg, &q);
}

static json_t *nodes_with_advice(struct netd *n, const struct load_survey *s)
{
	json_t *nodes = load_survey_nodes_to_json(s), *advice = balance_advice(n), *node;
	size_t i;

	json_array_foreach(nodes, i, node)
	{
		if (json_equal(json_object_get(node, "node"), json_object_get(advice, "from")))
			json_object_set(node, "advice", advice);
	}
	json_decref(advice);
	return nodes;
}

static void on_load_samples(void *arg, json_t *samples)
{
	_free_ struct command *c = arg;
	struct load_survey s;

	if (samples) {
		load_survey_build_snapshot(c->netd, &s, samples, nullptr);
		ctl_reply_ok(c->request,
			     c->apps ? load_survey_apps_to_json(&s) : nodes_with_advice(c->netd, &s));
		load_survey_free(&s);
	} else {
		ctl_fail(c->request, CTL_FAILED, REMEDY_NETD_STOPS, "netd is shutting down");
	}
}

static void ctl_load(void *arg, struct ctl_request *r, json_t *args)
{
	load_survey_request_samples(arg, 0, SURVEY_RECENT_MS, on_load_samples, command_new(arg, r, args));
}

int placement_subsystem_init(struct netd *n)
{
	ctl_register_command(n->ctl, "place", CTL_ROOT | CTL_MEMBER | CTL_QUORUM | CTL_OFTEN, ctl_place, n);
	ctl_register_command(n->ctl, "load", CTL_MEMBER, ctl_load, n);
	migrate_register_auto_target_command(n);
	evacuate_init(n);
	return node_load_register_peer_handler(n) ?: drain_start(n) ?: return_start(n) ?: balance_start(n);
}
