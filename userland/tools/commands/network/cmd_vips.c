/* SPDX-License-Identifier: GPL-2.0 */
/* netctl vips, vip add and vip del: list, add and remove the cluster's virtual IPs (VIPs). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/kernel/net/vip_routes.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/json_words.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/netctl.h"

/* List the nodes on which the VIP is not up, with their states. */
static char *vip_trouble(json_t *o)
{
	json_t *node, *nodes = json_object_get(o, "nodes");
	char *text = nullptr;
	size_t size, i;
	FILE *f = must(open_memstream(&text, &size));
	bool any = false;

	json_array_foreach(nodes, i, node)
	{
		const char *state = field_string(node, "state");

		if (!state || !strcmp(state, "up"))
			continue;
		fprintf(f, "%s%s: %s", any ? "; " : "", field_string(node, "node") ?: "?", state);
		any = true;
	}
	if (!any)
		fputc('-', f);
	fclose(f);
	return text;
}

/* Format the configured data path, followed by the nodes that use the other one. */
static char *vip_datapath(json_t *o)
{
	const char *asked = field_string(o, "datapath") ?: "?";
	json_t *node, *nodes = json_object_get(o, "nodes");
	char *text = nullptr;
	size_t size, i;
	FILE *f = must(open_memstream(&text, &size));
	bool any = false;

	fputs(asked, f);
	json_array_foreach(nodes, i, node)
	{
		const char *has = field_string(node, "datapath");

		if (!has || !strcmp(has, asked) || !strcmp(has, "none"))
			continue;
		if (!any)
			fprintf(f, "; %s on", has);
		fprintf(f, " %s", field_string(node, "node") ?: "?");
		any = true;
	}
	fclose(f);
	return text;
}

static char *vip_addr(json_t *o)
{
	return must_format("%s/%d", field_string(o, "addr") ?: "?", (int)field_int(o, "prefix"));
}

static char *vip_front(json_t *o)
{
	return must(strdup(*field_text(o, "front")		   ? field_text(o, "front")
			   : strcmp(field_text(o, "way"), "front") ? "-"
								   : "none"));
}

/* Lists the nodes of a routed VIP: those that announce it, or each with the value of `counter`. */
static char *list_routed(json_t *o, const char *counter)
{
	json_t *node, *nodes = json_object_get(o, "nodes");
	char *text = nullptr;
	size_t size, i;
	FILE *f = must(open_memstream(&text, &size));
	bool any = false;

	json_array_foreach(nodes, i, node)
	{
		if (counter ? !json_object_get(node, counter) : !field_true(node, "announces"))
			continue;
		fprintf(f, "%s%s", any ? "," : "", field_text(node, "node"));
		if (counter)
			fprintf(f, ":%lld", (long long)field_int(node, counter));
		else if (field_true(node, "preferred"))
			fputc('*', f);
		any = true;
	}
	if (!any)
		fputs(strcmp(field_text(o, "mode"), "routed") ? "-" : "none", f);
	fclose(f);
	return text;
}

static char *vip_announced(json_t *o)
{
	return list_routed(o, nullptr);
}

static char *vip_received(json_t *o)
{
	return list_routed(o, "received");
}

static char *vip_forwarded(json_t *o)
{
	return list_routed(o, "forwarded");
}

static char *vip_withheld(json_t *o)
{
	return json_words_join(json_object_get(o, "withheld"), "-");
}

static int run_vips(struct netctl *c)
{
	static const struct table_column columns[] = {
		{"ADDRESS", nullptr, TABLE_BOLD, vip_addr},
		{"DEVICE", "dev", 0, nullptr},
		{"MODE", "mode", 0, nullptr},
		{"DIRECTOR", nullptr, TABLE_HIDE, vip_front},
		{"DATAPATH", nullptr, 0, vip_datapath},
		{"MAC", "mac", 0, nullptr},
		{"STATE", "state", TABLE_STATE, nullptr},
		{"SINCE", "since", TABLE_AGE, nullptr},
		{"ANNOUNCED", nullptr, TABLE_HIDE, vip_announced},
		{"RECEIVED", nullptr, TABLE_HIDE | TABLE_CUT, vip_received},
		{"FORWARDED", nullptr, TABLE_HIDE | TABLE_CUT, vip_forwarded},
		{"WITHHELD", nullptr, TABLE_HIDE | TABLE_CUT, vip_withheld},
		{"TROUBLE", nullptr, TABLE_HIDE | TABLE_CUT, vip_trouble},
	};

	return netctl_list(c, "vips", nullptr, columns, ARRAY_SIZE(columns),
			   "no VIPs yet; add one with `netctl vip add ADDR/LEN`");
}

