// SPDX-License-Identifier: GPL-2.0
#include "routed.h"

#include <stdlib.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/kernel/net/vip_routes.h"
#include "userland/lib/util/log.h"
#include "userland/netd/datapath/datapath_int.h"
#include "userland/netd/datapath/ports/group_heartbeat.h"
#include "userland/netd/datapath/ports/sole_owner.h"
#include "userland/netd/datapath/serve/serve.h"
#include "userland/netd/membership/state/member_drain.h"

#define TICK_MS	 500  /* also limits how often short-lived ports can change the metric */
#define QUIET_MS 1500 /* without a packet to forward, after which the routers are taken to have converged */
#define LEASE_LEAD \
	16 /* ssi-fence deletes the routes in the last twentieth of a lease, so none is added then */

static_assert(VIP_ROUTES_PROTO == RTNL_PROTO, "all routes of netd have one protocol number");

struct own_route {
	enum route_state state;
	uint64_t forwarded; /* the counter, as last read */
	uint64_t busy_ms;   /* uv_now() when the node last had the route or forwarded a packet */
};

struct routed {
	struct beat tick;
	struct own_route own[DATAPATH_VIPS];
	struct sole_owner owners[DATAPATH_VIPS];
	bool is_decided; /* otherwise the routes are those of the previous netd */
	bool is_empty;	 /* the kernel's table is known to have no route */
	int error;
};

/* ---- the decision ---- */

static bool is_preferred(const struct datapath *dp, int index)
{
	return dp->routed->owners[index].node == datapath_own_node_number(dp);
}

static bool has_lease(const struct datapath *dp)
{
	const uint64_t lead_ns =
		member_get_setting_uint(dp->netd->member, "lease_ms") * 1000000ull / LEASE_LEAD;

	return !dp->outdated && dp->lease_ns > uv_hrtime() + lead_ns;
}

/* A node that reaches only some nodes would lose the packets for the others, so it is the last resort. */
static bool can_forward(const struct datapath *dp, const struct vip *v)
{
	const enum serve_role role = serve_state_of(dp, v, datapath_own_node_number(dp)).role;
	const struct kddm_object *obj;

	if (role != SERVE_BACKEND)
		return role < SERVE_BACKEND;
	kddm_for_each(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		if (serve_state_of(dp, v, info->number).role < SERVE_BACKEND &&
		    !member_node_is_drained(dp->netd->member, info->number))
			return false;
	}
	return true;
}

/* Returns NULL if this node must have the route. */
static const char *why_withdrawn(const struct datapath *dp, const struct vip *v)
{
	if (!vip_is_routed(v))
		return "the VIP is no longer routed";
	if (!dp->synced || !has_lease(dp))
		return "this node has no lease";
	if (member_node_is_drained(dp->netd->member, datapath_own_node_number(dp)))
		return "this node is drained";
	if (!v->exposed || v->link_lost || !can_forward(dp, v))
		return "this node cannot serve the VIP";
	return nullptr;
}

static enum route_state state_without_route(const struct datapath *dp, const struct vip *v,
					    struct own_route *own)
{
	const uint64_t now = uv_now(dp->netd->loop), forwarded = routed_read_counts(dp, v).forwarded;

	if (own->state >= ROUTE_ANNOUNCED || forwarded != own->forwarded)
		own->busy_ms = now;
	own->forwarded = forwarded;
	return own->busy_ms && now - own->busy_ms < QUIET_MS ? ROUTE_LEAVING : ROUTE_NONE;
}

/* ---- the kernel's table ---- */

/* The routes of the previous netd hold until this one knows better. ssi-fence limits that time. */
static bool is_starting(const struct datapath *dp)
{
	if (dp->routed->is_decided || (dp->lease_known && !dp->lease_ns))
		return false;
	return !dp->lease_known || datapath_state_busy(dp->state) || datapath_is_bringing_up_vips(dp);
}

