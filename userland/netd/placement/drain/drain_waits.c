// SPDX-License-Identifier: GPL-2.0
/* The node's other duties, for which a drain waits after the applications have left. */
#include "drain_int.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/datapath/routed/routed.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/system/net/ipaddr.h"
#include "userland/netd/tables/engine/nodes.h"
#include "userland/netd/tables/records/shadow_table.h"

static constexpr unsigned int ROUTE_REPORT_MS = 1200; /* for a node to report that it forwards packets */
static constexpr unsigned int ROUTE_WAIT_MS =
	40000; /* longer than the 30 s for which BGP may delay an update */
static constexpr unsigned int ROUTE_SHUTDOWN_MS = 5000;
static constexpr unsigned int SHADOWS_MS = 30000; /* how long the shutdown of a node may wait for shadows */
static constexpr unsigned int CLOSED_MS =
	360000; /* longer than the kernel keeps the closed connection of a silent client */
static constexpr unsigned int CLOSED_SHUTDOWN_MS = 15000;
static constexpr unsigned int CLOSED_POLL_MS = 1500; /* until the node has noticed that they are finished */

static void set_vip_stayed(struct drain *d, const struct ipaddr *addr, const char *handover,
			   const char *reason, const char *remedy)
{
	const char *name = ipaddr_text(addr);

	drain_set_stayed(d, name, reason, remedy);
	json_object_set_new(json_object_get(d->stayed, name), "takeover", json_string(handover));
}

/*
 * Returns true while the node is still handing over its director role for a VIP. A VIP whose takeover
 * fails or is impossible is listed with the applications that stay.
 */
static bool drain_fronts(struct drain *d)
{
	struct ipaddr addr;
	enum datapath_handover is = datapath_get_director_handover_state(d->netd->datapath, d->node, &addr);

	if (is == HANDOVER_FAILED)
		set_vip_stayed(d, &addr, "failed", "a takeover hook fails on the new director",
			       "see `netctl status`");
	else if (is == HANDOVER_NOBODY)
		set_vip_stayed(d, &addr, "impossible", "no other node can be the director for this VIP",
			       "resume or start a node on the VIP's network");
	return is == HANDOVER_UNDER_WAY;
}

/*
 * Returns true while the routers still send the packets of a routed VIP to the node. The node can tell that only
 * once its applications have left, because it then forwards all packets.
 */
static bool drain_routes(struct drain *d)
{
	const uint64_t now = uv_now(d->netd->loop);
	struct ipaddr addr;

	if (!routed_vip_exists(d->netd->datapath))
		return false;
	d->emptied_ms = d->emptied_ms ?: now;
	if (now - d->emptied_ms < ROUTE_REPORT_MS)
		return true;
	if (!routed_node_gets_packets(d->netd->datapath, d->node, &addr))
		return false;
	if (now - d->emptied_ms < (d->is_shutdown ? ROUTE_SHUTDOWN_MS : ROUTE_WAIT_MS))
		return true;
	set_vip_stayed(d, &addr, "impossible", "the routers still send its packets to the node",
		       "check that the node's routing daemon withdraws the route, and remove static routes");
	return false;
}

bool drain_may_wait_for_shadows(struct drain *d)
{
	return !d->dry_run && (!d->is_shutdown || uv_now(d->netd->loop) - d->since_ms <= SHADOWS_MS);
}

void drain_tell_about_shadow(struct drain *d, const char *app, json_t *notice)
{
	if (!json_equal(notice, json_object_get(d->shadows, app)))
		ctl_send_event_to_client(d->request, json_pack("{ss ss sO*}", "what", "shadow", "app", app,
							       "notice", notice));
	json_object_set_new(d->shadows, app, notice);
}

