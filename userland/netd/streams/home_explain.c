// SPDX-License-Identifier: GPL-2.0
/* Implements the `explain-local` command: where a connection to localhost is routed, and why. */
#include "userland/lib/proto/messages/streams.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/streams/home_explain.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/streams/homes.h"
#include "userland/netd/streams/served.h"

/* The client is an application or an ordinary program on a node. */
struct question {
	struct netd *netd;
	struct ctl_request *request;
	char from[APP_NAME_MAX], home[NODE_NAME_MAX], node[NODE_NAME_MAX];
	struct localhost_port to;
	char path[sizeof(struct sockaddr_un)]; /* "" for a port */
	struct homes_route way;
};

struct reason {
	const char *name, *text;
};

static const struct reason stays = {"NODE",
				    "localhost is node-local because the node's streams mode is stay"};
static const struct reason current = {
	"CURRENT_NODE", "an application with another home listens on all addresses of the client's node"};
static const struct reason own = {"OWN_SERVICE",
				  "this is a per-node service, and the client's current node has it"};
static const struct reason moves = {"MOVES", "the application that listens there is migrating; clients wait"};
static const struct reason same = {"SAME_HOME", "an application with the same home listens there"};
static const struct reason at_home = {"AT_HOME", "a program on the home node listens there"};
static const struct reason path_of_same = {"SAME_HOME",
					   "an application with the same home has this socket or named pipe"};
static const struct reason path_at_home = {"AT_HOME", "the home node has this socket or named pipe"};
static const struct reason nobody_here = {
	"NOBODY", "the connection is refused: this path belongs to the client's current node, where no "
		  "server listens on it"};
static const struct reason nobody = {
	"NOBODY", "the connection is refused: no server in the client's localhost listens there"};
static const struct reason no_home = {"NOBODY", "the connection is refused: no application with this home "
						"listens there, and the home is not a live node"};
static const struct reason no_relay = {
	"NOBODY", "the connection is refused: the server's node has the streams mode stay"};

/* Frees `q`. */
static void answer(struct question *q, const struct reason *reason, const char *node, const char *app)
{
	const struct reason *why = !*q->path		? reason
				   : reason == &same	? &path_of_same
				   : reason == &at_home ? &path_at_home
							: reason;
	json_t *o = json_pack("{ss ss ss ss ss ss ss ss}", "from", q->from, "on", q->node, "home", q->home,
			      "proto",
			      *q->path			   ? "unix"
			      : q->to.proto == IPPROTO_UDP ? "udp"
							   : "tcp",
			      "node", node, "app", app ?: "", "reason", why->name, "text", why->text);

	json_object_set_new(o, *q->path ? "path" : "port",
			    *q->path ? json_string(q->path) : json_integer(q->to.port));
	ctl_reply_ok(q->request, json_pack("[o]", o));
	free(q);
}

/* `done` must free `q`. */
static void ask(struct question *q, uint32_t node, const char *client, peer_answer_fn *done)
{
	json_auto_t *request = ENCODE(localhost_request, .home = q->home, .app = client,
				      .address = q->to.address.family ? ipaddr_text(&q->to.address) : nullptr,
				      .port = q->to.port, .udp = q->to.proto == IPPROTO_UDP,
				      .path = *q->path ? q->path : nullptr);

	peer_call(q->netd->peers, node, SERVED_REQUEST, request, SERVED_MS, done, q);
}

/* Fails the request and frees `q`, unless the node has told whether it has a server. */
static bool has_answered(struct question *q, int status, json_t *reply, const char *node)
{
	if (status < 0 || !q->netd->member)
		ctl_fail(q->request, CTL_FAILED, "see `netctl nodes`", "%s does not answer", node);
	else if (DECODE(localhost_reply, reply).listens == MAYBE_ABSENT) /* COMPAT(0.6) */
		ctl_fail(q->request, CTL_FAILED, "upgrade that node", "%s cannot look for the server", node);
	else
		return true;
	free(q);
	return false;
}

static void on_server_node_reply(void *arg, int status, json_t *reply)
{
	struct question *q = arg;
	const char *node = q->netd->member ? member_node_name(q->netd->member, q->way.node)
					   : "the server's node";
	const struct localhost_reply server = DECODE(localhost_reply, reply);

	if (!has_answered(q, status, reply, node))
		return;
	if (!localhost_reply_has_relay_enabled(reply))
		answer(q, &no_relay, "", "");
	else if (server.listens == MAYBE_TRUE)
		answer(q, *q->way.app ? &same : &at_home, node, q->way.app);
	else
		answer(q, &nobody, "", "");
}

