// SPDX-License-Identifier: GPL-2.0
#include "routed.h"

#include <stdio.h>

#include <ssi/dip_reasons.h>

#include "userland/lib/kernel/net/vip_routes.h"
#include "userland/netd/datapath/datapath_int.h"

bool routed_vip_exists(const struct datapath *dp)
{
	for (int i = 0; dp && i < DATAPATH_VIPS; i++)
		if (vip_is_routed(&dp->vips[i]))
			return true;
	return false;
}

struct routed_counts routed_read_counts(const struct datapath *dp, const struct vip *v)
{
	struct routed_counts counts = {};
	struct dip_stats stats;
	const __u64 *in = stats.reason[DIP_IN];

	if (!dp->bpf || !v->exposed || dip_bpf_read_vip_stats(dp->bpf, v->slot, &stats))
		return counts;
	for (int reason = 0; reason < DIP_REASONS_MAX; reason++)
		if (reason != DIP_R_PROBE && reason != DIP_R_NEIGHBOUR && reason != DIP_R_OVERHEARD)
			counts.received += in[reason];
	counts.forwarded = in[DIP_R_FORWARD] + in[DIP_R_FRAG_FORWARD];
	return counts;
}

/* A node without a lease cannot update its entry, so this node's own state is taken from the source. */
static enum route_state state_of(const struct datapath *dp, const struct vip *v, uint32_t node)
{
	return node == datapath_own_node_number(dp) ? routed_own_state(dp, v) : route_entry_get(dp, v, node);
}

void routed_name_announcers(const struct datapath *dp, const struct vip *v, char *text, size_t size)
{
	const struct kddm_object *obj;
	size_t len = 0;

	text[0] = '\0';
	kddm_for_each(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;
		const enum route_state state = state_of(dp, v, info->number);

		if (state >= ROUTE_ANNOUNCED && len < size)
			len += (size_t)snprintf(text + len, size - len, "%s%s%s", len ? ", " : "", info->name,
						state == ROUTE_PREFERRED ? " (preferred)" : "");
	}
}

bool routed_is_unannounced(const struct datapath *dp, const struct vip *v)
{
	char first[2];

	if (!vip_is_routed(v))
		return false;
	routed_name_announcers(dp, v, first, sizeof(first));
	return !first[0];
}

bool routed_node_gets_packets(const struct datapath *dp, uint32_t node, struct ipaddr *addr)
{
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		if (!vip_is_routed(&dp->vips[i]) || state_of(dp, &dp->vips[i], node) == ROUTE_NONE)
			continue;
		*addr = vip_ip_address(&dp->vips[i]);
		return true;
	}
	return false;
}

void routed_add_fields_to_node_json(const struct datapath *dp, const struct vip *v, json_t *o)
{
	struct routed_counts counts;

	if (!vip_is_routed(v))
		return;
	counts = routed_read_counts(dp, v);
	json_object_update_new(
		o, json_pack("{sb,sb,sI,sI}", "announces", routed_own_state(dp, v) >= ROUTE_ANNOUNCED,
			     "preferred", routed_own_state(dp, v) == ROUTE_PREFERRED, "received",
			     (json_int_t)counts.received, "forwarded", (json_int_t)counts.forwarded));
}

static void add_problem(json_t *list, json_t *text, const char *remedy)
{
	json_array_append_new(list, json_pack("{ss,so,ss}", "severity", "error", "problem", text, "remedy",
					      remedy));
}

void routed_append_status_problems(const struct datapath *dp, json_t *list)
{
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct ipaddr addr = vip_ip_address(&dp->vips[i]);

		if (routed_is_unannounced(dp, &dp->vips[i]))
			add_problem(list, json_sprintf("no node announces %s", ipaddr_text(&addr)),
				    "resume a drained node, or repair one that cannot serve the VIP; see "
				    "`netctl nodes` and `netctl vips`");
	}
	if (routed_last_error(dp))
		add_problem(list,
			    json_sprintf("cannot write the routing table %d: %s", VIP_ROUTES_TABLE,
					 strerror(-routed_last_error(dp))),
			    "use a kernel with CONFIG_IP_MULTIPLE_TABLES and CONFIG_IPV6_MULTIPLE_TABLES");
}
