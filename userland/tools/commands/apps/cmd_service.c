// SPDX-License-Identifier: GPL-2.0
/* netctl services and service: applications that the cluster keeps running. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/proto/netdclient.h"
#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/proto/options/unit.h"
#include "userland/lib/proto/shadow_wait.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/commands/shadow_text.h"
#include "userland/tools/netctl.h"
#include "userland/tools/service/service_file.h"
#include "userland/tools/service/service_request.h"
#include "userland/tools/service/service_set.h"
#include "userland/tools/service/service_survey.h"
#include "userland/tools/service/service_conversion.h"
#include "userland/tools/service/service_text.h"
#include "userland/tools/service/service_written.h"
#include "userland/tools/service/volume_notes.h"
#include "userland/tools/commands/observe/cmd_history.h"

#define NAME_ARG       {.value = "NAME", .kind = VALUE_SERVICE}
#define NO_WAIT_OPTION {"no-wait", nullptr, VALUE_NONE, nullptr, "return once the change is stored"}

/* ---- listing ---- */

static char *running_text(json_t *row)
{
	return must_format("%d/%d", (int)field_int(row, "running"), (int)field_int(row, "wanted"));
}

static int run_services(struct netctl *c)
{
	static const struct table_column columns[] = {
		{"SERVICE", "service", TABLE_BOLD, nullptr},
		{"STATE", "state", TABLE_STATE, nullptr},
		{"RUNNING", "running", TABLE_RIGHT, running_text},
		{"NODES", "nodes", 0, nullptr},
		{"RESTARTS", "restarts", TABLE_RIGHT, nullptr},
		SHADOW_COLUMN,
		{"REASON", "reason", TABLE_HIDE | TABLE_CUT, nullptr},
	};
	json_t *rows = nullptr;
	int r = netctl_request(c, "services", nullptr, nullptr, &rows);

	if (r == EXIT_OK)
		netctl_show(c, rows, columns, ARRAY_SIZE(columns),
			    "no services; add one with `netctl service add NAME -- CMD`");
	json_decref(rows);
	return r;
}

const struct netctl_command cmd_services = {
	.name = "services",
	.summary = "list the services, and why one is not running",
	.run = run_services,
};

static void print_last_exit(json_t *instance)
{
	json_t *last = json_object_get(instance, "last_exit");
	char age[32] = "";

	if (field_true(instance, "suspended")) {
		printf("\n%s is suspended on a dead node, and may still continue; see `netctl status`\n",
		       field_text(instance, "app"));
		return;
	}
	if (!last)
		return;
	if (field_string(last, "time"))
		print_age(field_text(last, "time"), age, sizeof(age));
	printf("\nLast exit%s%s%s: %s %s\n", *age ? ", " : "", age, *age ? " ago" : "",
	       field_text(instance, "app"), field_text(last, "text"));
	service_print_indented(field_text(last, "output"));
}

static void print_service(json_t *row)
{
	static const struct table_column columns[] = {
		{"APP", "app", TABLE_BOLD, nullptr},
		{"NODE", "node", 0, nullptr},
		{"STATE", "state", TABLE_STATE, nullptr},
		{"SINCE", "since", TABLE_AGE, nullptr},
		{"RESTARTS", "restarts", TABLE_RIGHT, nullptr},
		SHADOW_COLUMN,
		{"OUTDATED", "outdated", TABLE_HIDE, nullptr},
		{"REASON", "reason", TABLE_HIDE | TABLE_CUT, nullptr},
	};
	json_t *instances = json_object_get(row, "instances");
	json_t *definition = json_object_get(row, "definition"), *lines, *value;
	_free_ char *undeclared = table_text(json_object_get(row, "undeclared"), 0);
	const char *key;

	if (json_object_get(row, "current_unit"))
		json_object_set(definition, "unit", json_object_get(row, "current_unit"));
	lines = service_lines(definition);
	printf("%s: %s\n", field_text(row, "service"), field_text(row, "state"));
	service_print_lines(lines);
	json_decref(lines);
	json_object_foreach(json_object_get(row, "resolved"), key, value)
		printf("  resolved: %s %s\n", key, json_string_value(value) ?: "");
	if (json_array_size(json_object_get(row, "undeclared")))
		printf("warning: it has undeclared files in %s; see `netctl status`\n", undeclared);
	service_print_differences("warning: ", json_object_get(row, "unit_differences"));
	if (json_array_size(instances)) {
		printf("\n");
		table_print(stdout, instances, columns, ARRAY_SIZE(columns));
	}
	for (size_t i = 0; i < json_array_size(instances); i++) {
		shadow_print_details(json_array_get(instances, i));
		print_last_exit(json_array_get(instances, i));
	}
	if (json_array_size(json_object_get(row, "events")))
		printf("\n");
	history_print(json_object_get(row, "events"));
}

