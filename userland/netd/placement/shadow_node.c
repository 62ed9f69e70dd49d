// SPDX-License-Identifier: GPL-2.0
#include "shadow_node.h"

#include "userland/netd/placement/load/survey.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/netd/apps/options/constraints.h"
#include "userland/netd/membership/state/member_drain.h"

bool shadow_node_is_permitted(struct netd *n, const char *app, const struct app_record *v, uint32_t node)
{
	return !member_node_is_drained(n->member, node) && !placement_node_has_sibling(n, app, node, 0) &&
	       placement_rules_check_node(n, app, &v->rules, RULES_START, node, 0) == RULES_ALLOW;
}

static uint32_t best_node(const struct placement_snapshot *p, const struct placement_app *app)
{
	struct placement_node *to;

	return placement_compute_best_node(p, app, RULES_START, &to) == PLAN_FOUND ? to->number : 0;
}

static uint32_t choose_node(struct netd *n, const char *name, json_t *samples, json_t *excluded,
			    uint64_t *bytes)
{
	_cleanup_(load_survey_free) struct load_survey survey = {0};
	struct placement_snapshot *p = &survey.plan;
	struct placement_app *app;
	struct app_record v;
	uint32_t best;

	load_survey_build_snapshot(n, &survey, samples, nullptr);
	app = placement_find_app(p, name);
	if (!app || !tables_read_app_record(&n->sets, name, &v, nullptr))
		return 0;
	app->cpu = app->rules.cpus = 0;
	app->rules.memory = *bytes = (uint64_t)app->memory;
	for (struct placement_node *to = p->nodes; to < p->nodes + p->n_nodes; to++)
		to->closed |= json_object_get(excluded, to->name) ||
			      !shadow_node_is_permitted(n, name, &v, to->number);
	best = best_node(p, app);
	if (!best || best != v.origin || v.flags & (APP_DETACHED | APP_SERVICE))
		return best;
	/* On that node, the user's own ssi-run would keep the shadow, and it may be suspended or ended. */
	placement_find_node_by_number(p, best)->closed = true;
	return best_node(p, app) ?: best;
}

bool shadow_node_choose(struct netd *n, const char *app, json_t *samples, json_t *excluded,
			struct shadow_record *v)
{
	v->filling.node = choose_node(n, app, samples, excluded, &v->bytes);
	v->filling.id = ((uint64_t)clock_read_ns(CLOCK_REALTIME) << 10 | v->app.node) & INT64_MAX;
	return v->filling.node;
}
