// SPDX-License-Identifier: GPL-2.0
/* netctl ps: list the processes of all applications on all nodes. */
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/netctl.h"

/* Format CPU time as hours, minutes and seconds, like ps(1). */
static char *cpu_text(json_t *o)
{
	long long s = field_int(o, "cpu_ms") / 1000;

	return must_format("%lld:%02lld:%02lld", s / 3600, s / 60 % 60, s % 60);
}

/* Print an error for each node that did not answer, and remove its entry from the list. */
static int report_node_errors(json_t *list)
{
	int r = EXIT_OK;

	for (size_t i = json_array_size(list); i-- > 0;) {
		json_t *o = json_array_get(list, i);

		if (!json_object_get(o, "error"))
			continue;
		r = print_error(EXIT_FAILED, "check with `netctl nodes` that the node is up",
				"cannot list all processes on %s: %s", field_text(o, "node"),
				field_text(o, "error"));
		json_array_remove(list, i);
	}
	return r;
}

static void keep_app(json_t *list, const char *app)
{
	for (size_t i = json_array_size(list); i-- > 0;) {
		json_t *o = json_array_get(list, i);

		if (!json_object_get(o, "error") && strcmp(field_text(o, "app"), app))
			json_array_remove(list, i);
	}
}

/* Fail if there is no application with this name. */
static int find_app(struct netctl *c, const char *name)
{
	json_t *apps = nullptr;
	int r = netctl_request(c, "apps", nullptr, nullptr, &apps);

	keep_app(apps, name);
	if (r == EXIT_OK && !json_array_size(apps))
		r = netctl_no_such_app(c, name);
	json_decref(apps);
	return r;
}

static int run_ps(struct netctl *c)
{
	static const struct table_column columns[] = {
		{"APP", "app", TABLE_BOLD, nullptr},
		{"NODE", "node", 0, nullptr},
		{"PID", "pid", TABLE_RIGHT, nullptr},
		{"USER", "user", 0, nullptr},
		{"STATE", "state", TABLE_STATE, nullptr},
		{"CPU", nullptr, TABLE_RIGHT, cpu_text},
		{"MEMORY", "memory", TABLE_RIGHT | TABLE_BYTES, nullptr},
		{"SINCE", "since", TABLE_AGE, nullptr},
		{"COMMAND", "command", TABLE_CUT, nullptr},
	};
	json_t *list = nullptr, *o;
	int r = (c->arg[0] ? find_app(c, c->arg[0]) : EXIT_OK)
			?: netctl_request(c, "ps", nullptr, nullptr, &list);
	size_t i;

	if (r != EXIT_OK)
		return r;
	if (c->arg[0])
		keep_app(list, c->arg[0]);
	if (netctl_json(c, list)) {
		json_array_foreach(list, i, o) if (json_object_get(o, "error")) r = EXIT_FAILED;
	} else {
		r = report_node_errors(list);
		netctl_show(c, list, columns, ARRAY_SIZE(columns), "no processes");
	}
	json_decref(list);
	return r;
}

const struct netctl_command cmd_ps = {
	.name = "ps",
	.summary = "list the processes of applications on all nodes",
	.args = {{.value = "APP", .kind = VALUE_APP, .optional = true}},
	.run = run_ps,
};