/* Returns "" if the primary node can be expected to replace the shadow. */
static const char *why_shadow_stays(struct drain *d, const struct shadow_record *v)
{
	const struct node_info *primary =
		nodes_find_by_number(kddm_find_set_by_id(d->netd->kddm, NODES_TYPE_ID), v->app.node);

	if (!drain_may_wait_for_shadows(d))
		return "the shutdown cannot wait any longer";
	if (v->state != SHADOW_FOLLOWS) /* the drain migrates the application after its takeover */
		return "";
	return primary && primary->flags & NODE_AWAY ? "netd is stopped on the application's node"
						     : v->problem;
}

/* Returns true while a shadow on the node is being replaced. */
static bool drain_shadows(struct drain *d)
{
	const struct kddm_object *obj;
	char app[APP_NAME_MAX];
	bool waits = false;

	kddm_for_each(d->netd->sets.shadows, obj)
	{
		const struct shadow_record *v = obj->value;
		const char *why = why_shadow_stays(d, v);
		json_t *notice;

		if (v->usable.node != d->node)
			continue;
		tables_key_to_app_name(obj, app);
		waits |= !*why;
		notice = *why ? json_sprintf("the shadow of %s stays, and is lost if the node stops: %s", app,
					     why)
			      : json_sprintf("waiting until %s has a shadow on another node", app);
		drain_tell_about_shadow(d, app, notice);
	}
	return waits;
}

void drain_list_last_shadows(struct drain *d)
{
	const struct kddm_object *obj;
	char app[APP_NAME_MAX];
	json_t *entry;

	kddm_for_each(d->netd->sets.shadows, obj)
	{
		const struct shadow_record *v = obj->value;
		const char *why = why_shadow_stays(d, v);

		tables_key_to_app_name(obj, app);
		if (v->usable.node != d->node || !*why || drain_accepts(d, app, KIND_LAST_SHADOW))
			continue;
		entry = json_pack("{ss ss ss ss}", "app", app, "part", "shadow", "reason", why, "remedy",
				  "give another node room for it, or pass --accept last-shadow");
		json_object_set_new(d->stayed, app, error_set_kind(entry, KIND_LAST_SHADOW));
	}
}

/*
 * Returns true while the node's kernel is delivering the last data of a closed connection. A drained node removes the flow
 * exception once the client has acknowledged everything.
 */
static bool drain_closed_connections(struct drain *d)
{
	const uint64_t now = uv_now(d->netd->loop);
	const int64_t limit_ms = d->timeout_s >= 0 ? d->timeout_s * 1000
				 : d->is_shutdown  ? CLOSED_SHUTDOWN_MS
						   : CLOSED_MS;
	struct tcp_flow_exception_record v;
	const struct kddm_object *obj;

	/* COMPAT(0.6): its netd keeps the exception throughout TIME_WAIT. */
	if (!member_node_has_feature_level(d->netd->member, d->node, LEVEL_0_7))
		return false;
	kddm_for_each(d->netd->sets.flows, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (obj->owner != d->node || v.held || json_object_get(d->stayed, v.app))
			continue;
		d->closed_ms = d->closed_ms ?: now;
		if ((int64_t)(now - d->closed_ms) < limit_ms + CLOSED_POLL_MS) {
			if (now - d->closed_ms > CLOSED_POLL_MS)
				drain_tell_about_shadow(d, "",
							json_string("waiting until closed connections have "
								    "sent their last data"));
			return true;
		}
		if (d->timeout_s < 0)
			drain_set_stayed(
				d, v.app,
				"the node is still sending the last data of a connection that it has closed",
				"drain the node again, or use --drain-timeout; `netctl flows` lists the "
				"clients");
	}
	return false;
}

bool drain_awaits(struct drain *d)
{
	const struct kddm_object *obj;
	struct migration_record m;

	kddm_for_each(d->netd->sets.moves, obj)
	{
		tables_copy_value_zero_padded(obj, &m, sizeof(m));
		if (m.dst == d->node && m.step != MOVE_ABORTED)
			return true;
	}
	return drain_fronts(d) || drain_shadows(d) || drain_routes(d) || drain_closed_connections(d);
}
