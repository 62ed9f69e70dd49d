/* SPDX-License-Identifier: GPL-2.0 */
/* netctl streams: list local connections that a migration has split across nodes. */
#include <string.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/netctl.h"

static bool is_of(json_t *o, const char *app)
{
	return strcmp(field_text(o, "app"), app) == 0 || strcmp(field_text(o, "peer_app"), app) == 0;
}

/* Keep the error entries of nodes that did not answer, because the application may have connections there. */
static void keep_app(json_t *list, const char *app)
{
	for (size_t i = json_array_size(list); i-- > 0;) {
		json_t *o = json_array_get(list, i);

		if (!json_object_get(o, "error") && !is_of(o, app))
			json_array_remove(list, i);
	}
}

/* Remove the error entries from the list and return them, since they are not table rows. */
static json_t *take_node_errors(json_t *list)
{
	json_t *silent = json_array();

	for (size_t i = json_array_size(list); i-- > 0;) {
		json_t *o = json_array_get(list, i);

		if (!json_object_get(o, "error"))
			continue;
		json_array_insert(silent, 0, o);
		json_array_remove(list, i);
	}
	return silent;
}

static char *peer(json_t *o)
{
	const char *app = field_text(o, "peer_app"), *name = *app ? app : field_text(o, "peer_program");

	return *name ? must(strdup(name)) : nullptr;
}

static int show(struct netctl *c, json_t *list)
{
	static const struct table_column columns[] = {
		{"KIND", "kind", 0, nullptr},
		{"APP", "app", TABLE_BOLD, nullptr},
		{"NODE", "node", 0, nullptr},
		{"WITH", nullptr, 0, peer},
		{"ADDRESS", "peer_address", 0, nullptr},
		{"ON", "peer_node", 0, nullptr},
		{"SENT", "sent", TABLE_BYTES, nullptr},
		{"RECEIVED", "received", TABLE_BYTES, nullptr},
		{"RELAY", "way", 0, nullptr},
		{"STATE", "state", TABLE_STATE, nullptr},
		{"SINCE", "since", TABLE_AGE, nullptr},
	};
	json_t *silent = take_node_errors(list), *o;
	int r = EXIT_OK;
	size_t i;

	if (json_array_size(list) || !json_array_size(silent))
		netctl_show(c, list, columns, ARRAY_SIZE(columns),
			    "no local connections are split across nodes");
	json_array_foreach(silent, i, o)
		r = print_error(EXIT_FAILED, "check with `netctl nodes` that the node is up",
				"cannot list the connections on %s: %s", field_text(o, "node"),
				field_text(o, "error"));
	json_decref(silent);
	return r;
}

static int run_streams(struct netctl *c)
{
	json_t *list = nullptr, *o;
	int r = netctl_request(c, "streams", nullptr, nullptr, &list);
	size_t i;

	if (r != EXIT_OK)
		return r;
	if (c->arg[0])
		keep_app(list, c->arg[0]);
	if (!netctl_json(c, list))
		r = show(c, list);
	else
		json_array_foreach(list, i, o) if (json_object_get(o, "error")) r = EXIT_FAILED;
	json_decref(list);
	return r;
}

const struct netctl_command cmd_streams = {
	.name = "streams",
	.summary = "list local connections that a migration has split across nodes",
	.args = {{.value = "APP", .kind = VALUE_APP, .optional = true}},
	.run = run_streams,
};
