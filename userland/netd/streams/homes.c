// SPDX-License-Identifier: GPL-2.0
/*
 * Resolves localhost ports by home node, and tells ssi-streams whether any application is away from its
 * home.
 */
#include "homes.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/proto/messages/streams.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/vips/vips.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/tables/engine/nodes.h"
#include "userland/netd/streams/away_ports.h"
#include "userland/netd/streams/cut.h"
#include "userland/netd/streams/home_explain.h"
#include "userland/netd/streams/served.h"
#include "userland/netd/streams/streams.h"

#define SETTLE_MS 10000 /* counted from the first query */
#define RELAYS_MS 2000	/* how long a node's mode is cached */

struct place {
	uint32_t node; /* 0 if there is no listener */
	bool moves;    /* migrating, so its final node is not yet known */
	char app[APP_NAME_MAX];
};

/* Is this port claimed by an application with the given home? If so, fill in *out. */
static bool claimed_from_home(struct netd *n, const char *home, const struct port_claim_key *k,
			      struct place *out)
{
	const struct kddm_object *port = kddm_find_object(n->sets.ports, k, sizeof(*k));
	struct port_claim_record v;
	struct app_record app;

	if (!port)
		return false;
	tables_copy_value_zero_padded(port, &v, sizeof(v));
	if (v.flags & PORT_SOURCE || !*v.app || !tables_read_app_record(&n->sets, v.app, &app, nullptr) ||
	    strcmp(app_home_node(n, &app), home))
		return false;
	*out = (struct place){app.node, app.state == APP_MOVING || v.state == PORT_HOLD};
	memcpy(out->app, v.app, sizeof(out->app));
	return true;
}

/*
 * Find an application with this home that listens on its node's loopback address or on a VIP. The latter is
 * reachable through loopback as well.
 */
static struct place find_listener(struct netd *n, const char *home, uint8_t proto, uint16_t port)
{
	struct port_claim_key k = {.proto = proto, .port = port, .vip = PORT_VIP_LOCAL};
	struct place p = {0};

	for (uint32_t node = 1; node <= NODES_MAX; node++) {
		k.node = (uint16_t)node;
		if (claimed_from_home(n, home, &k, &p))
			return p;
	}
	for (k.vip = 0; k.vip < DATAPATH_VIPS; k.vip++) {
		k.node = 0;
		if (claimed_from_home(n, home, &k, &p))
			return p;
		/* a backend of a load-balanced port, named after its first node */
		k.node = (uint16_t)member_find_node_by_name(n->member, home);
		if (k.node && claimed_from_home(n, home, &k, &p))
			return p;
	}
	return p;
}

/*
 * Is the node's loopback-only listener on this port an application that uses only a different home's
 * localhost? Such a listener is hidden from clients with this home.
 */
static bool has_foreign_listener(struct netd *n, const char *home, uint32_t node, uint8_t proto,
				 uint16_t port)
{
	const struct port_claim_key k = {
		.proto = proto, .port = port, .vip = PORT_VIP_LOCAL, .node = (uint16_t)node};
	const struct kddm_object *obj = kddm_find_object(n->sets.ports, &k, sizeof(k));
	struct port_claim_record v;
	struct app_record app;

	if (!obj)
		return false;
	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	return *v.app && tables_read_app_record(&n->sets, v.app, &app, nullptr) &&
	       strcmp(app_home_node(n, &app), home) && app_localhost_mode(n, &app) == STREAMS_FOLLOW;
}

struct homes_route homes_route(struct netd *n, const char *home, uint8_t proto, uint16_t port)
{
	/* 0 for a group name or a removed node */
	uint32_t node = n->member ? member_find_node_by_name(n->member, home) : 0;
	struct place p = n->member ? find_listener(n, home, proto, port) : (struct place){0};
	struct homes_route way = {.moves = p.moves, .node = p.node};

	memcpy(way.app, p.app, sizeof(way.app));
	if (!way.node && node && member_node_is_alive(n->member, node) &&
	    !has_foreign_listener(n, home, node, proto, port))
		way.node = node;
	return way;
}

static void answer(struct ctl_request *r, const char *state, const char *node)
{
	ctl_reply_ok(r, json_pack("[{ss ss*}]", "state", state, "node", node));
}

/*
 * Defer answers until the cluster state is known, which normally takes one short election. The wait is
 * limited, so that connections to closed ports do not hang when there is no quorum.
 */
static bool is_early(const struct netd *n)
{
	static uint64_t since;

	since = since ?: uv_now(n->loop);
	return !apps_initial_reconcile_is_done(n) && uv_now(n->loop) - since < SETTLE_MS;
}

/* Before its freeze, a migrating application still serves new clients on the source node. */
static bool is_precopying(struct netd *n, const char *app)
{
	struct migration_record m;

	return tables_read_migration_record(&n->sets, app, &m, nullptr) && m.step == MOVE_PREPARED &&
	       !m.still_ms;
}

/* A `stream-port` request whose answer depends on another node. */
struct query {
	struct netd *netd;
	struct ctl_request *request;
	uint32_t node;
	uint32_t near; /* a node that takes precedence over `node` if it serves `name`, or 0 */
	char name[32];
};

static uint64_t relays_until_ms[NODES_MAX + 1]; /* by uv_now(); saves a round trip per connection */