static int run_show(struct netctl *c)
{
	json_t *args = json_pack("{ss si sb sb}", "name", c->arg[0], "events", 8, "given", 1, "secrets",
				 !!netctl_option(c, "secrets"));
	json_t *result = nullptr;
	int r = netctl_request(c, "services", args, nullptr, &result);

	netctl_warn_if_stale(c);
	service_survey(json_array_get(result, 0));
	if (r == EXIT_OK && !netctl_json(c, result))
		print_service(json_array_get(result, 0));
	json_decref(result);
	return r;
}

const struct netctl_command cmd_service_show = {
	.name = "service show",
	.summary = "show a service's definition, its instances and their last exits",
	.args = {NAME_ARG},
	.options = {{"secrets", nullptr, VALUE_NONE, nullptr,
		     "include the values of the environment (root only)"}},
	.run = run_show,
};

/* ---- changes ---- */

static void print_result(json_t *row)
{
	_free_ char *nodes = table_text(json_object_get(row, "nodes"), 0);
	_free_ char *dependents = table_text(json_object_get(row, "dependents"), 0);
	bool runs = field_equals(row, "state", "running");

	printf("%s%s is %s%s%s\n",
	       field_true(row, "changed") ? "" : "unchanged: ", field_text(row, "service"),
	       field_text(row, "state"), runs ? " on " : "", runs ? nodes : "");
	if (json_object_get(row, "dependents"))
		printf("these services do not run until it is started again: %s\n", dependents);
}

/* Steals `args`. `difference` is NULL, or the lines to add to the result. */
static int change(struct netctl *c, const char *cmd, json_t *args, json_t *difference)
{
	json_t *result = nullptr;
	int r;

	netctl_slow(c, "netctl: waiting for service %s ...", c->arg[0]);
	netctl_notice_on_interrupt(c, "netctl: the change remains in effect; see `netctl services`");
	r = netctl_request(c, cmd, json_incref(args), nullptr, &result);
	if (!c->take_args && !json_object_get(args, "patience_ms"))
		r = service_conversion_finish(c, args, r);
	if (r == EXIT_OK && field_true(args, "has_changed"))
		json_object_set(json_array_get(result, 0), "changed", json_true());
	service_copy_forecast(json_array_get(result, 0), args);
	json_decref(args);
	if (r == EXIT_OK)
		service_warn_of_kills(json_array_get(result, 0));
	if (r == EXIT_OK && difference)
		json_object_set(json_array_get(result, 0), "difference", difference);
	if (r == EXIT_OK && !netctl_json(c, result))
		print_result(json_array_get(result, 0));
	json_decref(result);
	return r;
}

/* The request of `service VERB` is service-VERB. A command file may delete a service that is gone. */
static int run_change(struct netctl *c)
{
	char cmd[32];

	snprintf(cmd, sizeof(cmd), "service-%s", strchr(c->command->name, ' ') + 1);
	return change(c, cmd,
		      json_pack("{ss sb sb sb sb}", "name", c->arg[0], "no_wait",
				!!netctl_option(c, "no-wait"), "missing_ok", !!c->take, "pull",
				!!netctl_option(c, "pull"), "abandons_files", !!netctl_option(c, "accept")),
		      nullptr);
}

const struct netctl_command cmd_service_start = {
	.name = "service start",
	.summary = "start a stopped service, or retry a failing one now",
	.args = {NAME_ARG},
	.options = {NO_WAIT_OPTION,
		    {"accept", "KIND", VALUE_CHOICE, "undeclared-files",
		     "start on any node, without the undeclared files"}},
	.run = run_change,
};

const struct netctl_command cmd_service_stop = {
	.name = "service stop",
	.summary = "stop a service until the next start",
	.args = {NAME_ARG},
	.options = {NO_WAIT_OPTION},
	.run = run_change,
};