const struct netctl_command cmd_vips = {
	.name = "vips",
	.summary = "list the virtual IPs (VIPs) and their state on the nodes",
	.run = run_vips,
};

static void print_added(json_t *o)
{
	char *trouble;

	if (json_is_false(json_object_get(o, "changed"))) {
		printf("unchanged\n");
		return;
	}
	trouble = vip_trouble(o);
	if (trouble && strcmp(trouble, "-"))
		printf("added, but not exposed on all nodes: %s; %s\n", field_text(o, "addr"), trouble);
	else
		printf("exposed on all nodes: %s\n", field_text(o, "addr"));
	free(trouble);
	if (*field_text(o, "front"))
		printf("the director is %s\n", field_text(o, "front"));
	if (!strcmp(field_text(o, "mode"), "routed"))
		printf("a routing daemon on each node must announce the kernel table %d\n", VIP_ROUTES_TABLE);
}

/* These notes go to the standard error, because scripts read the standard output. */
static void print_drawbacks(json_t *o)
{
	if (json_is_false(json_object_get(o, "changed")) || strcmp(field_text(o, "way"), "shared"))
		return;
	fflush(stdout);
	fprintf(stderr,
		"netctl: every host on the segment can read the traffic to %s; `--mode front` avoids that\n",
		field_text(o, "addr"));
	if (strtoul(field_text(o, "mac"), nullptr, 16) & 1)
		fprintf(stderr, "netctl: %s is a multicast MAC, which routers reject (RFC 1812, 3.3.2)\n",
			field_text(o, "mac"));
}

static void print_withheld(const struct netctl *c, json_t *o)
{
	_free_ char *names = vip_withheld(o);

	if (c->json || !field_true(o, "changed") || !json_array_size(json_object_get(o, "withheld")))
		return;
	fflush(stdout);
	fprintf(stderr,
		"netctl: %s does not publish these older programs, unless their --listen names it: %.300s%s\n"
		"netctl: to publish one, run `netctl vip add %s%s%s --publish NAME`\n",
		field_text(o, "addr"), names, strlen(names) > 300 ? "..." : "", c->arg[0],
		c->arg[1] ? " dev " : "", c->arg[1] ?: "");
}

/* netd keeps a VIP that it could not expose, and keeps trying. */
static int report_problem(json_t *o)
{
	_free_ char *trouble = vip_trouble(o);
	bool named = trouble && strcmp(trouble, "-");

	if (!*field_text(o, "problem"))
		return EXIT_OK;
	return print_error(
		EXIT_FAILED,
		"netd keeps trying; remove the cause (see `netctl status`), or run `netctl vip del`",
		"%s is configured, but %s%s%s", field_text(o, "addr"), field_text(o, "problem"),
		named ? ": " : "", named ? trouble : "");
}

/* Returns {NODE: {"80/tcp": APP}}, with null for a node that has not answered. The request vip-add reports errors. */
static json_t *ports_to_expose(struct netctl *c, json_t *args)
{
	json_auto_t *answer = nullptr;

	netctl_call(c, "vip-ports", json_incref(args), nullptr, &answer);
	return json_incref(json_array_get(json_object_get(answer, "result"), 0));
}

static void print_ports(FILE *to, json_t *nodes, const char *verb, const char *end)
{
	const char *node, *port;
	json_t *ports, *app;

	json_object_foreach(nodes, node, ports)
	{
		if (json_is_null(ports))
			fprintf(to, "%s the ports of %s, which cannot list them%s\n", verb, node, end);
		json_object_foreach(ports, port, app)
		{
			fprintf(to, "%s port %s of %s on %s%s\n", verb, port, json_string_value(app), node,
				end);
		}
	}
}

static int preview_vip_add(struct netctl *c, json_t *args, json_t *ports)
{
	json_auto_t *result = json_pack("[{ss sb sO*}]", "addr", field_text(args, "addr"), "changed", false,
					"exposes", ports);
	int status;

	if (c->take_args)
		return print_error(EXIT_USAGE, "remove the option",
				   "a command file cannot contain `vip add --dry-run`");
	status = netctl_check(c, "vip-add-check", json_incref(args));
	if (status == EXIT_OK && !ports)
		return print_error(EXIT_FAILED, "upgrade and restart netd", "netd cannot list the ports");
	if (status == EXIT_OK && !netctl_json(c, result)) {
		print_ports(stdout, ports, "would expose", "");
		printf("%s can be added\n", c->arg[0]);
	}
	return status;
}

