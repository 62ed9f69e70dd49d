// SPDX-License-Identifier: GPL-2.0
/* The table is {APP: {"connected": {APP: true}, "possible": {APP: true}, "outside": {NODE: true}}}. */
#include "partners.h"

#include <string.h>

#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/netd.h"

static void tie(json_t *table, const char *app, const char *kind, const char *other)
{
	if (!json_object_get(table, app))
		json_object_set_new(table, app,
				    json_pack("{s{} s{} s{}}", "connected", "possible", "outside"));
	json_object_set_new(json_object_get(json_object_get(table, app), kind), other, json_true());
}

static void tie_possible_clients(struct netd *n, json_t *table, const char *name)
{
	char client[APP_NAME_MAX], home[NODE_NAME_MAX];
	const struct kddm_object *obj;
	struct app_record server, v;

	if (!tables_read_app_record(&n->sets, name, &server, nullptr))
		return;
	snprintf(home, sizeof(home), "%s", app_home_node(n, &server));
	kddm_for_each(n->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (v.node != server.node || v.rules.job || strcmp(app_home_node(n, &v), home))
			continue;
		tables_key_to_app_name(obj, client);
		tie(table, name, "possible", client);
		tie(table, client, "possible", name);
	}
}

json_t *partners_from_connections(struct netd *n, json_t *connections)
{
	json_t *table = json_object(), *c;
	size_t i;

	json_array_foreach(connections, i, c)
	{
		const char *app = field_text(c, "app"), *peer = field_text(c, "peer_app");

		if (field_equals(c, "kind", "listener")) {
			tie_possible_clients(n, table, app);
		} else if (*app && *peer) {
			tie(table, app, "connected", peer);
			tie(table, peer, "connected", app);
		} else if (*app) {
			tie(table, app, "outside", field_text(c, "peer_node"));
		}
	}
	return table;
}

/* An object keeps the order of insertion, so the loop also visits the members that it adds. */
static void add_reachable(json_t *table, json_t *group, enum partner_tie kind)
{
	const char *app;
	json_t *value;

	json_object_foreach(group, app, value)
	{
		json_object_update_missing(group, json_object_get(json_object_get(table, app), "connected"));
		if (kind == PARTNERS_POSSIBLE)
			json_object_update_missing(group,
						   json_object_get(json_object_get(table, app), "possible"));
	}
}

json_t *partners_of(json_t *table, const char *app, enum partner_tie kind)
{
	json_t *group = json_pack("{sb}", app, true);

	add_reachable(table, group, PARTNERS_CONNECTED);
	if (kind == PARTNERS_POSSIBLE)
		add_reachable(table, group, kind);
	return group;
}

json_t *partners_outside_nodes(json_t *table, const char *app)
{
	return json_object_get(json_object_get(table, app), "outside");
}

bool partners_any_is_migrating(struct netd *n, json_t *table, const char *app)
{
	const char *partner;
	json_t *value;

	json_object_foreach(json_object_get(json_object_get(table, app), "connected"), partner, value)
	{
		if (app_status(n, partner).migration_step)
			return true;
	}
	return false;
}
