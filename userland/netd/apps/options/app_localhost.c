// SPDX-License-Identifier: GPL-2.0
/* The localhost settings of an application; see app_localhost.h. */
#include "app_localhost.h"

#include "userland/netd/apps/apps.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"

/* The bits of app_record.modes. All are 0 in a truncated record. */
#define MODES_LOCAL_TCP 0x03 /* an index into local_tcp_names */
/* The bit 0x04 is reserved, because stored records of release 0.6 and earlier have it. */

enum { TCP_UNKNOWN, TCP_PLAIN, TCP_AUTO, TCP_SPIN };
static const char *const local_tcp_names[] = {nullptr, "plain", "auto", "spin"};

static enum streams_mode node_streams_setting(const struct netd *n)
{
	int own = streams_mode_named(n->conf.streams);

	if (own >= 0)
		return (enum streams_mode)own;
	return n->member ? (enum streams_mode)member_get_setting_uint(n->member, "streams") : STREAMS_AUTO;
}

enum streams_mode node_localhost_mode(const struct netd *n)
{
	return node_streams_setting(n) == STREAMS_STAY ? STREAMS_STAY : STREAMS_AUTO;
}

uint8_t app_localhost_modes_from_supervisor_hello(json_t *hello)
{
	int tcp = field_contains(hello, "flags", "local-tcp") ? TCP_AUTO : TCP_PLAIN;

	if (field_contains(hello, "flags", "local-tcp-spin"))
		tcp = TCP_SPIN;
	return (uint8_t)tcp;
}

void app_localhost_add_json_fields(const struct netd *n, const struct app_record *v, json_t *to)
{
	const char *node = member_node_name(n->member, v->node), *home = app_home_node(n, v);
	const enum streams_mode mode = node_localhost_mode(n);

	json_object_update_new(
		to, json_pack("{ss* ss s[s] ss*}", "home", mode == STREAMS_STAY ? nullptr : home, "streams",
			      streams_mode_names[mode], "localhost", mode == STREAMS_STAY ? node : home,
			      "local_tcp", local_tcp_names[v->modes & MODES_LOCAL_TCP]));
}
