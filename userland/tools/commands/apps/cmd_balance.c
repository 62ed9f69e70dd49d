// SPDX-License-Identifier: GPL-2.0
/* netctl load, balance and rules: the load of nodes and applications, and their placement. */
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/netctl.h"

/* ---- load ---- */

static char *probes(json_t *o)
{
	const char *name;
	char *text = nullptr;
	json_t *value;
	size_t size;
	FILE *f = json_object_size(json_object_get(o, "probes")) ? must(open_memstream(&text, &size))
								 : nullptr;

	if (!f)
		return nullptr;
	json_object_foreach(json_object_get(o, "probes"), name, value)
		fprintf(f, "%s%s=%g", ftell(f) ? " " : "", name, json_number_value(value));
	fclose(f);
	return text;
}

static char *pressure(json_t *o)
{
	if (!json_object_get(o, "cpu_pressure"))
		return nullptr;
	return must_format("%.0f/%.0f/%.0f", field_number(o, "cpu_pressure"),
			   field_number(o, "memory_pressure"), field_number(o, "io_pressure"));
}

/* Returns NULL for zero, so that the column is hidden while no job runs. */
static char *reserved(json_t *o, const char *field, unsigned int flags)
{
	return field_number(o, field) > 0 ? table_text(json_object_get(o, field), flags) : nullptr;
}

static char *reserved_cpus(json_t *o)
{
	return reserved(o, "reserved_cpus", 0);
}

static char *reserved_memory(json_t *o)
{
	return reserved(o, "reserved_memory", TABLE_BYTES);
}

static void print_nodes(json_t *nodes)
{
	static const struct table_column columns[] = {
		{"NODE", "node", TABLE_BOLD, nullptr},
		{"APPS", "apps", TABLE_RIGHT, nullptr},
		{"CPUS", "cpus", TABLE_RIGHT, nullptr},
		{"RESERVED", nullptr, TABLE_RIGHT | TABLE_HIDE, reserved_cpus},
		{"CPU%", "cpu_load", TABLE_RIGHT, nullptr},
		{"MEMORY", "memory_total", TABLE_RIGHT | TABLE_BYTES, nullptr},
		{"RESERVED", nullptr, TABLE_RIGHT | TABLE_HIDE, reserved_memory},
		{"MEMORY%", "memory_load", TABLE_RIGHT, nullptr},
		{"PRESSURE% CPU/MEM/IO", nullptr, TABLE_RIGHT, pressure},
		{"PROBES", nullptr, TABLE_HIDE, probes},
	};
	json_t *o, *advice;
	size_t i;

	table_print(stdout, nodes, columns, ARRAY_SIZE(columns));
	json_array_foreach(nodes, i, o)
	{
		if (*field_text(o, "error"))
			printf("the load of %s is unknown: %s\n", field_text(o, "node"),
			       field_text(o, "error"));
		if (*field_text(o, "probe_error"))
			printf("on %s, %s\n", field_text(o, "node"), field_text(o, "probe_error"));
		if ((advice = json_object_get(o, "advice")))
			printf("the balancer recommends migrating %s to %s; see `netctl balance --dry-run`\n",
			       field_text(advice, "app"), field_text(advice, "to"));
	}
}

static int run_load(struct netctl *c)
{
	static const struct table_column columns[] = {
		{"APP", "app", TABLE_BOLD, nullptr},
		{"NODE", "node", 0, nullptr},
		{"CPU%", "cpu", TABLE_RIGHT, nullptr},
		{"DEMAND%", "cpu_demand", TABLE_RIGHT, nullptr},
		{"MEMORY", "memory", TABLE_RIGHT | TABLE_BYTES, nullptr},
		{"PRESSURE% CPU/MEM/IO", nullptr, TABLE_RIGHT, pressure},
	};
	json_t *result = nullptr;
	int r;

	if (netctl_option(c, "apps"))
		return netctl_list(c, "load", json_pack("{sb}", "apps", 1), columns, ARRAY_SIZE(columns),
				   "no applications");
	r = netctl_request(c, "load", nullptr, nullptr, &result);
	if (r == EXIT_OK && !netctl_json(c, result))
		print_nodes(result);
	json_decref(result);
	return r;
}

const struct netctl_command cmd_load = {
	.name = "load",
	.summary = "show the CPU load, memory use and pressure of each node",
	.options = {{"apps", nullptr, VALUE_NONE, nullptr, "show the applications instead of the nodes"}},
	.run = run_load,
};

/* ---- balance ---- */

static void print_move(json_t *m, bool dry_run)
{
	printf("%s %s from %s to %s: %s", field_text(m, "app"), dry_run ? "would migrate" : "migrated",
	       field_text(m, "from"), field_text(m, "to"), field_text(m, "reason"));
	if (json_object_get(m, "frozen_ms"))
		printf(" (freeze %.0f ms)", field_number(m, "frozen_ms"));
	else if (json_object_get(m, "estimated_ms"))
		printf(" (estimated freeze %.0f ms)", field_number(m, "estimated_ms"));
	printf("\n");
}