static void write_routes(struct datapath *dp, const char *why[DATAPATH_VIPS])
{
	struct vip_route routes[DATAPATH_VIPS];
	struct routed *r = dp->routed;
	size_t n = 0;
	int err;

	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct ipaddr addr = vip_ip_address(&dp->vips[i]);

		if (why[i])
			continue;
		routes[n] = (struct vip_route){ipaddr_af(&addr), is_preferred(dp, i) ? VIP_METRIC_PREFERRED
										     : VIP_METRIC_NORMAL};
		memcpy(routes[n++].addr, addr.addr, sizeof(addr.addr));
	}
	err = n || !r->is_empty ? vip_routes_set(routes, n) : 0;
	if (err && err != r->error)
		log_err("cannot write the routing table %d: %s", VIP_ROUTES_TABLE, strerror(-err));
	r->error = err;
	r->is_empty = !n && !err;
}

static void set_state(struct datapath *dp, const struct vip *v, const char *why, struct own_route *own,
		      enum route_state state)
{
	const struct ipaddr addr = vip_ip_address(v);

	if (state == own->state)
		return;
	if (v->used && why && own->state >= ROUTE_ANNOUNCED)
		log_notice("the route to %s is withdrawn: %s", ipaddr_text(&addr), why);
	else if (!why && own->state < ROUTE_ANNOUNCED)
		log_notice("the route to %s is in table %d", ipaddr_text(&addr), VIP_ROUTES_TABLE);
	own->state = state;
	director_schedule_selection(dp);
}

void routed_update(struct datapath *dp)
{
	const char *why[DATAPATH_VIPS];
	struct routed *r = dp->routed;

	if (!r || is_starting(dp))
		return;
	if (!r->is_decided && routed_vip_exists(dp))
		sole_owners_find(dp, r->owners);
	r->is_decided = true;
	for (int i = 0; i < DATAPATH_VIPS; i++)
		why[i] = why_withdrawn(dp, &dp->vips[i]);
	write_routes(dp, why);
	for (int i = 0; i < DATAPATH_VIPS && !r->error; i++) {
		const struct vip *v = &dp->vips[i];

		set_state(dp, v, why[i], &r->own[i],
			  !vip_is_routed(v)	? ROUTE_NONE
			  : why[i]		? state_without_route(dp, v, &r->own[i])
			  : is_preferred(dp, i) ? ROUTE_PREFERRED
						: ROUTE_ANNOUNCED);
	}
}

enum route_state routed_own_state(const struct datapath *dp, const struct vip *v)
{
	if (dp->routed && dp->routed->is_decided)
		return dp->routed->own[v->value.index].state;
	return route_entry_get(dp, v, datapath_own_node_number(dp));
}

bool routed_publish(struct datapath *dp, struct kddm_batch *b, const struct vip *v)
{
	return route_entry_put(dp, b, v, routed_own_state(dp, v)) > 0;
}

int routed_last_error(const struct datapath *dp)
{
	return dp->routed ? dp->routed->error : 0;
}

/* ---- start and stop ---- */

/* The tick also restores a route that other software has deleted. */
static void on_tick(void *arg)
{
	struct datapath *dp = arg;
	const bool exists = routed_vip_exists(dp);

	if (exists)
		sole_owners_find(dp, dp->routed->owners);
	else
		memset(dp->routed->owners, 0, sizeof(dp->routed->owners));
	routed_update(dp);
	if (exists && dp->synced && dp->bpf && dp->groups.pulsed) /* the forwarding nodes may have changed */
		group_heartbeat_follow(dp);
}

void routed_start(struct datapath *dp)
{
	dp->routed = must(calloc(1, sizeof(*dp->routed)));
	dp->routed->tick = (struct beat){.every_ms = TICK_MS, .due = on_tick, .arg = dp};
	beat_start(&dp->routed->tick);
}

void routed_stop(struct datapath *dp)
{
	if (dp->routed)
		beat_stop(&dp->routed->tick);
	free(dp->routed);
	dp->routed = nullptr;
}
