// SPDX-License-Identifier: GPL-2.0
/* List and print the applications that depend on a node through connections or as their home node. */
#include "userland/lib/util/json/json_fields.h"
#include "userland/tools/cli/hanging.h"

#include <stdio.h>
#include <string.h>

/* A drain migrates neither a peer that is an ordinary program nor the relay between two applications. */
static void add_streams(json_t *list, json_t *streams, const char *node)
{
	json_t *o;
	size_t i;

	json_array_foreach(streams, i, o)
	{
		const bool relays = !strcmp(field_text(o, "via"), node);

		if (relays || (!strcmp(field_text(o, "peer_node"), node) && !*field_text(o, "peer_app")))
			json_array_append_new(
				list, json_pack("{ss ss ss ss ss ss}", "app", field_text(o, "app"), "node",
						field_text(o, "node"), "kind", field_text(o, "kind"),
						"program", field_text(o, "peer_program"), "address",
						field_text(o, "peer_address"), "peer_app",
						field_text(o, "peer_app")));
	}
}

/* In the mode auto, an application needs its home node only for the servers that it uses there. */
static bool uses_only(json_t *app, const char *node)
{
	return strcmp(field_text(app, "home"), node) == 0 && strcmp(field_text(app, "streams"), "auto");
}

/* The query for connections waits for every node, so a default cluster makes it only if something is away. */
static bool may_have_streams(json_t *apps)
{
	json_t *o;
	size_t i;

	json_array_foreach(apps, i, o)
	{
		const char *home = field_text(o, "home");

		if (*home && (strcmp(home, field_text(o, "node")) || uses_only(o, home)))
			return true;
	}
	return false;
}

static void add_homes(json_t *list, json_t *apps, const char *node)
{
	json_t *o;
	size_t i;

	json_array_foreach(apps, i, o) if (uses_only(o, node) && strcmp(field_text(o, "node"), node))
		json_array_append_new(list, json_pack("{ss ss ss}", "app", field_text(o, "app"), "node",
						      field_text(o, "node"), "kind", "home"));
}

int dependents_find(struct netctl *c, const char *node, json_t **list)
{
	json_t *apps = nullptr, *streams = nullptr;
	int r = netctl_request(c, "apps", nullptr, nullptr, &apps);

	if (may_have_streams(apps))
		r = netctl_request(c, "streams", nullptr, nullptr, &streams);
	if (r == EXIT_OK) {
		*list = json_array();
		add_streams(*list, streams, node);
		add_homes(*list, apps, node);
	}
	json_decref(apps);
	json_decref(streams);
	return r;
}

void dependents_print(json_t *list, const char *node)
{
	json_t *o;
	size_t i;

	json_array_foreach(list, i, o)
	{
		fprintf(stderr, "  %s on %s ", field_text(o, "app"), field_text(o, "node"));
		if (strcmp(field_text(o, "kind"), "home") == 0)
			fprintf(stderr, "uses the localhost of %s; its connections there will be refused\n",
				node);
		else if (*field_text(o, "peer_app"))
			fprintf(stderr, "is connected to %s through %s (%s)\n", field_text(o, "peer_app"),
				node, field_text(o, "address"));
		else
			fprintf(stderr, "is connected to %s on %s (%s)\n",
				*field_text(o, "program") ? field_text(o, "program") : "a program", node,
				field_text(o, "address"));
	}
}
