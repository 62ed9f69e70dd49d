/* SPDX-License-Identifier: GPL-2.0 */
/* netctl ports, weight, port add and port del: show and change which node serves each port. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/netctl.h"

static char *service(json_t *o)
{
	const char *addr = field_string(o, "addr");
	const char *vip = field_string(o, "vip");
	const char *host = vip && *vip ? vip : addr ?: "?";

	return must_format(strchr(host, ':') ? "[%s]:%d" : "%s:%d", host, (int)field_int(o, "port"));
}

static char *process(json_t *o)
{
	const char *comm = field_string(o, "comm");

	if (!comm || !*comm)
		return nullptr;
	return must_format("%s (%d)", comm, (int)field_int(o, "pid"));
}

/* Format a backend's percentage of the clients of a load-balanced port. */
static char *share(json_t *o)
{
	return json_object_get(o, "weight") ? must_format("%d %%", (int)field_int(o, "share")) : nullptr;
}

/*
 * Remove the ephemeral port entries from `result` and return them. Each node has many ranges, so they are
 * printed below the table.
 */
static json_t *take_leased(json_t *result)
{
	json_t *leased = json_array();
	size_t i = 0;

	while (i < json_array_size(result)) {
		json_t *o = json_array_get(result, i);

		if (json_object_get(o, "ranges")) {
			json_array_append(leased, o);
			json_array_remove(result, i);
		} else {
			i++;
		}
	}
	return leased;
}

/* Filter by address and protocol, because netd filters only by port number. */
static void keep_wanted(json_t *result, const char *vip, const char *proto, bool with_ranges)
{
	size_t i = json_array_size(result);

	while (i-- > 0) {
		json_t *o = json_array_get(result, i);

		if (with_ranges && json_object_get(o, "ranges")) /* these apply to all VIPs and protocols */
			continue;
		if ((vip && strcmp(field_text(o, "vip"), vip)) ||
		    (proto && strcmp(field_text(o, "proto"), proto)))
			json_array_remove(result, i);
	}
}

static const struct table_column columns[] = {
	{"PROTO", "proto", 0, nullptr},
	{"ADDRESS", nullptr, TABLE_BOLD, service},
	{"NODE", "node", 0, nullptr},
	{"APP", "app", 0, nullptr},
	{"PROCESS", nullptr, 0, process},
	{"STATE", "state", TABLE_STATE, nullptr},
	{"WEIGHT", "weight", TABLE_RIGHT | TABLE_HIDE, nullptr},
	{"CLIENTS", nullptr, TABLE_HIDE, share},
	{"SINCE", "since", TABLE_AGE, nullptr},
	{"EPOCH", "epoch", TABLE_RIGHT, nullptr},
};

/* The ports of one application have the same note, which is printed once. */
static void print_notes(json_t *rows)
{
	json_auto_t *seen = json_object();
	json_t *o;
	size_t i;

	json_array_foreach(rows, i, o)
	{
		const char *note = field_text(o, "note");

		if (*note && !json_object_get(seen, note))
			printf("%s\n", note);
		json_object_set(seen, note, json_true());
	}
}

static void show(struct netctl *c, json_t *result, const char *none)
{
	json_t *leased = c->json ? nullptr : take_leased(result), *o;
	size_t i;

	if (json_array_size(result) || !json_array_size(leased))
		netctl_show(c, result, columns, ARRAY_SIZE(columns), none);
	json_array_foreach(leased, i, o)
		printf("ephemeral ports of %s: %s\n", field_string(o, "node"), field_string(o, "ranges"));
	if (!c->json) {
		print_notes(result);
		print_notes(leased);
	}
	json_decref(leased);
}

/* Scripts take the exit status of --app as a test whether the application exists, even if it has reserved ports. */
static int check_app_exists(struct netctl *c, const char *app)
{
	json_auto_t *result = nullptr;

	fflush(stdout);
	return netctl_request(c, "ports", json_pack("{ss}", "app", app), nullptr, &result);
}

