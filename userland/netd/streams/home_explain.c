// SPDX-License-Identifier: GPL-2.0
/* Implements the `explain-local` command: where a connection to localhost is routed, and why. */
#include "userland/lib/proto/messages/streams.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/streams/home_explain.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bpf/loopback/loopback_call.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/streams/held.h"
#include "userland/netd/streams/homes.h"
#include "userland/netd/streams/served.h"

/* The client is an application or an ordinary program on a node. */
struct question {
	struct netd *netd;
	struct ctl_request *request;
	char from[APP_NAME_MAX], home[NODE_NAME_MAX], node[NODE_NAME_MAX];
	enum streams_mode mode;
	uint16_t port;
	bool udp, is_app;
	bool served; /* a server on the client's own node listens on the port */
};

struct reason {
	const char *name, *text;
};

static const struct reason stays = {"NODE",
				    "localhost is node-local because the node's streams mode is stay"};
static const struct reason connected = {
	"OPEN_CONNECTION", "the application has an open connection to this server, and uses no other one on "
			   "this port until that is closed"};
static const struct reason current = {"CURRENT_NODE",
				      "a server on the client's current node listens on this port"};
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

static const struct reason *explain_route(const struct question *q, struct homes_route *way)
{
	*way = (struct homes_route){.node = member_find_node_by_name(q->netd->member, q->node)};
	if (q->mode == STREAMS_STAY)
		return &stays;
	if (q->served)
		return &current;
	if (q->mode == STREAMS_FOLLOW && strcmp(q->home, q->node) &&
	    loopback_is_node_service(q->port, q->udp))
		return &own;
	*way = homes_route(q->netd, q->home, q->udp ? IPPROTO_UDP : IPPROTO_TCP, q->port);
	return way->moves ? &moves : *way->app ? &same : way->node ? &at_home : &nobody;
}

static void answer_with(const struct question *q, const struct reason *why, const char *node, const char *app)
{
	ctl_reply_ok(q->request, json_pack("[{ss ss ss si ss ss ss ss ss}]", "from", q->from, "on", q->node,
					   "home", q->home, "port", q->port, "proto", q->udp ? "udp" : "tcp",
					   "node", node, "app", app, "reason", why->name, "text", why->text));
}

static void answer(const struct question *q)
{
	struct homes_route way;
	const struct reason *why = explain_route(q, &way);

	answer_with(q, why, way.node ? member_node_name(q->netd->member, way.node) : "", way.app);
}

static json_t *for_port(const struct question *q, json_t *by_name)
{
	char name[32];

	snprintf(name, sizeof(name), SERVED_PORT, q->port, q->udp ? "/udp" : "");
	return json_object_get(by_name, name);
}

/* Takes over `q`, which `done` must free, and steals `request`. */
static void ask(struct question *q, uint32_t node, const char *op, json_t *request, peer_answer_fn *done)
{
	peer_call(q->netd->peers, node, op, request, SERVED_MS, done, q);
	json_decref(request);
}

/* An open connection matters only if it leads to another server than the other rules. */
static void on_open_reply(void *arg, int status, json_t *reply)
{
	_free_ struct question *q = arg;
	json_t *server = for_port(q, DECODE(open_servers, reply).open);
	struct homes_route way;

	if (!q->netd->member)
		ctl_fail(q->request, CTL_FAILED, REMEDY_NETD_STOPS, "netd is shutting down");
	else if (server && explain_route(q, &way) != &moves &&
		 way.node != member_find_node_by_name(q->netd->member, field_text(server, "node")))
		answer_with(q, &connected, field_text(server, "node"), field_text(server, "app"));
	else
		answer(q);
}

static void ask_open(struct question *q)
{
	ask(q, member_own_node_number(q->netd->member), HELD_OPEN_REQUEST,
	    ENCODE(app_request, .app = q->from), on_open_reply);
}

static void on_node_reply(void *arg, int status, json_t *reply)
{
	_free_ struct question *q = arg;
	struct member *m = q->netd->member;

	q->served = for_port(q, DECODE(localhost_reply, reply).names);
	if (!localhost_reply_has_relay_enabled(reply))
		q->mode = STREAMS_STAY;
	if (status < 0 || !m)
		ctl_fail(q->request, CTL_FAILED, "see `netctl nodes`", "%s does not answer", q->node);
	else if (q->is_app && !q->udp && q->mode == STREAMS_AUTO)
		ask_open(take_ptr(q));
	else
		answer(q);
}

/* In the mode auto, the answer depends on the listeners of the client's node and on its connections. */
static void ask_node(const struct question *q)
{
	struct question *copy = must(malloc(sizeof(*copy)));

	*copy = *q;
	ask(copy, member_find_node_by_name(q->netd->member, q->node), SERVED_REQUEST,
	    ENCODE(localhost_request, .home = q->home), on_node_reply);
}

static void ctl_explain(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const struct explain_local_arguments given = DECODE(explain_local_arguments, args);
	const char *from = given.from ?: "";
	struct question q = {n, r, .port = (uint16_t)given.port, .udp = given.udp};
	struct app_record v = {0};
	bool is_app = tables_read_app_record(&n->sets, from, &v, nullptr);

	if (!q.port) {
		ctl_fail(r, CTL_USAGE, "netctl explain APP localhost:PORT [tcp|udp]", "the port is missing");
		return;
	}
	if (!is_app && !member_find_node_by_name(n->member, from)) {
		if (app_status(n, from).state == APP_IS_SUSPENDED)
			apps_reply_unknown_app_error(n, r, from);
		else
			ctl_fail(r, CTL_FAILED, "list them with `netctl apps` and `netctl nodes`",
				 "%s: no such application or node", from);
		return;
	}
	snprintf(q.from, sizeof(q.from), "%s", from);
	snprintf(q.home, sizeof(q.home), "%s", is_app ? app_home_node(n, &v) : from);
	snprintf(q.node, sizeof(q.node), "%s", is_app ? member_node_name(n->member, v.node) : from);
	q.is_app = is_app;
	q.mode = app_localhost_mode(n, &v);
	if (q.mode == STREAMS_AUTO)
		ask_node(&q);
	else
		answer(&q);
}

void home_explain_start(struct netd *n)
{
	ctl_register_command(n->ctl, "explain-local", CTL_MEMBER, ctl_explain, n);
}
