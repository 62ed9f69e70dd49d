/* SPDX-License-Identifier: GPL-2.0 */
/* netctl flows: list the connections that remain on one node while another node owns their port. */
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/format.h"
#include "userland/tools/netctl.h"

static char *endpoint(json_t *o, const char *addr, const char *port)
{
	const char *host = field_string(o, addr) ?: "?";

	return must_format(strchr(host, ':') ? "[%s]:%d" : "%s:%d", host, (int)field_int(o, port));
}

static char *service(json_t *o)
{
	return endpoint(o, "vip", "port");
}

static char *client(json_t *o)
{
	return endpoint(o, "client", "client_port");
}

static int run_flows(struct netctl *c)
{
	static const struct table_column columns[] = {
		{"PROTO", "proto", 0, nullptr},	     {"ADDRESS", nullptr, TABLE_BOLD, service},
		{"CLIENT", nullptr, 0, client},	     {"NODE", "node", 0, nullptr},
		{"APP", "app", 0, nullptr},	     {"SINCE", "since", TABLE_AGE, nullptr},
		{"KEPT UNTIL", "until", 0, nullptr},
	};

	return netctl_list(c, "flows", nullptr, columns, ARRAY_SIZE(columns),
			   "all connections are on the node that owns their port");
}

const struct netctl_command cmd_flows = {
	.name = "flows",
	.summary = "list connections left closing after a migration or kept for a restore",
	.run = run_flows,
};