/* Sets *rows to the service with its secrets, or to an empty array. */
static int read_stored(const struct netctl *c, json_t **rows)
{
	struct netctl reader = *c;

	reader.take_args = nullptr;
	return netctl_check(&reader, "catch-up", nullptr)
		       ?: netctl_request(&reader, "services",
					 json_pack("{ss sb sb sb}", "name", c->arg[0], "given", 1, "secrets",
						   1, "missing_ok", 1),
					 nullptr, rows);
}

/* A script may rebuild an image and expect the restart to deploy it. */
static void note_kept_image(struct netctl *c, json_t *definition)
{
	if (!c->json && !netctl_option(c, "pull") && option_value(definition, "image") &&
	    strcmp(option_value(definition, "pull") ?: "", "always"))
		fprintf(stderr,
			"note: %s keeps its image; to take the one that its tag names now, add --pull\n",
			c->arg[0]);
}

static int run_restart(struct netctl *c)
{
	json_auto_t *rows = nullptr;
	int r = read_stored(c, &rows);
	json_t *definition = json_object_get(json_array_get(rows, 0), "definition");

	r = r ?: run_change(c);
	if (r == EXIT_OK)
		note_kept_image(c, definition);
	return r;
}

const struct netctl_command cmd_service_restart = {
	.name = "service restart",
	.summary = "restart a service, one instance at a time",
	.args = {NAME_ARG},
	.options = {NO_WAIT_OPTION,
		    {"pull", nullptr, VALUE_NONE, nullptr, "use the image that the service's tag names now"}},
	.run = run_restart,
};

static void note_guarded_unit(json_t *definition)
{
	const char *unit = field_string(json_object_get(definition, "unit"), "name");

	if (unit && field_string(definition, "volume"))
		fprintf(stderr,
			"note: %1$s will not start, because its current data is on volume %2$s; to run the "
			"unit "
			"again, use a node that has a copy:\n" UNIT_GUARD_STEPS("  "),
			unit, field_text(definition, "volume"));
}

static int run_del(struct netctl *c)
{
	json_auto_t *rows = nullptr;
	int r = c->take_args ? EXIT_OK : read_stored(c, &rows);

	r = r ?: run_change(c);
	if (r == EXIT_OK && !c->take && !netctl_option(c, "no-wait"))
		service_conversion_give_back(c, json_array_get(rows, 0));
	if (r == EXIT_OK)
		note_guarded_unit(json_object_get(json_array_get(rows, 0), "definition"));
	return r;
}

const struct netctl_command cmd_service_del = {
	.name = "service del",
	.summary = "stop a service and delete its definition",
	.args = {NAME_ARG},
	.options = {NO_WAIT_OPTION},
	.run = run_del,
};

static void announce_new_mirror(json_t *request)
{
	json_auto_t *args = json_pack("{sO* sO*}", "volume",
				      json_object_get(json_object_get(request, "definition"), "volume"),
				      "rules", json_object_get(request, "rules"));
	json_auto_t *answer = nullptr;
	const char *notice;

	if (!field_string(args, "volume"))
		return;
	netdclient_call("volume-notice", args, nullptr, nullptr, &answer);
	notice = field_string(json_array_get(json_object_get(answer, "result"), 0), "notice");
	if (notice)
		fprintf(stderr, "note: --nodes excludes a copy of volume %s, which will be replaced; %s\n",
			field_text(args, "volume"), notice);
}

/* Lets netd check the change, and adds the forecast to `args`. */
static int check_change(struct netctl *c, const char *cmd, json_t *args)
{
	json_auto_t *result = nullptr;
	const int r = netctl_query(c, cmd, json_incref(args), &result);

	json_object_update(args, json_array_get(result, 0));
	return r;
}

static void print_difference(json_t *difference, json_t *args)
{
	service_print_lines(difference);
	if (json_array_size(difference))
		service_print_restart(args);
}

static json_t *difference_from(json_t *old, json_t *args)
{
	json_auto_t *wanted = json_copy(json_object_get(args, "definition"));
	json_t *lines;

	json_object_set(wanted, "instances", json_object_get(args, "instances"));
	lines = old ? service_difference(old, wanted) : json_array();
	if (field_true(args, "ends_override"))
		json_array_append_new(lines,
				      json_string("~ replaces a value of `netctl rules` or `netctl weight`"));
	return lines;
}

