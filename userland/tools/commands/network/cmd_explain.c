/* SPDX-License-Identifier: GPL-2.0 */
/* netctl explain and stats: show how a client's packets are steered, and the packet counters. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/netctl.h"

/* ---- explain ---- */

static void print_checks(json_t *checks)
{
	json_t *k;
	size_t i;

	json_array_foreach(checks, i, k)
	{
		json_t *ok = json_object_get(k, "ok");
		const char *mark = json_is_true(ok) ? "ok" : json_is_false(ok) ? "fail" : "warn";
		const char *what = field_text(k, "what");
		const char *text = field_text(k, "text");
		const char *remedy = field_text(k, "remedy");
		enum print_style style = print_state_style(mark);

		printf("  %s%-5s%s %-12s %s%s%s\n", print_on(style), mark, print_off(style), what, text,
		       *remedy ? "; " : "", remedy);
	}
}

static void print_verdict(json_t *o)
{
	printf("%s: %s (%s)\n", field_text(o, "verdict"), field_text(o, "text"), field_text(o, "reason"));
}

/* Print the owner of the port, if it has one. */
static void print_owner(json_t *o)
{
	const char *state = field_text(o, "state");

	if (!json_object_get(o, "owner"))
		return;
	if (!strcmp(state, "leased")) {
		printf("  ephemeral port that %s uses for outgoing connections; no server listens on it\n",
		       field_text(o, "owner"));
		return;
	}
	if (!strcmp(state, "suspended") || !strcmp(state, "restarting") || !strcmp(state, "closing") ||
	    !strcmp(state, "kept"))
		return; /* the port has no owner, and the note names the application */
	printf("  %s %s", strcmp(state, "local") ? "owner" : "not exposed:", field_text(o, "owner"));
	if (*field_text(o, "app"))
		printf(", application %s", field_text(o, "app"));
	if (*field_text(o, "comm"))
		printf(", process %s (%d)", field_text(o, "comm"), (int)field_int(o, "pid"));
	if (!strcmp(state, "pinned"))
		printf(", pinned");
	else if (!strcmp(state, "down"))
		printf(", pinned to a failed node; start the node or run `netctl port del`");
	else if (*field_text(o, "addr"))
		printf(", bound to %s", field_text(o, "addr"));
	if (json_object_get(o, "share"))
		printf(", which gets %d %% of the clients", (int)field_int(o, "share"));
	if (json_object_get(o, "share") && !field_int(o, "client_port"))
		printf("; without --affinity the backend also depends on the client's port, so specify "
		       "CLIENT:PORT");
	if (!strcmp(state, "local"))
		printf("; make it listen on the VIP or the wildcard address");
	printf("\n");
}

static void print_explanation(json_t *o)
{
	const char *node = field_text(o, "node");
	json_t *nodes = json_object_get(o, "nodes"), *view;
	size_t i;

	printf("%s%s%s%s", print_on(PRINT_BOLD), node, print_off(PRINT_BOLD), *node ? " " : "");
	print_verdict(o);
	if (*field_text(o, "outcome"))
		printf("  %s: %s\n", field_text(o, "outcome"), field_text(o, "effect"));
	print_owner(o);
	if (*field_text(o, "note"))
		printf("  %s\n", field_text(o, "note"));
	json_array_foreach(nodes, i, view)
	{
		if (!strcmp(field_text(view, "node"), node))
			continue;
		printf("  %s%s ", print_on(PRINT_DIM), field_text(view, "node"));
		if (*field_text(view, "error"))
			printf("%s", field_text(view, "error"));
		else
			printf("%s: %s (%s)", field_text(view, "verdict"), field_text(view, "text"),
			       field_text(view, "reason"));
		printf("%s\n", print_off(PRINT_DIM));
	}
	print_checks(json_object_get(o, "checks"));
}

/* ---- explain for localhost addresses ---- */

static bool is_local_name(const char *where)
{
	static const char *const prefixes[] = {"localhost:", "127.", "[::1]:", "/", "@"};

	for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++)
		if (strncmp(where, prefixes[i], strlen(prefixes[i])) == 0)
			return true;
	return false;
}

/* Returns false after printing an error. */
static bool put_local_name(json_t *args, const char *where, const char *proto)
{
	if (*where == '/' || *where == '@') {
		json_object_set_new(args, "path", json_string(where));
		return true;
	}
	if (!netctl_put_port(args, *where == 'l' ? strchr(where, ':') : where))
		return false;
	json_object_set(args, "address", json_object_get(args, "vip"));
	json_object_del(args, "vip");
	json_object_set_new(args, "udp", json_boolean(!strcmp(proto ?: "", "udp") || strstr(where, "/udp")));
	return true;
}

static void print_local(json_t *o)
{
	const char *node = field_text(o, "node"), *app = field_text(o, "app");

	printf("%s%s%s%s%s%s(%s)\n", print_on(PRINT_BOLD), node, print_off(PRINT_BOLD), *app ? ": " : "", app,
	       *node || *app ? " " : "", field_text(o, "reason"));
	printf("  %s\n  %s runs on %s; its home node is %s\n", field_text(o, "text"), field_text(o, "from"),
	       field_text(o, "on"), field_text(o, "home"));
}