/* The reason for a server that the client reaches on its own node. */
static const struct reason *explain_local_server(const struct question *q, const char *app)
{
	const char *home = q->node;
	struct app_record v;

	if (app && tables_read_app_record(&q->netd->sets, app, &v, nullptr)) {
		home = app_home_node(q->netd, &v);
		if (!strcmp(home, q->home))
			return &same;
	}
	return strcmp(q->home, q->node) ? &own : strcmp(home, q->node) ? &current : &at_home;
}

static struct homes_route route_of(const struct question *q)
{
	const uint32_t home = member_find_node_by_name(q->netd->member, q->home);

	if (!*q->path)
		return homes_route(q->netd, q->home, q->to);
	return (struct homes_route){home && member_node_is_alive(q->netd->member, home) ? home : 0};
}

/* `app` is "" for a program of the home node. */
static void answer_listed(struct question *q, const char *app)
{
	const struct app_status status = app_status(q->netd, app);

	if (!*app)
		answer(q, &at_home, q->home, "");
	else
		answer(q, status.state == APP_IS_MIGRATING ? &moves : &same,
		       member_node_name(q->netd->member, status.node), app);
}

static void on_client_node_reply(void *arg, int status, json_t *reply)
{
	struct question *q = arg;
	const struct localhost_reply here = DECODE(localhost_reply, reply);
	const bool has_server = here.listens == MAYBE_TRUE &&
				(!*q->path || here.per_node || !strcmp(q->home, q->node));

	if (!has_answered(q, status, reply, q->node))
		return;
	q->way = route_of(q);
	if (!localhost_reply_has_relay_enabled(reply))
		answer(q, here.listens == MAYBE_TRUE ? &stays : &nobody,
		       here.listens == MAYBE_TRUE ? q->node : "", here.app);
	else if (q->way.moves)
		answer(q, &moves, member_node_name(q->netd->member, q->way.node), q->way.app);
	else if (here.server)
		answer_listed(q, here.server);
	else if (has_server)
		answer(q, explain_local_server(q, here.app), q->node, here.app);
	else if (*q->path && here.per_node)
		answer(q, &nobody_here, "", "");
	else if (q->way.node)
		ask(q, q->way.node, nullptr, on_server_node_reply);
	else
		answer(q,
		       member_node_is_alive(q->netd->member,
					    member_find_node_by_name(q->netd->member, q->home))
			       ? &nobody
			       : &no_home,
		       "", "");
}

/* Removes empty, "." and ".." components. The files may be on another node, so symlinks are not followed. */
static void simplify_path(char *path)
{
	char *to = path;
	size_t len;

	for (const char *at = path; *at; at += len + 1) {
		len = strcspn(at + 1, "/");
		if (len == 2 && !strncmp(at, "/..", 3))
			to = memrchr(path, '/', (size_t)(to - path)) ?: path;
		else if (len > 1 || (len == 1 && at[1] != '.'))
			to = (char *)memmove(to, at, len + 1) + len + 1;
	}
	to[to == path] = '\0';
}

static bool read_path(const char *path, struct question *q)
{
	if (snprintf(q->path, sizeof(q->path), "%s", path) >= (int)sizeof(q->path))
		return false;
	if (*path == '/')
		simplify_path(q->path);
	return *path == '/' || *path == '@';
}

static bool read_name(const struct explain_local_arguments *given, struct question *q)
{
	q->to = (struct localhost_port){.proto = given->udp ? IPPROTO_UDP : IPPROTO_TCP,
					.port = (uint16_t)given->port};
	if (given->path)
		return read_path(given->path, q);
	return given->port && (!given->address || (ipaddr_parse(given->address, &q->to.address) &&
						   ipaddr_loopback(&q->to.address)));
}

static void ctl_explain(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const struct explain_local_arguments given = DECODE(explain_local_arguments, args);
	const char *from = given.from ?: "";
	struct question q = {n, r}, *copy;
	struct app_record v = {0};
	bool is_app = tables_read_app_record(&n->sets, from, &v, nullptr);

	if (!read_name(&given, &q)) {
		ctl_fail(r, CTL_USAGE,
			 "use localhost:PORT, a loopback address with a port, an absolute path or @NAME",
			 "invalid local name");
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
	copy = must(malloc(sizeof(*copy)));
	*copy = q;
	ask(copy, member_find_node_by_name(n->member, q.node), from, on_client_node_reply);
}

void home_explain_start(struct netd *n)
{
	ctl_register_command(n->ctl, "explain-local", CTL_MEMBER, ctl_explain, n);
}