static void note_new_shadow(struct netctl *c, json_t *args, json_t *old)
{
	if (!c->json && !c->take_args && !option_value(old, "shadow") &&
	    option_value(json_object_get(args, "definition"), "shadow"))
		fprintf(stderr, SHADOW_NOTE "\n", c->arg[0]);
}

static int64_t duration_ms(const json_t *definition, const char *name)
{
	const char *text = option_value(definition, name);
	json_auto_t *ms = text ? option_parse_value(option_find(name), text) : nullptr;

	return json_integer_value(ms);
}

/* The service runs in any case, so a command file continues. */
static void await_shadow(struct netctl *c, const json_t *definition, const json_t *old)
{
	const struct shadow_options wanted = {duration_ms(definition, "shadow"),
					      duration_ms(definition, "shadow-max-age"),
					      !option_value(definition, "shadow-max-age") &&
						      json_array_size(json_object_get(definition, "data"))};

	if (option_value(definition, "shadow") && !shadow_wait_for_first_check(c->arg[0], &wanted) &&
	    (c->command == &cmd_service_add || !option_value(old, "shadow")))
		netctl_fail_at_exit();
}

/* The difference is printed first, because the restart may take long or fail. */
static int add(struct netctl *c, json_t *args, json_t *row)
{
	json_t *old = json_object_get(row, "definition");
	json_auto_t *difference = difference_from(old, args);
	int r;

	if (!c->json && !c->take) {
		print_difference(difference, args);
		fflush(stdout);
		announce_new_mirror(args);
	}
	note_new_shadow(c, args, old);
	if (service_conversion_try(c, args, old))
		json_object_set(args, "has_changed", json_true());
	if (c->take) /* for `netctl -f` */
		json_object_update_new(args, service_file_request(row, difference));
	r = change(c, "service-add", json_incref(args), difference);
	if (r == EXIT_OK && !c->take_args && !field_true(args, "no_wait")) {
		volume_warn_of_outside(field_string(json_object_get(args, "definition"), "volume"));
		await_shadow(c, json_object_get(args, "definition"), old);
	}
	if (r == EXIT_OK && c->take && !c->take_args)
		json_object_set(json_array_get(*c->take, 0), "request", args);
	return r;
}

static int refuse_dry_run(json_t *args, bool exists)
{
	json_auto_t *options = options_by_name(json_object_get(args, "definition"));

	if (!json_object_get(options, "dry-run"))
		return EXIT_OK;
	return print_error(EXIT_USAGE,
			   exists ? "preview a change with `netctl service set NAME OPTION... --dry-run`"
				  : "put the command into a file, and run `netctl apply FILE --dry-run`",
			   "service add: unknown option --dry-run");
}

static bool has_plain_data(json_t *args)
{
	json_t *definition = json_object_get(args, "definition");

	return json_array_size(json_object_get(definition, "data")) && !json_object_get(definition, "unit");
}

static int run_add(struct netctl *c)
{
	json_t *args = json_object(), *rows = nullptr, *old;
	int r = service_request_parse(c, args);

	if (r == EXIT_OK && c->help) {
		netctl_help_command(c->command);
	} else if (r == EXIT_OK && (r = read_stored(c, &rows)) == EXIT_OK) {
		old = json_object_get(json_array_get(rows, 0), "definition");
		r = refuse_dry_run(args, old) ?: service_request_complete(c, args, json_array_get(rows, 0));
		/* A refused definition prints no difference, and one with a wrong directory is not stored. */
		if (r == EXIT_OK && !c->take_args && (old ? !c->take : has_plain_data(args)))
			r = check_change(c, "service-add-check", args);
		r = r ?: add(c, args, json_array_get(rows, 0));
	}
	json_decref(rows);
	json_decref(args);
	return r;
}

