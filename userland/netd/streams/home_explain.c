// SPDX-License-Identifier: GPL-2.0
/* Implements the `explain-local` command: where a connection to localhost is routed, and why. */
#include "userland/netd/streams/home_explain.h"

#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#include "bpf/loopback/loopback_call.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/member/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/streams/homes.h"

/* The home node and current node of the client, which is an application or an ordinary program on a node. */
struct caller {
	const char *home, *node;
};

struct reason {
	const char *name, *text;
};

static const struct reason stays = {"NODE", "localhost is node-local because netd.conf has streams = stay"};
static const struct reason own = {"OWN_SERVICE", "this service is always node-local"};
static const struct reason moves = {"MOVES",
				    "the application listening on this port is migrating; clients wait"};
static const struct reason same = {"SAME_HOME",
				   "an application with the same home node listens on this port"};
static const struct reason at_home = {
	"AT_HOME", "no application with this home node listens on this port, so the connection goes to "
		   "the home node itself"};
static const struct reason nobody = {
	"NOBODY", "the connection is refused: no application with this home node listens on this port, "
		  "and the home is not a live node"};

static const struct reason *explain_route(struct netd *n, const struct caller *c, uint8_t proto,
					  uint16_t port, struct homes_route *way)
{
	uint32_t here = member_find(n->member, c->node);

	*way = (struct homes_route){.node = here};
	if (strcmp(n->conf.streams, "follow"))
		return &stays;
	if (strcmp(c->home, c->node) && loopback_is_node_service(port, proto == IPPROTO_UDP))
		return &own;
	*way = homes_route(n, c->home, proto, port);
	return way->moves ? &moves : *way->app ? &same : way->node ? &at_home : &nobody;
}

static void ctl_explain(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	bool bad = false;
	const char *from = ctl_arg_string(args, "from", "", &bad);
	uint16_t port = (uint16_t)ctl_arg_int(args, "port", 0, 1, 65535, &bad);
	uint8_t proto = ctl_arg_bool(args, "udp", &bad) ? IPPROTO_UDP : IPPROTO_TCP;
	struct caller c = {from, from};
	const struct reason *why;
	struct homes_route way;
	struct app_value v;

	if (bad || !port) {
		ctl_fail(r, CTL_USAGE, "netctl explain APP localhost:PORT [tcp|udp]",
			 "missing or invalid port");
		return;
	}
	if (objects_app(&n->sets, from, &v, NULL)) {
		c = (struct caller){app_home(n, &v), member_name(n->member, v.node)};
	} else if (!member_find(n->member, from)) {
		ctl_fail(r, CTL_FAILED, "list them with `netctl apps` and `netctl nodes`",
			 "%s: no such application or node", from);
		return;
	}
	why = explain_route(n, &c, proto, port, &way);
	ctl_ok(r, json_pack("[{ss ss ss si ss ss ss ss ss}]", "from", from, "on", c.node, "home", c.home,
			    "port", port, "proto", proto == IPPROTO_UDP ? "udp" : "tcp", "node",
			    way.node ? member_name(n->member, way.node) : "", "app", way.app, "reason",
			    why->name, "text", why->text));
}

void home_explain_start(struct netd *n)
{
	ctl_register(n->ctl, "explain-local", CTL_MEMBER, ctl_explain, n);
}