static void print_balance(json_t *o)
{
	static const struct table_column columns[] = {
		{"NODE", "node", TABLE_BOLD, nullptr},
		{"CPU%", "cpu_load", TABLE_RIGHT, nullptr},
		{"PREDICTED", "predicted_cpu_load", TABLE_RIGHT, nullptr},
		{"MEMORY%", "memory_load", TABLE_RIGHT, nullptr},
		{"PREDICTED", "predicted_memory_load", TABLE_RIGHT, nullptr},
	};
	json_t *a;
	size_t i;

	json_array_foreach(json_object_get(o, "moves"), i, a) print_move(a, field_true(o, "dry_run"));
	json_array_foreach(json_object_get(o, "stays"), i, a) printf(
		"%s stays on %s: %s\n", field_text(a, "app"), field_text(a, "node"), field_text(a, "reason"));
	table_print(stdout, json_object_get(o, "nodes"), columns, ARRAY_SIZE(columns));
}

static int run_balance(struct netctl *c)
{
	bool dry_run = netctl_option(c, "dry-run");
	const char *max_pause = netctl_option(c, "max-pause");
	json_t *args = json_pack("{sb}", "dry_run", dry_run);
	json_t *result = nullptr, *o;
	int r;

	if (netctl_option(c, "even"))
		json_object_set_new(args, "even", json_true());
	if (max_pause)
		json_object_set_new(args, "max_pause_ms", json_integer(netctl_milliseconds(max_pause)));
	netctl_slow(c, "netctl: %s ...", dry_run ? "checking the migrations" : "balancing");
	if (!dry_run)
		netctl_notice_on_interrupt(c, "netctl: balancing continues; follow it with `netctl moves`");
	r = netctl_request(c, "balance", args, nullptr, &result);
	o = json_array_get(result, 0);
	if (r == EXIT_OK && !netctl_json(c, result))
		print_balance(o);
	if (field_true(o, "failed"))
		r = c->json ? EXIT_FAILED
			    : print_error(EXIT_FAILED, "see the reason above", "a migration failed");
	json_decref(result);
	return r;
}

const struct netctl_command cmd_balance = {
	.name = "balance",
	.summary = "migrate applications off overloaded nodes now, and explain each decision",
	.options = {{"dry-run", nullptr, VALUE_NONE, nullptr,
		     "only show the migrations and the predicted load"},
		    {"even", nullptr, VALUE_NONE, nullptr,
		     "give the nodes equal numbers of applications instead"},
		    {"max-pause", "TIME", VALUE_FREEZE_TIME, nullptr,
		     "leave applications whose estimated freeze is longer"},
		    ACCEPT_OPTION},
	.run = run_balance,
};

/* ---- rules ---- */

static int run_rules(struct netctl *c)
{
	static const struct table_column columns[] = {
		{"APP", "app", TABLE_BOLD, nullptr}, {"NODE", "node", 0, nullptr},
		{"MOVE", "move", 0, nullptr},	     {"CHECKPOINT", "checkpoint", 0, nullptr},
		{"NODES", "nodes", 0, nullptr},	     {"APART", "apart", 0, nullptr},
	};
	json_t *rules = json_object(), *args = json_pack("{ss* so}", "app", c->arg[0], "rules", rules);

	for (const struct netctl_option *o = c->command->options; o->name; o++) {
		const char *value = netctl_option(c, o->name);

		/* Text that is not UTF-8 becomes null, which netd rejects. */
		if (value)
			json_object_set_new(rules, o->name,
					    json_string(strcmp(value, "-") ? value : "") ?: json_null());
	}
	if (!json_object_size(rules))
		return netctl_list(c, "rules", args, columns, ARRAY_SIZE(columns), "no applications");
	if (c->arg[0])
		return netctl_change(c, "rules-set", args, "changed the rules of", "app");
	json_decref(args);
	return print_error(EXIT_USAGE, "usage: netctl rules APP OPTION...", "no application was specified");
}

const struct netctl_command cmd_rules = {
	.name = "rules",
	.summary = "show the placement rules, or change those of an application that is no service",
	.args = {{.value = "APP", .kind = VALUE_APP, .optional = true}},
	.options = {{"move", "WHO", VALUE_CHOICE, "auto|manual|never",
		     "auto allows the balancer; manual only migrate and drain"},
		    {"checkpoint", "ANSWER", VALUE_CHOICE, "yes|no", "allow checkpoints"},
		    {"nodes", "LIST", VALUE_TEXT, nullptr,
		     "run only on these comma-separated nodes; - for all"},
		    {"apart", "GROUP", VALUE_TEXT, nullptr,
		     "share no node with the rest of GROUP; - for none"}},
	.run = run_rules,
};