static void answer_node(struct netd *n, struct ctl_request *r, uint32_t node);

static void on_node_reply(void *arg, int status, json_t *reply)
{
	struct query *q = arg;
	struct netd *n = q->netd;

	relay_cuts_note_result(n, q->near ?: q->node, status);
	if (status < 0 || !n->member) {
		answer(q->request, "later", nullptr);
	} else if (q->near) {
		answer_node(n, q->request,
			    json_object_get(DECODE(localhost_reply, reply).names, q->name) ? q->near
											   : q->node);
	} else if (localhost_reply_has_relay_enabled(reply)) {
		relays_until_ms[q->node] = uv_now(n->loop) + RELAYS_MS;
		answer_node(n, q->request, q->node);
	} else {
		answer(q->request, "ended", nullptr);
	}
	free(q);
}

static void ask_node(const struct query *q, const char *home)
{
	json_t *request = ENCODE(localhost_request, .home = home);
	struct query *copy = must(malloc(sizeof(*copy)));

	*copy = *q;
	peer_call(q->netd->peers, q->near ?: q->node, SERVED_REQUEST, request, SERVED_MS, on_node_reply,
		  copy);
	json_decref(request);
}

/* The mode auto must coexist with nodes that relay nothing. Their clients are refused instead of waiting. */
static void answer_node(struct netd *n, struct ctl_request *r, uint32_t node)
{
	if (node_localhost_mode(n) == STREAMS_AUTO && node != member_own_node_number(n->member) &&
	    uv_now(n->loop) >= relays_until_ms[node])
		ask_node(&(struct query){n, r, node}, nullptr);
	else
		answer(r, "there", member_node_name(n->member, node));
}

/* The node `near` takes precedence, unless its server is an application that has since migrated. */
static void ctl_port(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const struct port_query given = DECODE(port_query, args);
	const char *home = given.home ?: "", *near = given.near ?: "";
	uint16_t port = (uint16_t)given.port;
	uint8_t proto = given.udp ? IPPROTO_UDP : IPPROTO_TCP;
	struct query q = {n, r, .near = n->member ? member_find_node_by_name(n->member, near) : 0};
	struct homes_route way;

	if (!port) {
		ctl_fail(r, CTL_USAGE, REMEDY_VERSIONS, "the port is missing");
		return;
	}
	way = homes_route(n, home, proto, port);
	q.node = way.node;
	snprintf(q.name, sizeof(q.name), SERVED_PORT, port, "");
	if (q.near && (q.near == way.node || !member_node_is_alive(n->member, q.near)))
		q.near = 0;
	if ((way.moves && !is_precopying(n, way.app)) || is_early(n))
		answer(r, "later", nullptr);
	else if (q.near && *way.app)
		ask_node(&q, home);
	else if (q.near)
		answer_node(n, r, q.near);
	else if (!way.node || (!*way.app && way.node == member_own_node_number(n->member)))
		answer(r, "ended", nullptr); /* ssi-streams has already checked this node */
	else
		answer_node(n, r, way.node);
}

/* ---- track whether applications are away from their home node ---- */

/*
 * This includes applications that run here and have another home node, so that ssi-streams learns of them
 * at startup.
 */
bool homes_away(struct netd *n)
{
	const char *name = member_own_node_name(n->member);
	uint32_t self = member_find_node_by_name(
		n->member, name); /* member_own_node_number() is not yet valid right after startup */
	const struct kddm_object *obj;
	struct app_record v;

	if (node_localhost_mode(n) == STREAMS_STAY) /* localhost is node-local */
		return false;
	kddm_for_each(n->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if ((strcmp(app_home_node(n, &v), name) == 0) != (v.node == self))
			return true;
	}
	return false;
}

static bool changed;
static int reported_away = -1; /* last homes_away() value sent to ssi-streams; -1 if unknown */
static enum streams_mode reported_mode;

void homes_leave(void)
{
	reported_away = -1;
	remote_ports_file_remove();
}

static void app_inserted(void *arg, const struct kddm_object *obj)
{
	changed = true;
}

static void app_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	changed = true;
}

static void apps_reset(void *arg)
{
	changed = true;
}

static void apps_changed(void *arg, uint64_t index)
{
	struct netd *n = arg;
	enum streams_mode mode;
	bool away;

	if (!changed)
		return;
	changed = false;
	away = homes_away(n);
	mode = node_localhost_mode(n);
	if (away == reported_away && mode == reported_mode)
		return;
	if (away)
		streams_wake(n);
	else /* no effect unless ssi-streams is running */
		streams_tell_here(member_own_node_name(n->member), mode, false);
	reported_away = away;
	reported_mode = mode;
}

static const struct kddm_observer_ops app_linker = {
	.insert = app_inserted,
	.update = app_updated,
	.remove = app_inserted,
	.reset = apps_reset,
	.entry_done = apps_changed,
};

int homes_start(struct netd *n)
{
	ctl_register_command(n->ctl, "stream-port", CTL_ROOT | CTL_OFTEN | CTL_EARLY, ctl_port, n);
	home_explain_start(n);
	return kddm_add_observer(n->sets.apps, &app_linker, n) ?: remote_ports_file_start_updates(n);
}