/* The ports are listed before they are exposed, but not for an address that netd refuses. */
static int announce_ports(struct netctl *c, json_t *args, json_t *nodes)
{
	const char *node;
	json_t *ports;
	bool any = false;
	int status;

	json_object_foreach(nodes, node, ports) any |= json_is_null(ports) || json_object_size(ports);
	status = any ? netctl_check(c, "vip-add-check", json_incref(args)) : EXIT_OK;
	if (status == EXIT_OK)
		print_ports(stderr, nodes, "netctl: about to expose", " ...");
	return status;
}

static int run_vip_add(struct netctl *c)
{
	json_auto_t *args = json_object(), *result = nullptr, *ports = nullptr;
	int status;
	const char *mode = netctl_option(c, "mode"), *mac = netctl_option(c, "mac");

	if (!netctl_put_addr_len(args, c->arg[0]))
		return EXIT_USAGE;
	if (c->arg[1])
		json_object_set_new(args, "dev", json_string(c->arg[1]));
	if (mode)
		json_object_set_new(args, "mode", json_string(mode));
	if (mac)
		json_object_set_new(args, "mac", json_string(mac));
	if (netctl_option(c, "datapath"))
		json_object_set_new(args, "datapath", json_string(netctl_option(c, "datapath")));
	if (netctl_option(c, "force"))
		json_object_set_new(args, "force", json_true());
	if (netctl_option(c, "publish"))
		json_object_set_new(args, "publish", json_words_split(netctl_option(c, "publish")));
	if (netctl_option(c, "publish-all"))
		json_object_set_new(args, "publish_all", json_true());
	if (c->take)
		json_object_set_new(args, "in_file", json_true());
	ports = c->take_args ? nullptr : ports_to_expose(c, args);
	if (netctl_option(c, "dry-run"))
		return preview_vip_add(c, args, ports);
	status = c->json ? EXIT_OK : announce_ports(c, args, ports);
	if (status != EXIT_OK)
		return status;
	netctl_slow(c, "netctl: checking whether all nodes can expose %s ...", c->arg[0]);
	status = netctl_request(c, "vip-add", json_incref(args), nullptr, &result);
	json_object_set(json_array_get(result, 0), "exposes", ports);
	if (status != EXIT_OK)
		return status;
	if (!netctl_json(c, result)) {
		print_added(json_array_get(result, 0));
		if (!*field_text(json_array_get(result, 0), "problem"))
			print_drawbacks(json_array_get(result, 0));
	}
	print_withheld(c, json_array_get(result, 0));
	return report_problem(json_array_get(result, 0));
}

const struct netctl_command cmd_vip_add = {
	.name = "vip add",
	.summary = "add a virtual IP (VIP) on all nodes",
	.args = {{.value = "ADDR/LEN", .kind = VALUE_ADDR_LEN},
		 {.value = "[NODE:]IF", .kind = VALUE_IF, .optional = true, .keyword = "dev"}},
	.options = {{"mode", "MODE", VALUE_CHOICE, "auto|shared|front|tunnel|routed",
		     "how frames reach the nodes (default: auto, through a director); can be changed live"},
		    {"datapath", "WHICH", VALUE_CHOICE, "ebpf|netfilter",
		     "how packets are steered (default: ebpf); can be changed live"},
		    {"mac", "MAC", VALUE_MAC, nullptr,
		     "MAC address of the VIP in the mode shared (default: derived from the IP address)"},
		    {"publish", "NAME,...", VALUE_TEXT, nullptr,
		     "publish these existing services, applications or jobs, also on an existing VIP"},
		    {"publish-all", nullptr, VALUE_NONE, nullptr, "publish all of them"},
		    {"force", nullptr, VALUE_NONE, nullptr,
		     "skip the half second of ARP or neighbour probes, for an address that another machine "
		     "will release"},
		    {"dry-run", nullptr, VALUE_NONE, nullptr,
		     "only check the nodes, and list the ports that the VIP would expose"}},
	.run = run_vip_add,
};

static int run_vip_del(struct netctl *c)
{
	json_t *args = json_object();

	netctl_put_addr(args, c->arg[0]);
	return netctl_change(c, "vip-del", args, "no longer exposed:", "addr");
}

const struct netctl_command cmd_vip_del = {
	.name = "vip del",
	.summary = "remove a virtual IP (VIP) from all nodes",
	.args = {{.value = "ADDR", .kind = VALUE_VIP}},
	.run = run_vip_del,
};
