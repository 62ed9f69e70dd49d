// SPDX-License-Identifier: GPL-2.0
/*
 * Resolves localhost ports by home node, and tells ssi-streams whether any application is away from its
 * home.
 */
#include "homes.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/proto/messages/streams.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/socket_tracking.h"
#include "userland/netd/datapath/vips/vips.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/tables/engine/nodes.h"
#include "userland/netd/streams/away_ports.h"
#include "userland/netd/streams/cut.h"
#include "userland/netd/streams/home_explain.h"
#include "userland/netd/streams/route_lease.h"
#include "userland/netd/streams/served.h"
#include "userland/netd/streams/streams.h"
#include "userland/netd/streams/waiting.h"

#define SETTLE_MS 10000 /* counted from the first query */
#define RELAYS_MS 2000	/* how long a node's mode is cached */

/* Returns false unless an application listens under this key, on the address or on all addresses. */
static bool read_listener(struct netd *n, const struct port_claim_key *k, const struct ipaddr *address,
			  struct port_claim_record *v, struct app_record *app)
{
	const struct kddm_object *port = kddm_find_object(n->sets.ports, k, sizeof(*k));
	struct ipaddr four, six;

	if (!port)
		return false;
	tables_copy_value_zero_padded(port, v, sizeof(*v));
	if (v->flags & PORT_SOURCE || !*v->app || !tables_read_app_record(&n->sets, v->app, app, nullptr))
		return false;
	four = ipaddr_of(DIP_INET, v->addr);
	six = ipaddr_of(DIP_INET6, v->addr6);
	return (k->vip == PORT_VIP_LOCAL && !k->address) || (ipaddr_any(&four) && ipaddr_any(&six)) ||
	       ipaddr_equal(&four, address) || ipaddr_equal(&six, address);
}

/* Is this port claimed by an application with the given home? If so, fill in *out. */
static bool claimed_from_home(struct netd *n, const char *home, const struct port_claim_key *k,
			      const struct ipaddr *address, struct homes_route *out)
{
	struct port_claim_record v;
	struct app_record app;

	if (!read_listener(n, k, address, &v, &app) || strcmp(app_home_node(n, &app), home))
		return false;
	*out = (struct homes_route){app.node, app.state == APP_MOVING || v.state == PORT_HOLD};
	memcpy(out->app, v.app, sizeof(out->app));
	return true;
}

static bool claimed_on_any_node(struct netd *n, const char *home, const struct localhost_port *to,
				uint16_t address_key, struct homes_route *out)
{
	struct port_claim_key k = {PORT_VIP_LOCAL, to->proto, to->port, .address = address_key};

	for (k.node = 1; k.node <= NODES_MAX; k.node++)
		if (claimed_from_home(n, home, &k, &to->address, out))
			return true;
	return false;
}

/*
 * Find an application with this home that listens on the address, or else on all addresses. The latter has
 * claimed the port on the VIPs, unless it appears on none.
 */
static bool find_listener(struct netd *n, const char *home, const struct localhost_port *to,
			  struct homes_route *out)
{
	struct port_claim_key k = {.proto = to->proto, .port = to->port};

	if (claimed_on_any_node(n, home, to, claims_loopback_address_key(&to->address), out) ||
	    claimed_on_any_node(n, home, to, 0, out))
		return true;
	for (k.vip = 0; k.vip < DATAPATH_VIPS; k.vip++) {
		k.node = 0;
		if (claimed_from_home(n, home, &k, &to->address, out))
			return true;
		/* a backend of a load-balanced port, named after its first node */
		k.node = (uint16_t)member_find_node_by_name(n->member, home);
		if (k.node && claimed_from_home(n, home, &k, &to->address, out))
			return true;
	}
	return false;
}

/* Is the node's loopback-only listener an application with another home? It is hidden from clients with this home. */
static bool has_foreign_listener(struct netd *n, const char *home, uint32_t node,
				 const struct localhost_port *to)
{
	const uint16_t keys[] = {claims_loopback_address_key(&to->address), 0};
	struct port_claim_key k = {PORT_VIP_LOCAL, to->proto, to->port, (uint16_t)node};
	struct port_claim_record v;
	struct app_record app;

	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		k.address = keys[i];
		if (read_listener(n, &k, &to->address, &v, &app))
			return strcmp(app_home_node(n, &app), home);
	}
	return false;
}

struct homes_route homes_route(struct netd *n, const char *home, struct localhost_port to)
{
	/* 0 for a private home or a removed node */
	const uint32_t node = n->member ? member_find_node_by_name(n->member, home) : 0;
	const int last = to.address.family ? 0 : 1; /* without a family, both addresses are tried */
	struct homes_route way = {};

