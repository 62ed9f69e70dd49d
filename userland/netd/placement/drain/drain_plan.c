// SPDX-License-Identifier: GPL-2.0
/* Keeps partners (partners.h) together. A dry run makes the same choices, because it accounts for its earlier ones. */
#include "drain_int.h"
#include "partners.h"
#include "second_shadow.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/placement/planner/plan.h"
#include "userland/netd/volumes/volumes.h"

void drain_account_for_forecast(struct drain *d, struct placement_snapshot *p)
{
	const char *name;
	json_t *target;

	json_object_foreach(d->movable, name, target)
	{
		const struct placement_move move = {
			placement_find_app(p, name),
			placement_find_node_by_number(p, (uint32_t)json_integer_value(target))};

		if (move.app && move.to)
			placement_account_for_move(&move);
	}
}

/* Returns the node of the application's mirror or shadow, to which it goes whatever its partners do, or NULL. */
static struct placement_node *destined_node(struct drain *d, const struct placement_snapshot *p,
					    const struct placement_app *app)
{
	const struct volume_table_record *v =
		volume_record_of_object(volume_find_by_app(&d->netd->sets, app->name));
	struct placement_node *to = placement_find_node_by_number(
		p, v && !v->mirror.report.failed
			   ? v->mirror.node
			   : second_shadow_preferred_node(d->netd, d->second_shadows, app->name));

	return to && !placement_why_node_refuses_app(p, app, to, RULES_DRAIN) ? to : nullptr;
}

static void keep_together(struct drain *d, struct placement_snapshot *p, enum partner_tie tie)
{
	json_auto_t *names = partners_of(d->partners, d->app, tie);
	_free_ struct placement_app **movers = must(calloc(json_object_size(names), sizeof(*movers)));
	_free_ unsigned int *settled = must(calloc(p->n_nodes + 1, sizeof(*settled)));
	const char *name, *node;
	size_t n_movers = 0;
	json_t *value;

	json_object_foreach(names, name, value)
	{
		struct placement_app *app = placement_find_app(p, name);
		struct placement_node *at;

		if (!app || json_object_get(d->stayed, name))
			continue;
		at = app->node->number == d->node ? destined_node(d, p, app) : app->node;
		if (at)
			settled[at - p->nodes]++;
		else
			movers[n_movers++] = app;
		json_object_foreach(partners_outside_nodes(d->partners, name), node, value)
		{
			if ((at = placement_find_node_by_name(p, node)))
				settled[at - p->nodes]++;
		}
	}
	if (n_movers && movers[0] == placement_find_app(p, d->app))
		placement_keep_together(p, movers, n_movers, settled);
}

void drain_close_for_partners(struct drain *d, struct placement_snapshot *p)
{
	keep_together(d, p, PARTNERS_CONNECTED);
	keep_together(d, p, PARTNERS_POSSIBLE);
}