static int explain_local(struct netctl *c)
{
	json_t *args = json_object(), *result = nullptr;
	int r;

	if (!put_local_name(args, c->arg[1], c->arg[2])) {
		json_decref(args);
		return EXIT_USAGE;
	}
	json_object_set_new(args, "from", json_string(c->arg[0]));
	r = netctl_request(c, "explain-local", args, nullptr, &result);
	if (r == EXIT_OK && !netctl_json(c, result))
		print_local(json_array_get(result, 0));
	json_decref(result);
	return r;
}

static int check_missing_app(const struct netctl *c)
{
	if (!c->arg[0] || !is_local_name(c->arg[0]))
		return EXIT_OK;
	return print_error(EXIT_USAGE,
			   strchr("/@", *c->arg[0]) ? "usage: netctl explain APP PATH"
						    : "usage: netctl explain APP localhost:PORT [tcp|udp]",
			   "explain: missing: 'APP', the application that connects");
}

static bool is_relative_path(const struct netctl *c)
{
	const char *from = c->arg[0], *where = c->arg[1];

	return !strchr(from, ':') && from[strspn(from, "0123456789.")] && !strchr(where, ':') &&
	       (*where < '0' || *where > '9');
}

static int run_explain(struct netctl *c)
{
	json_t *args, *result = nullptr, *o;
	size_t i;
	int r;

	if (is_local_name(c->arg[1]))
		return explain_local(c);
	if (is_relative_path(c))
		return print_error(EXIT_USAGE, "use an absolute path, @NAME or localhost:PORT",
				   "explain: '%s' is relative to an unknown directory", c->arg[1]);
	args = json_object();

	if (!netctl_put_flow(args, c->arg)) {
		json_decref(args);
		return EXIT_USAGE;
	}
	r = netctl_request(c, "explain", args, nullptr, &result);
	if (r == EXIT_OK && !netctl_json(c, result))
		json_array_foreach(result, i, o) print_explanation(o);
	json_decref(result);
	return r;
}

const struct netctl_command cmd_explain = {
	.name = "explain",
	.summary = "show which node receives a client's packets, and why",
	.args = {{.value = "CLIENT[:PORT]", .kind = VALUE_PEER},
		 {.value = "VIP:PORT", .kind = VALUE_PORT},
		 {.value = "PROTO", .kind = VALUE_CHOICE, .optional = true, .choices = "tcp|udp"}},
	.run = run_explain,
	.check_incomplete = check_missing_app,
};

/* ---- stats ---- */

/* The other nodes' counters are still useful, especially during a partition, so this is only a warning. */
static void warn_missing(struct netctl *c, json_t *event)
{
	print_error(EXIT_FAILED, "see `netctl nodes`", "the counters of %s are missing: %s",
		    field_text(event, "node"), field_text(event, "missing"));
}

static int run_stats(struct netctl *c)
{
	static const struct table_column ports[] = {
		{"NODE", "node", 0, nullptr},
		{"ADDRESS", "vip", 0, nullptr},
		{"PORT", "port", TABLE_RIGHT, nullptr},
		{"PROTO", "proto", 0, nullptr},
		{"APP", "app", TABLE_BOLD, nullptr},
		{"IN", "packets_in", TABLE_RIGHT, nullptr},
		{"BYTES", "bytes_in", TABLE_RIGHT, nullptr},
		{"OUT", "packets_out", TABLE_RIGHT, nullptr},
		{"BYTES", "bytes_out", TABLE_RIGHT, nullptr},
	};
	static const struct table_column columns[] = {
		{"NODE", "node", 0, nullptr},
		{"ADDRESS", "vip", 0, nullptr},
		{"DIRECTION", "dir", 0, nullptr},
		{"VERDICT", "verdict", 0, nullptr},
		{"REASON", "reason", TABLE_BOLD, nullptr},
		{"PACKETS", "packets", TABLE_RIGHT, nullptr},
		{"MEANING", "text", TABLE_CUT, nullptr},
	};
	const char *node = netctl_option(c, "node");
	bool by_port = netctl_option(c, "ports");
	json_t *args = json_object(), *result = nullptr;
	int r;

	if (node)
		json_object_set_new(args, "node", json_string(node));
	if (by_port)
		json_object_set_new(args, "ports", json_true());
	r = netctl_request(c, "stats", args, warn_missing, &result);
	if (r == EXIT_OK && by_port)
		netctl_show(c, result, ports, ARRAY_SIZE(ports), "no ports are being served");
	else if (r == EXIT_OK)
		netctl_show(c, result, columns, ARRAY_SIZE(columns), "no packets yet");
	json_decref(result);
	return r;
}

const struct netctl_command cmd_stats = {
	.name = "stats",
	.summary = "show packet counters by verdict and reason",
	.options = {{"node", "NODE", VALUE_NODE, nullptr, "show only this node's counters"},
		    {"ports", nullptr, VALUE_NONE, nullptr, "show packets and bytes per port instead"}},
	.run = run_stats,
};