const struct netctl_command cmd_service_add = {
	.name = "service add",
	.summary = "define a service, or replace its whole definition",
	.args = {NAME_ARG, {.value = "WORD", .kind = VALUE_ANY, .optional = true, .many = true}},
	.options = {{"unit", "UNIT", VALUE_TEXT, nullptr, "take the definition from a systemd service"},
		    {"no-sandbox", nullptr, VALUE_NONE, nullptr,
		     "with --unit: leave out the unit's mounts, system call filters and capability limits"},
		    {"omit", "SETTINGS", VALUE_TEXT, nullptr,
		     "with --unit: leave out these protections, such as PrivateNetwork,SocketBindDeny"},
		    {"no-data", nullptr, VALUE_NONE, nullptr,
		     "the files outside --data and --volume are disposable"},
		    {"instances", "N", VALUE_NUMBER, nullptr, "with --share: run on N nodes (default: 1)"},
		    {"node", "NODE", VALUE_NODE, nullptr,
		     "the node of the first start, or with the --data directories"},
		    {"env", "NAME=VALUE", VALUE_ANY, nullptr,
		     "set a variable; NAME alone passes on your own"},
		    {"env-file", "FILE", VALUE_FILE, nullptr, "read variables from FILE now"},
		    {"keep-env", "NAME", VALUE_TEXT, nullptr,
		     "keep a variable's stored value, or take your own if none is stored"},
		    {"after", "SERVICE", VALUE_TEXT, nullptr,
		     "start when SERVICE is ready, and stop before it; can be repeated, or be a list"},
		    {"min-healthy", "TIME", VALUE_TEXT, nullptr,
		     "how long an instance must be healthy before the next restarts (default: 10s)"},
		    {"drain-timeout", "TIME", VALUE_TEXT, nullptr,
		     "with --share: how long a rollout or drain waits for a backend's clients"},
		    {"resolved", "KEY=VALUE", VALUE_TEXT, nullptr, nullptr},
		    {"stopped", nullptr, VALUE_NONE, nullptr, "do not run the service until `service start`"},
		    NO_WAIT_OPTION},
	.run = run_add,
	.options_end = 1,
};

static int show_dry_run(struct netctl *c, json_t *args, json_t *old)
{
	json_t *difference = difference_from(old, args);
	json_auto_t *result = json_pack("[{ss sb so}]", "service", c->arg[0], "changed",
					json_array_size(difference) > 0, "difference", difference);

	service_copy_forecast(json_array_get(result, 0), args);
	if (!netctl_json(c, result)) {
		printf("%s: %s\n", json_array_size(difference) ? "would change" : "unchanged", c->arg[0]);
		print_difference(difference, args);
		note_new_shadow(c, args, old);
	}
	return EXIT_OK;
}

static int set(struct netctl *c, json_t *row)
{
	json_t *old = json_object_get(row, "definition");
	json_auto_t *args = json_object();
	int r;

	if (!old)
		return print_error(EXIT_FAILED, "define it with `netctl service add`", "%s: no such service",
				   c->arg[0]);
	r = service_set_parse(c, args, row) ?: service_request_complete(c, args, row) ?: check_change(c, "service-add-check", args);
	if (r == EXIT_OK && !c->json && field_true(json_object_get(args, "given"), "node"))
		fprintf(stderr,
			"note: --node names the node of the first start; to migrate the service, run `netctl "
			"migrate %s NODE`\n",
			c->arg[0]);
	/* The conversion of a unit may store several definitions in turn. */
	if (fields_match(old, json_object_get(args, "definition"), "unit") && !field_true(args, "is_assumed"))
		json_object_set(args, "base", old);
	return r ?: field_true(args, "dry_run") ? show_dry_run(c, args, old) : add(c, args, row);
}

static int run_set(struct netctl *c)
{
	json_auto_t *rows = nullptr;
	bool is_wrong = !c->n_rest;

	for (int i = 0; i < c->n_rest && strcmp(c->rest[i], "--"); i += service_read_option(c, i).n_words)
		netctl_common_option(c, c->rest[i]);
	if (c->help) {
		netctl_help_command(c->command);
		return EXIT_OK;
	}
	for (int i = 0; i < NETCTL_OPTIONS; i++)
		is_wrong |= c->option[i] != nullptr;
	if (is_wrong)
		return print_error(EXIT_USAGE, "see `netctl service set --help`",
				   "service set: the options to change must follow the name");
	return read_stored(c, &rows) ?: set(c, json_array_get(rows, 0));
}

