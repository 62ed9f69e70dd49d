/* SPDX-License-Identifier: GPL-2.0 */
/* netctl status, nodes and sets: show the cluster's health, its nodes and its replicated tables. */
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/commands/shadow_text.h"
#include "userland/tools/netctl.h"
#include "userland/tools/service/service_survey.h"

/* ---- status ---- */

static void print_count(json_t *o, const char *field, const char *one, const char *many, const char *end)
{
	long long n = field_int(o, field);

	printf("%lld %s%s", n, n == 1 ? one : many, end);
}

static void print_condition(json_t *o)
{
	const char *condition = field_or_dash(o, "condition");
	json_t *problems = json_object_get(o, "problems"), *p;
	bool failed = !strcmp(condition, "failed");
	enum print_style style = failed ? PRINT_RED : json_array_size(problems) ? PRINT_YELLOW : PRINT_GREEN;
	size_t i;

	printf("%s%s%s", print_on(style), condition, print_off(style));
	json_array_foreach(problems, i, p)
	{
		printf("%s%s; %s\n", i ? "  also: " : ": ", field_or_dash(p, "problem"),
		       field_or_dash(p, "remedy"));
	}
	if (!json_array_size(problems))
		printf(": %lld of %lld nodes up, leader %s\n", field_int(o, "nodes_up"),
		       field_int(o, "nodes"), field_or_dash(o, "leader"));
}

static void print_recent_events(json_t *o)
{
	json_t *events = json_object_get(o, "recent_events"), *e;
	const long long more = field_int(o, "recent_event_count") - (long long)json_array_size(events);
	char age[32];
	size_t i;

	json_array_foreach(events, i, e)
	{
		print_age(field_text(e, "time"), age, sizeof(age));
		printf("  note       %s ago, %s\n", age, field_text(e, "text"));
	}
	if (more)
		printf("  note       `netctl history --since 1d` shows %lld more of these events\n", more);
}

static void print_shadows(json_t *rows)
{
	for (size_t i = 0; i < json_array_size(rows); i++) {
		_free_ char *text = shadow_text(json_array_get(rows, i));

		printf("  shadow     %s: %s\n", field_text(json_array_get(rows, i), "app"), text ?: "-");
		shadow_print_notes(json_array_get(rows, i), "             note: ");
	}
}

static void print_details(json_t *o)
{
	json_t *datapath = json_object_get(o, "datapath");
	json_t *advice = json_object_get(o, "advice");
	long long lease = field_int(o, "lease_left_ms");

	printf("\n  node       %s%s%s, %s, lease %lld ms left of %lld\n", print_on(PRINT_BOLD),
	       field_or_dash(o, "node"), print_off(PRINT_BOLD), field_or_dash(o, "state"), lease,
	       field_int(o, "lease_ms"));
	if (json_is_false(json_object_get(o, "loaded"))) {
		printf("  cluster    unknown, because this node has not loaded its state\n");
		return;
	}
	printf("  cluster    %lld of %lld nodes up, %lld of %lld voters%s, leader %s, transport %s%s\n",
	       field_int(o, "nodes_up"), field_int(o, "nodes"), field_int(o, "voters_up"),
	       field_int(o, "voters"), json_is_false(json_object_get(o, "quorum")) ? " at last contact" : "",
	       field_or_dash(o, "leader"), field_or_dash(o, "transport"),
	       json_is_false(json_object_get(o, "secure")) ? " (CLEAR TEXT)" : "");
	if (datapath && field_int(datapath, "exposed") < field_int(datapath, "vips"))
		printf("  data path  %s, %lld of %lld VIPs exposed so far\n",
		       field_or_dash(datapath, "datapath"), field_int(datapath, "exposed"),
		       field_int(datapath, "vips"));
	else if (datapath)
		printf("  data path  %s, XDP %s, listen %s\n", field_or_dash(datapath, "datapath"),
		       field_or_dash(datapath, "xdp"), field_or_dash(datapath, "listen"));
	if (field_string(datapath, "xdp_why"))
		printf("  XDP        %s\n", field_string(datapath, "xdp_why"));
	printf("  objects    ");
	print_count(o, "vips", "VIP", "VIPs", ", ");
	print_count(o, "ports", "port", "ports", ", ");
	print_count(o, "apps", "application", "applications", ", ");
	print_count(o, "moves", "migration", "migrations", "\n");
	print_shadows(json_object_get(o, "shadows"));
	if (!field_int(o, "vips"))
		printf("  note       clients need a VIP; add one with `netctl vip add ADDR/LEN`\n");
	if (field_string(datapath, "note"))
		printf("  note       %s\n", field_text(datapath, "note"));
	for (size_t i = 0; i < json_array_size(advice); i++)
		printf("  note       %s\n", json_string_value(json_array_get(advice, i)) ?: "");
	print_recent_events(o);
	service_print_differences("  note       ", json_object_get(o, "unit_differences"));
}

