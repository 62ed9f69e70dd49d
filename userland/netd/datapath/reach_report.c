// SPDX-License-Identifier: GPL-2.0
#include "reach.h"

#include <string.h>

#include "datapath_int.h"
#include "userland/netd/datapath/director/front_entries.h"

static const struct {
	const char *name, *remedy;
} causes[REACH_CAUSES] = {
	[REACH_FINE] = {"", "see `journalctl -u netd` on that node"}, /* also for causes of later releases */
	[REACH_TC_ORDER] = {"tc_order",
			    "run `systemctl restart netd` on that node to attach the data path first"},
	[REACH_NOT_STEERED] = {"not_steered", "look for other programs with `bpftool net` and `tc filter "
					      "show` on that node, or restart its netd"},
	[REACH_SWITCH] = {"switch", "check the switch's flooding and filters; a network that does not flood "
				    "needs `--mode front`"},
	[REACH_SEGMENT] = {"segment",
			   "check the cable, the VLAN and the XDP programs of that node's interface"},
	[REACH_TUNNEL] = {"tunnel", "open UDP port 7948 between the nodes"},
	[REACH_ROUTING] =
		{"routing",
		 "check `ip rule` and rp_filter on that node; other rules need a preference above 1"},
	[REACH_RESOLUTION] =
		{"resolution",
		 "check arp_ignore (at most 2), arp_filter, and the filters of the nodes and the switch"},
	[REACH_CONFLICT] = {"conflict", "remove the address from the host with that MAC"},
	[REACH_LINK] = {"link", "check the cable, the switch port and `ip link` on that node"},
};

const char *reachability_fault_cause_name(enum reach_cause cause)
{
	return causes[cause].name;
}

static const char *remedy_of(const char *name)
{
	for (int i = 0; i < REACH_CAUSES; i++)
		if (!strcmp(causes[i].name, name))
			return causes[i].remedy;
	return causes[REACH_FINE].remedy;
}

/* Returns the number of nodes with a fault. `list` may be NULL. */
static int list_faults(const struct datapath *dp, const struct vip *v, json_t *list)
{
	struct ipaddr addr = vip_ip_address(v);
	const struct kddm_object *obj;
	struct fault_entry e;
	int n = 0;

	kddm_for_each(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		if (!fault_entry_get(dp, v, info->number, &e))
			continue;
		n++;
		json_array_append_new(list, json_pack("{ss,so,ss}", "severity", "error", "problem",
						      json_sprintf("clients cannot reach %s on node %s: %s",
								   ipaddr_text(&addr), info->name, e.text),
						      "remedy", remedy_of(e.cause)));
	}
	return n;
}

bool reachability_vip_has_fault(const struct datapath *dp, const struct vip *v)
{
	return list_faults(dp, v, NULL) > 0;
}

void reachability_append_status_problems(const struct datapath *dp, json_t *list)
{
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (dp->vips[i].used)
			list_faults(dp, &dp->vips[i], list);
}
