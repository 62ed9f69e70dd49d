/* SPDX-License-Identifier: GPL-2.0 */
/* netctl trace: show each node's verdicts for the packets of a flow in real time. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"
#include "userland/tools/netctl.h"

static void print_line(const json_t *o)
{
	json_dumpf(o, stdout, JSON_COMPACT);
	printf("\n");
	netctl_flush();
}

static void print_packet(struct netctl *c, json_t *e)
{
	const char *time = field_text(e, "time"), *verdict = field_text(e, "verdict");

	if (c->json) {
		print_line(e);
		return;
	}
	printf("%s%.15s%s %s%-8s%s %-6s %s%-7s%s %s", print_on(PRINT_DIM),
	       strlen(time) > 11 ? time + 11 : time, print_off(PRINT_DIM), print_on(PRINT_BOLD),
	       field_text(e, "node"), print_off(PRINT_BOLD), field_text(e, "where"), print_on(PRINT_CYAN),
	       verdict, print_off(PRINT_CYAN), field_text(e, "reason"));
	if (*field_text(e, "for"))
		printf(" (%s)", field_text(e, "for"));
	printf("  :%lld %lld bytes", field_int(e, "client_port"), field_int(e, "bytes"));
	if (*field_text(e, "flags"))
		printf(" %s seq %lld", field_text(e, "flags"), field_int(e, "seq"));
	if (field_true(e, "icmp"))
		printf(" ICMP error for this flow");
	printf("\n");
	netctl_flush();
}

static void print_nodes(struct netctl *c, json_t *result)
{
	static const struct table_column columns[] = {
		{"NODE", "node", TABLE_BOLD, nullptr},
		{"PACKETS", "packets", TABLE_RIGHT, nullptr},
		{"MISSED", "lost", TABLE_RIGHT, nullptr},
	};
	json_t *o;
	size_t i;

	if (!c->json)
		table_print(stdout, result, columns, ARRAY_SIZE(columns));
	else
		json_array_foreach(result, i, o) print_line(o);
}

/* Report the nodes that could not trace the flow, because the output is then incomplete. */
static int report_node_errors(json_t *result)
{
	int r = EXIT_OK;
	json_t *o;
	size_t i;

	json_array_foreach(result, i, o)
	{
		if (*field_text(o, "error"))
			r = print_error(EXIT_FAILED,
					"stop other traces, and check `netctl nodes` and `netctl vips`",
					"cannot trace on %s: %s", field_text(o, "node"),
					field_text(o, "error"));
	}
	return r;
}

static int run_trace(struct netctl *c)
{
	const char *seconds = netctl_option(c, "seconds");
	json_t *args = json_object(), *result = nullptr;
	int r = EXIT_USAGE;

	if (!netctl_put_flow(args, c->arg)) {
		json_decref(args);
		return r;
	}
	if (seconds)
		json_object_set_new(args, "seconds", json_integer(netctl_seconds(seconds)));
	if (!c->json)
		fprintf(stderr, "tracing on all nodes%s ...\n", seconds ? "" : "; press Ctrl-C to stop");
	r = netctl_request(c, "trace", args, print_packet, &result);
	if (r == EXIT_OK) {
		print_nodes(c, result);
		r = report_node_errors(result);
	}
	json_decref(result);
	return r;
}

const struct netctl_command cmd_trace = {
	.name = "trace",
	.summary = "show each node's verdicts for the packets of a live flow",
	.args = {{.value = "CLIENT[:PORT]", .kind = VALUE_PEER},
		 {.value = "VIP:PORT", .kind = VALUE_PORT},
		 {.value = "PROTO", .kind = VALUE_CHOICE, .optional = true, .choices = "tcp|udp"}},
	.options = {{"seconds", "N", VALUE_TIME, nullptr,
		     "stop after N seconds (default: run until Ctrl-C)"}},
	.run = run_trace,
};
