/* SPDX-License-Identifier: GPL-2.0 */
/*
 * netctl apps, signal, freeze and thaw: list and control the applications that ssi-run started on any node.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/commands/shadow_text.h"
#include "userland/tools/netctl.h"

/* Remove all applications from the list except the one with this name. */
static void keep_app(json_t *apps, const char *name)
{
	size_t i = json_array_size(apps);

	while (i-- > 0) {
		json_t *app = json_object_get(json_array_get(apps, i), "app");

		if (strcmp(json_string_value(app) ?: "", name) != 0)
			json_array_remove(apps, i);
	}
}

/*
 * Format the number of files that an upgrade has replaced. The application lacks their fixes until it is
 * restarted.
 */
static char *outdated_text(json_t *app)
{
	size_t n = json_array_size(json_object_get(app, "outdated"));

	return n ? must_format("%zu file%s", n, n == 1 ? "" : "s") : nullptr;
}

static void keep_outdated(json_t *apps)
{
	for (size_t i = json_array_size(apps); i-- > 0;)
		if (!json_array_size(json_object_get(json_array_get(apps, i), "outdated")))
			json_array_remove(apps, i);
}

/* Return the first application whose node did not report its outdated files, or NULL. */
static json_t *first_unreported(json_t *apps)
{
	json_t *app;
	size_t i;

	json_array_foreach(apps, i, app) if (!json_object_get(app, "outdated")) return app;
	return nullptr;
}

/* Scripts expect one JSON object per name, so -j lists the starts that wait only on request. */
static json_t *apps_args(struct netctl *c)
{
	if (netctl_option(c, "outdated"))
		return json_pack("{sb}", "outdated", 1);
	return json_pack("{sb sb}", "standbys", !c->json || netctl_option(c, "waiting"), "suspended",
			 netctl_option(c, "suspended") != nullptr);
}

/* The active instance precedes those that wait. */
static bool is_active(json_t *app)
{
	return strcmp(field_text(app, "state"), "waiting");
}

static const char *why_no_apps(struct netctl *c)
{
	json_auto_t *answer = nullptr;

	netctl_call(c, "apps", json_pack("{sb}", "suspended", true), nullptr, &answer);
	return json_array_size(json_object_get(answer, "result"))
		       ? "no running applications; `netctl apps --suspended` lists those of dead nodes"
		       : "no applications; start one with `ssi-run CMD`";
}

static int run_apps(struct netctl *c)
{
	static const struct table_column columns[] = {
		{"APP", "app", TABLE_BOLD, nullptr},
		{"NODE", "node", 0, nullptr},
		{"STATE", "state", TABLE_STATE, nullptr},
		{"HEALTH", "health", TABLE_STATE | TABLE_HIDE, nullptr},
		{"SINCE", "since", TABLE_AGE, nullptr},
		SHADOW_COLUMN,
		{"PORTS", "ports", 0, nullptr},
		{"WEIGHT", "weight", TABLE_RIGHT | TABLE_HIDE, nullptr},
		{"PID", "pid", TABLE_RIGHT, nullptr},
		{"OUTDATED", "outdated", TABLE_HIDE, outdated_text},
		{"USER", "user", 0, nullptr},
		{"STARTED ON", "origin", 0, nullptr},
		{"LOCALHOST", "localhost", TABLE_HIDE, nullptr},
		{"LOCAL TCP", "local_tcp", TABLE_HIDE, nullptr},
		{"FLAGS", "flags", TABLE_HIDE, nullptr},
		{"HEALTH FAILURE", "health_reason", TABLE_HIDE, nullptr},
		{"COMMAND", "cmd", TABLE_CUT, nullptr},
	};
	bool outdated = netctl_option(c, "outdated");
	json_t *result = nullptr, *app;
	bool unknown;
	int r = netctl_request(c, "apps", apps_args(c), nullptr, &result);

	if (r != EXIT_OK)
		return r;
	if (c->arg[0])
		keep_app(result, c->arg[0]);
	unknown = c->arg[0] && !json_array_size(result);
	app = outdated ? first_unreported(result) : nullptr;
	if (outdated && !app)
		keep_outdated(result);
	if (unknown)
		r = netctl_no_such_app(c, c->arg[0]);
	else if (c->arg[0] && !outdated && !c->json && !is_active(json_array_get(result, 0)))
		r = print_error(EXIT_FAILED, "see `netctl status`", "%s is not running; it is waiting on %s",
				c->arg[0], field_string(json_array_get(result, 0), "node"));
	else if (app)
		r = print_error(EXIT_FAILED, "check with `netctl nodes` that the node is up",
				"node %s did not report which files %s uses", field_string(app, "node"),
				field_string(app, "app"));
	else
		netctl_show(c, result, columns, ARRAY_SIZE(columns),
			    outdated				 ? "no application uses outdated files"
			    : c->json || json_array_size(result) ? ""
								 : why_no_apps(c));
	json_decref(result);
	return r;
}

const struct netctl_command cmd_apps = {
	.name = "apps",
	.summary = "list the applications started by ssi-run",
	.args = {{.value = "APP", .kind = VALUE_APP, .optional = true}},
	.options = {{"outdated", nullptr, VALUE_NONE, nullptr,
		     "list only applications that use files replaced by an upgrade"},
		    {"waiting", nullptr, VALUE_NONE, nullptr, "include the starts that wait also with -j"},
		    {"suspended", nullptr, VALUE_NONE, nullptr,
		     "include the suspended applications of dead nodes"}},
	.run = run_apps,
};

static int run_signal(struct netctl *c)
{
	json_t *args = json_pack("{s:s, s:i}", "app", c->arg[0], "sig", netctl_signal_number(c->arg[1]));
	json_t *result = nullptr;
	int r = netctl_request(c, "signal", args, nullptr, &result);
	json_t *o = json_array_get(result, 0);
	const char *name = sigabbrev_np((int)field_int(o, "signal") ?: netctl_signal_number(c->arg[1]))
				   ?: c->arg[1];

	if (r == EXIT_OK && !netctl_json(c, result)) {
		if (json_object_get(o, "cancelled"))
			printf("cancelled the job %s, which had not started\n", c->arg[0]);
		else if (field_equals(o, "state", "suspended"))
			printf("%s is suspended, and gets SIG%s before it continues\n", c->arg[0], name);
		else
			printf("sent SIG%s to %s\n", name, c->arg[0]);
	}
	json_decref(result);
	return r;
}

const struct netctl_command cmd_signal = {
	.name = "signal",
	.summary = "send a signal to an application on any node",
	.args = {{.value = "APP", .kind = VALUE_APP}, {.value = "SIG", .kind = VALUE_SIGNAL}},
	.run = run_signal,
};

static int run_freeze(struct netctl *c)
{
	return netctl_change(c, "freeze", json_pack("{s:s}", "app", c->arg[0]), "frozen on", "node");
}

const struct netctl_command cmd_freeze = {
	.name = "freeze",
	.summary = "freeze all processes of an application and keep its connections open",
	.args = {{.value = "APP", .kind = VALUE_APP}},
	.run = run_freeze,
};

static int run_thaw(struct netctl *c)
{
	return netctl_change(c, "thaw", json_pack("{s:s}", "app", c->arg[0]), "thawed on", "node");
}

const struct netctl_command cmd_thaw = {
	.name = "thaw",
	.summary = "resume a frozen application",
	.args = {{.value = "APP", .kind = VALUE_APP}},
	.run = run_thaw,
};