const struct netctl_command cmd_service_set = {
	.name = "service set",
	.summary = "change a part of a service, with the options of `service add`",
	.args = {NAME_ARG, {.value = "WORD", .kind = VALUE_ANY, .optional = true, .many = true}},
	.options = {{"instances", "N", VALUE_NUMBER, nullptr, "with --share: run on N nodes"},
		    {"env", "NAME=VALUE", VALUE_ANY, nullptr, "set a variable, and keep the others"},
		    {"unset", "OPTION", VALUE_TEXT, nullptr, "remove an option, such as memory-max"},
		    {"unset-env", "NAME", VALUE_TEXT, nullptr, "remove a variable"},
		    {"dry-run", nullptr, VALUE_NONE, nullptr,
		     "only print the difference, and whether a restart follows"},
		    NO_WAIT_OPTION},
	.run = run_set,
	.options_end = 1,
};

/* netd chooses the definition, so the difference is known only afterwards. */
static int run_rollback(struct netctl *c)
{
	json_auto_t *before = nullptr, *result = nullptr, *after = nullptr, *difference = nullptr;
	json_auto_t *check = json_pack("{ss}", "name", c->arg[0]);
	struct netctl quiet = *c;
	int r;

	quiet.take = &result;
	r = read_stored(c, &before) ?: check_change(c, "service-rollback-check", check);
	if (r != EXIT_OK)
		return r;
	r = run_change(&quiet);
	if (r <= EXIT_FAILED)
		r = read_stored(c, &after) ?: r;
	if (!json_array_size(before) || !json_array_size(after))
		return r;
	difference = service_difference(json_object_get(json_array_get(before, 0), "definition"),
					json_object_get(json_array_get(after, 0), "definition"));
	json_object_set(json_array_get(result, 0), "difference", difference);
	service_copy_forecast(json_array_get(result, 0), check);
	if (!c->json)
		print_difference(difference, check);
	if (r == EXIT_OK && !netctl_json(c, result))
		print_result(json_array_get(result, 0));
	return r;
}

const struct netctl_command cmd_service_rollback = {
	.name = "service rollback",
	.summary = "return a service to its previous definition and image",
	.args = {NAME_ARG},
	.options = {NO_WAIT_OPTION},
	.run = run_rollback,
};

/* ---- reload ---- */

static constexpr int POLL_US = 100000;

/* Stops at the first failure, so that a bad configuration does not reach all instances. */
static int reload_instances(struct netctl *c, json_t *row)
{
	json_t *instance;
	size_t i;
	int r = EXIT_OK;

	if (!field_int(row, "running"))
		return print_error(EXIT_FAILED, "see `netctl services`", "service %s is not running",
				   c->arg[0]);
	json_array_foreach(json_object_get(row, "instances"), i, instance)
	{
		json_t *result = nullptr;

		if (r != EXIT_OK || !field_equals(instance, "state", "running"))
			continue;
		r = netctl_request(c, "service-reload", json_pack("{ss}", "app", field_text(instance, "app")),
				   nullptr, &result);
		if (r == EXIT_OK && !c->json)
			printf("reloaded %s on %s\n", field_text(instance, "app"),
			       field_text(instance, "node"));
		json_decref(result);
	}
	return r;
}

/* An instance that is starting may have read the old configuration. Its start timeout ends the wait. */
static int await_start(struct netctl *c, json_t **rows)
{
	for (;;) {
		int r = netctl_request(c, "services", json_pack("{ss}", "name", c->arg[0]), nullptr, rows);

		if (r != EXIT_OK || !field_equals(json_array_get(*rows, 0), "state", "starting"))
			return r;
		if (field_true(json_array_get(*rows, 0), "stale"))
			return print_error(EXIT_NO_QUORUM, "see `netctl status`, or reload from another node",
					   "service %s is starting, and this node has no quorum", c->arg[0]);
		json_decref(*rows);
		*rows = nullptr;
		usleep(POLL_US);
	}
}

static int run_reload(struct netctl *c)
{
	json_t *rows = nullptr;
	int r = netctl_check(c, "catch-up", nullptr) ?: await_start(c, &rows);

	r = r ?: reload_instances(c, json_array_get(rows, 0));
	if (r == EXIT_OK)
		netctl_json(c, rows);
	json_decref(rows);
	return r;
}

const struct netctl_command cmd_service_reload = {
	.name = "service reload",
	.summary = "make a service's instances reload their configuration",
	.args = {NAME_ARG},
	.run = run_reload,
};