	for (int i = 0; n->member && i <= last; i++) {
		if (last)
			to.address = localhost_addresses[i];
		if (find_listener(n, home, &to, &way))
			break;
		if (node && member_node_is_alive(n->member, node) &&
		    !has_foreign_listener(n, home, node, &to))
			way.node = node;
	}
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

/* A `stream-port` request whose answer depends on another node's mode. */
struct query {
	struct netd *netd;
	struct ctl_request *request;
	uint32_t node;
};

static uint64_t relays_until_ms[NODES_MAX + 1]; /* by uv_now(); saves a round trip per connection */

static void on_node_reply(void *arg, int status, json_t *reply)
{
	_free_ struct query *q = arg;
	struct netd *n = q->netd;

	relay_cuts_note_result(n, q->node, status);
	if (status < 0 || !n->member) {
		answer(q->request, "later", nullptr);
	} else if (localhost_reply_has_relay_enabled(reply)) {
		relays_until_ms[q->node] = uv_now(n->loop) + RELAYS_MS;
		answer(q->request, "there", member_node_name(n->member, q->node));
	} else {
		answer(q->request, "ended", nullptr);
	}
}

/* The lease ends when the node's mode must be checked again. */
static void answer_with_lease(struct netd *n, struct ctl_request *r, uint32_t node)
{
	route_lease_set_map(ctl_take_received_fd(r));
	if (route_lease_fd() >= 0)
		ctl_attach_fd_to_reply(r, route_lease_fd());
	ctl_reply_ok(r, json_pack("[{ss ss si}]", "state", "there", "node", member_node_name(n->member, node),
				  "lease_ms", (int)(relays_until_ms[node] - uv_now(n->loop))));
}

/* A node in the mode stay relays nothing, so its clients are refused instead of waiting. */
static void answer_node(struct netd *n, struct ctl_request *r, uint32_t node, bool may_lease)
{
	const bool is_own = node == member_own_node_number(n->member);
	json_auto_t *request = nullptr;
	struct query *q;

	if (is_own || uv_now(n->loop) < relays_until_ms[node]) {
		if (may_lease && !is_own)
			answer_with_lease(n, r, node);
		else
			answer(r, "there", member_node_name(n->member, node));
		return;
	}
	request = json_object();
	q = must(malloc(sizeof(*q)));
	*q = (struct query){n, r, node};
	peer_call(n->peers, node, SERVED_REQUEST, request, SERVED_MS, on_node_reply, q);
}

/* COMPAT(0.6): its ssi-streams names no address, so any application's claim for the port supplies one. */
static struct ipaddr guess_address(struct netd *n, const char *home, const struct localhost_port *to)
{
	const struct kddm_object *obj;
	struct port_claim_record v;
	struct app_record app;

	kddm_for_each(n->sets.ports, obj)
	{
		const struct port_claim_key *k = obj->key;

		if (k->vip != PORT_VIP_LOCAL || k->proto != to->proto || k->port != to->port)
			continue;
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (*v.addr && tables_read_app_record(&n->sets, v.app, &app, nullptr) &&
		    !strcmp(app_home_node(n, &app), home))
			return ipaddr_of(DIP_INET, v.addr);
	}
	return (struct ipaddr){};
}

static struct localhost_port port_of(struct netd *n, const struct port_query *given)
{
	struct localhost_port to = {.proto = given->udp ? IPPROTO_UDP : IPPROTO_TCP,
				    .port = (uint16_t)given->port};
	struct in6_addr six;

	if (given->address && inet_pton(AF_INET6, given->address, &six) == 1)
		to.address = IN6_IS_ADDR_V4MAPPED(&six) ? ipaddr_of(DIP_INET, six.s6_addr + 12)
							: ipaddr_of(DIP_INET6, &six);
	else if (n->member)
		to.address = guess_address(n, given->home ?: "", &to);
	return to;
}

static void note_if_home_is_dead(struct netd *n, const struct port_query *given)
{
	const uint32_t home = n->member ? member_find_node_by_name(n->member, given->home ?: "") : 0;

	if (home && !member_node_is_alive(n->member, home) && given->app && *given->app)
		localhost_waits_note(n, given->app, home, (uint16_t)given->port);
}

static void ctl_port(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const struct port_query given = DECODE(port_query, args);
	struct homes_route way;

	if (!given.port) {
		ctl_fail(r, CTL_USAGE, REMEDY_VERSIONS, "the port is missing");
		return;
	}
	way = homes_route(n, given.home ?: "", port_of(n, &given));
	if ((way.moves && !is_precopying(n, way.app)) || is_early(n)) {
		answer(r, "later", nullptr);
	} else if (way.node && (*way.app || way.node != member_own_node_number(n->member))) {
		answer_node(n, r, way.node, !way.moves && !given.udp);
	} else { /* ssi-streams has already checked this node */
		note_if_home_is_dead(n, &given);
		answer(r, "ended", nullptr);
	}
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
	route_lease_revoke();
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
	datapath_track_sockets(n->datapath);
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
	localhost_waits_start(n);
	return kddm_add_observer(n->sets.apps, &app_linker, n) ?: route_lease_start(n) ?: remote_ports_file_start_updates(n);
}