/* As with every command, the exit status is 4 if the node is not in a cluster and 3 if there is no quorum. */
static int status_code(json_t *o, bool check)
{
	if (!strcmp(field_or_dash(o, "state"), "idle") || json_is_null(json_object_get(o, "node")))
		return EXIT_NO_NETD;
	if (json_is_false(json_object_get(o, "quorum")) || json_is_false(json_object_get(o, "loaded")))
		return EXIT_NO_QUORUM;
	return !check || field_true(o, "healthy") ? EXIT_OK : EXIT_FAILED;
}

static int run_status(struct netctl *c)
{
	bool check = netctl_option(c, "check") != nullptr;
	json_t *result = nullptr, *o;
	int r = netctl_request(c, "status", nullptr, nullptr, &result);

	if (r != EXIT_OK)
		return r;
	o = json_array_get(result, 0);
	r = status_code(o, check);
	if (r != EXIT_NO_NETD)
		json_object_set_new(o, "unit_differences",
				    check || r || !field_true(o, "quorum") ? json_array()
									   : service_survey_all());
	if (!netctl_json(c, result)) {
		print_condition(o);
		if (!check && r != EXIT_NO_NETD)
			print_details(o);
	}
	json_decref(result);
	return r;
}

const struct netctl_command cmd_status = {
	.name = "status",
	.summary = "show the cluster's health, with the cause and remedy of each problem",
	.options = {{"check", nullptr, VALUE_NONE, nullptr,
		     "print only the health summary; exit with status 0 if healthy"}},
	.run = run_status,
};

/* ---- nodes ---- */

static char *node_name(json_t *o)
{
	return must_format("%s%s", field_or_dash(o, "node"), field_true(o, "self") ? " (this)" : "");
}

static char *node_role(json_t *o)
{
	bool witness = field_true(o, "witness");

	if (field_true(o, "leader"))
		return must(strdup(witness ? "witness, leader" : "leader"));
	if (field_true(o, "no_vote"))
		return must(strdup(strcmp(field_or_dash(o, "role"), "voter") ? "no-vote" : "no-vote, voter"));
	return must(strdup(witness ? "witness" : field_or_dash(o, "role")));
}

/* Return the state to display. The flags refused, away, suspect and drained override the `state` field. */
static char *node_state(json_t *o)
{
	if (field_true(o, "refused"))
		return must(strdup("refused"));
	if (field_true(o, "away"))
		return must(strdup("away"));
	if (field_true(o, "suspect"))
		return must(strdup("unheard"));
	if (field_true(o, "drained") && !strcmp(field_or_dash(o, "state"), "up"))
		return must(strdup("drained"));
	return must(strdup(field_or_dash(o, "state")));
}

static char *node_lease(json_t *o)
{
	json_t *ms = json_object_get(o, "lease_left_ms");

	return json_is_integer(ms) ? must_format("%lld ms", field_int(o, "lease_left_ms")) : nullptr;
}

static char *node_latency(json_t *o)
{
	json_t *us = json_object_get(o, "latency_us");

	return json_is_integer(us) ? must_format("%.2f ms", field_int(o, "latency_us") / 1000.0) : nullptr;
}

static char *node_transport(json_t *o)
{
	return must_format("%s%s", field_or_dash(o, "transport"),
			   json_is_false(json_object_get(o, "secure")) ? ", clear text" : "");
}

static int run_nodes(struct netctl *c)
{
	static const struct table_column columns[] = {
		{"NODE", nullptr, TABLE_BOLD, node_name},
		{"ROLE", nullptr, 0, node_role},
		{"STATE", "state", TABLE_STATE, node_state},
		{"SINCE", "since", TABLE_AGE, nullptr},
		{"ADDRESS", "addr", TABLE_HIDE, nullptr},
		{"LEASE", nullptr, TABLE_RIGHT, node_lease},
		{"LATENCY", nullptr, TABLE_RIGHT, node_latency},
		{"TRANSPORT", nullptr, 0, node_transport},
		{"EPOCH", "epoch", TABLE_RIGHT, nullptr},
		{"INCARNATION", "incarnation", TABLE_CUT, nullptr},
	};

	return netctl_list(c, "nodes", nullptr, columns, ARRAY_SIZE(columns), "no nodes");
}

const struct netctl_command cmd_nodes = {
	.name = "nodes",
	.summary = "list the nodes of the cluster",
	.run = run_nodes,
};

/* ---- sets ---- */

static int run_sets(struct netctl *c)
{
	static const struct table_column columns[] = {
		{"SET", "set", TABLE_BOLD, nullptr},
		{"OBJECTS", "objects", TABLE_RIGHT, nullptr},
		{"SIZE", "bytes", TABLE_RIGHT | TABLE_BYTES, nullptr},
		{"VERSION", "version", TABLE_RIGHT, nullptr},
	};

	return netctl_list(c, "sets", nullptr, columns, ARRAY_SIZE(columns), "no replicated tables");
}

const struct netctl_command cmd_sets = {
	.name = "sets",
	.summary = "list this node's copies of the replicated tables",
	.run = run_sets,
};