/* Scripts wait for an empty list or take the first row for the owner, so -j lists reserved ports only on request. */
static int run_ports(struct netctl *c)
{
	const char *node = netctl_option(c, "node"), *app = netctl_option(c, "app");
	const bool requested = netctl_option(c, "reserved"), reserved = requested || !c->json;
	json_t *args = json_object(), *result = nullptr;
	char vip[64], proto[8] = "";
	int r;

	if (c->arg[0] && !netctl_put_port(args, c->arg[0])) {
		json_decref(args);
		return EXIT_USAGE;
	}
	snprintf(vip, sizeof(vip), "%s", field_text(args, "vip"));
	if (c->arg[0] && strchr(c->arg[0], '/'))
		snprintf(proto, sizeof(proto), "%s", field_text(args, "proto"));
	else
		json_object_del(args, "proto"); /* match both TCP and UDP */
	if (node)
		json_object_set_new(args, "node", json_string(node));
	if (app)
		json_object_set_new(args, "app", json_string(app));
	if (reserved)
		json_object_set_new(args, "reserved", json_true());
	r = netctl_request(c, "ports", args, nullptr, &result);
	if (r != EXIT_OK)
		return r;
	keep_wanted(result, *vip ? vip : nullptr, *proto ? proto : nullptr, reserved);
	show(c, result, c->arg[0] || node || app ? "no such port" : "no ports");
	json_decref(result);
	return app && reserved && !requested ? check_app_exists(c, app) : EXIT_OK;
}

const struct netctl_command cmd_ports = {
	.name = "ports",
	.summary = "show which node serves each port of the VIPs",
	.args = {{.value = "[VIP]:PORT[/udp]", .kind = VALUE_PORT, .optional = true}},
	.options = {{"node", "NODE", VALUE_NODE, nullptr, "show only this node's ports"},
		    {"app", "APP", VALUE_APP, nullptr, "show only this application's ports"},
		    {"reserved", nullptr, VALUE_NONE, nullptr,
		     "include the ports without an owner also with -j"}},
	.run = run_ports,
};

static int run_weight(struct netctl *c)
{
	json_t *args = json_pack("{ss sI}", "app", c->arg[0], "weight", atoll(c->arg[1]));

	return netctl_change(c, "weight", args, "changed", nullptr);
}

const struct netctl_command cmd_weight = {
	.name = "weight",
	.summary = "set one backend's weight",
	.args = {{.value = "APP", .kind = VALUE_APP}, {.value = "N", .kind = VALUE_NUMBER}},
	.run = run_weight,
};

static int change_port(struct netctl *c, const char *cmd, const char *done)
{
	const char *weight = netctl_option(c, "weight");
	json_t *args;

	if (weight && !netctl_option(c, "share"))
		return print_error(EXIT_USAGE, "add --share", "--weight requires --share");
	args = json_object();
	if (!netctl_put_ports(args, c->arg[0])) {
		json_decref(args);
		return EXIT_USAGE;
	}
	if (c->arg[1])
		json_object_set_new(args, "node", json_string(c->arg[1]));
	if (netctl_option(c, "share"))
		json_object_set_new(args, "share", json_true());
	if (weight)
		json_object_set_new(args, "weight", json_integer(atoll(weight)));
	if (c->take)
		json_object_set_new(args, "in_file", json_true());
	return netctl_change(c, cmd, args, done, nullptr);
}

static int run_port_add(struct netctl *c)
{
	return change_port(c, "port-add", "pinned");
}

const struct netctl_command cmd_port_add = {
	.name = "port add",
	.summary = "assign a port to a node, for a server that ssi-run did not start",
	.args = {{.value = "[VIP]:PORT[-LAST][/udp]", .kind = VALUE_PORT},
		 {.value = "NODE", .kind = VALUE_NODE, .keyword = "node"}},
	.options = {{"share", nullptr, VALUE_NONE, nullptr,
		     "load-balance the port across this and other nodes"},
		    {"weight", "N", VALUE_NUMBER, nullptr,
		     "with --share: this node's weight, 0 to 1000 (default: 100)"}},
	.run = run_port_add,
};

static int run_port_del(struct netctl *c)
{
	return change_port(c, "port-del", "removed");
}

const struct netctl_command cmd_port_del = {
	.name = "port del",
	.summary = "remove a port assignment made with `port add`",
	.args = {{.value = "[VIP]:PORT[-LAST][/udp]", .kind = VALUE_PORT},
		 {.value = "NODE", .kind = VALUE_NODE, .optional = true, .keyword = "node"}},
	.run = run_port_del,
};
