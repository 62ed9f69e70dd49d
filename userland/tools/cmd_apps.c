/* SPDX-License-Identifier: GPL-2.0 */
/* netctl apps, signal, freeze, thaw: what ssi-run started, wherever it is. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/print.h"
#include "userland/tools/netctl.h"

/* Of all applications the one with that name, if any. */
static void keep_app(json_t *apps, const char *name)
{
	size_t i = json_array_size(apps);

	while (i-- > 0) {
		json_t *app = json_object_get(json_array_get(apps, i), "app");

		if (strcmp(json_string_value(app) ?: "", name) != 0)
			json_array_remove(apps, i);
	}
}

/* Until it is restarted it misses what an upgrade has mended. */
static char *outdated_text(json_t *app)
{
	size_t n = json_array_size(json_object_get(app, "outdated"));
	char *text = NULL;

	return n && asprintf(&text, "%zu file%s", n, n == 1 ? "" : "s") > 0 ? text : NULL;
}

static void keep_outdated(json_t *apps)
{
	for (size_t i = json_array_size(apps); i-- > 0;)
		if (!json_array_size(json_object_get(json_array_get(apps, i), "outdated")))
			json_array_remove(apps, i);
}

/* The first that nobody told anything about, for its node did not answer; NULL: none. */
static json_t *untold(json_t *apps)
{
	json_t *app;
	size_t i;

	json_array_foreach(apps, i, app) if (!json_object_get(app, "outdated")) return app;
	return NULL;
}

/* Of most it is where they were started. */
static char *home_text(json_t *app)
{
	const char *home = json_string_value(json_object_get(app, "home"));

	return home && strcmp(home, json_string_value(json_object_get(app, "origin")) ?: "") ? strdup(home)
											     : NULL;
}

static int run_apps(struct netctl *c)
{
	static const struct table_column columns[] = {
		{"APP", "app", TABLE_BOLD, NULL},
		{"NODE", "node", 0, NULL},
		{"STATE", "state", TABLE_STATE, NULL},
		{"HEALTH", "health", TABLE_STATE | TABLE_HIDE, NULL},
		{"SINCE", "since", TABLE_AGE, NULL},
		{"PORTS", "ports", 0, NULL},
		{"WEIGHT", "weight", TABLE_RIGHT | TABLE_HIDE, NULL},
		{"PID", "pid", TABLE_RIGHT, NULL},
		{"OUTDATED", "outdated", TABLE_HIDE, outdated_text},
		{"USER", "user", 0, NULL},
		{"STARTED ON", "origin", 0, NULL},
		{"HOME", "home", TABLE_HIDE, home_text},
		{"FLAGS", "flags", TABLE_HIDE, NULL},
		{"COMMAND", "cmd", TABLE_CUT, NULL},
	};
	bool outdated = netctl_option(c, "outdated");
	json_t *result = NULL, *app;
	bool unknown;
	int r = netctl_request(c, "apps", outdated ? json_pack("{sb}", "outdated", 1) : NULL, NULL, &result);

	if (r != EXIT_OK)
		return r;
	if (c->arg[0])
		keep_app(result, c->arg[0]);
	unknown = c->arg[0] && !json_array_size(result);
	app = outdated ? untold(result) : NULL;
	if (outdated && !app)
		keep_outdated(result);
	if (unknown)
		r = print_error(EXIT_FAILED, "`netctl apps` lists them", "no application %s", c->arg[0]);
	else if (app)
		r = print_error(EXIT_FAILED,
				"`netctl nodes` tells whether it is up; an older release cannot tell",
				"%s did not say what %s runs from",
				json_string_value(json_object_get(app, "node")),
				json_string_value(json_object_get(app, "app")));
	else
		netctl_show(c, result, columns, N_COLUMNS(columns),
			    outdated ? "all run from what is installed"
				     : "no applications; start one with `ssi-run CMD`");
	json_decref(result);
	return r;
}

const struct netctl_command cmd_apps = {
	.name = "apps",
	.summary = "the applications that ssi-run started",
	.args = {{.value = "APP", .kind = VALUE_APP, .optional = true}},
	.options = {{"outdated", NULL, VALUE_NONE, NULL,
		     "only those that run from files which an upgrade has replaced"}},
	.run = run_apps,
};

static int run_signal(struct netctl *c)
{
	json_t *args = json_pack("{s:s, s:i}", "app", c->arg[0], "sig", netctl_signal_number(c->arg[1]));
	json_t *result = NULL;
	int r = netctl_request(c, "signal", args, NULL, &result);

	if (r == EXIT_OK && !netctl_json(c, result))
		printf("sent SIG%s to %s\n", sigabbrev_np(netctl_signal_number(c->arg[1])) ?: c->arg[1],
		       c->arg[0]);
	json_decref(result);
	return r;
}

const struct netctl_command cmd_signal = {
	.name = "signal",
	.summary = "send a signal to an application, wherever it is",
	.args = {{.value = "APP", .kind = VALUE_APP}, {.value = "SIG", .kind = VALUE_SIGNAL}},
	.run = run_signal,
};

static int run_freeze(struct netctl *c)
{
	return netctl_change(c, "freeze", json_pack("{s:s}", "app", c->arg[0]), "frozen on", "node");
}

const struct netctl_command cmd_freeze = {
	.name = "freeze",
	.summary = "all processes of an application stand still; its connections stay",
	.args = {{.value = "APP", .kind = VALUE_APP}},
	.run = run_freeze,
};

static int run_thaw(struct netctl *c)
{
	return netctl_change(c, "thaw", json_pack("{s:s}", "app", c->arg[0]), "runs on, on", "node");
}

const struct netctl_command cmd_thaw = {
	.name = "thaw",
	.summary = "a frozen application goes on",
	.args = {{.value = "APP", .kind = VALUE_APP}},
	.run = run_thaw,
};
