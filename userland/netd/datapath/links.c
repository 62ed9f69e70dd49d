// SPDX-License-Identifier: GPL-2.0
#include "links.h"

#include <string.h>

#include "datapath_int.h"
#include "reach.h"
#include "userland/netd/datapath/director/front_entries.h"

uint32_t vip_mask_with_link_up_on_node(const struct datapath *dp, uint32_t node)
{
	struct link_entry link;
	uint32_t vips = 0;

	for (int i = 0; dp && i < DATAPATH_VIPS; i++)
		if (dp->vips[i].used && link_entry_get(dp, &dp->vips[i], node, &link))
			vips |= 1u << i;
	return vips;
}

static bool any_node_has_link(const struct datapath *dp, const struct vip *v)
{
	const struct kddm_object *obj;
	struct link_entry link;

	kddm_for_each(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		if (link_entry_get(dp, v, info->number, &link))
			return true;
	}
	return false;
}

uint32_t vip_mask_with_link_lost_on_node(const struct datapath *dp, uint32_t node)
{
	struct fault_entry fault;
	uint32_t vips = 0;

	for (int i = 0; dp && i < DATAPATH_VIPS; i++) {
		const struct vip *v = &dp->vips[i];

		if (v->used && fault_entry_get(dp, v, node, &fault) &&
		    !strcmp(fault.cause, reachability_fault_cause_name(REACH_LINK)) &&
		    any_node_has_link(dp, v))
			vips |= 1u << i;
	}
	return vips;
}

uint32_t vip_mask_used_by_app(const struct datapath *dp, const char *app)
{
	const struct kddm_object *obj;
	struct port_claim_record port;
	uint32_t vips = 0;

	if (!dp)
		return 0;
	kddm_for_each(dp->netd->sets.ports, obj)
	{
		const struct port_claim_key *key = obj->key;

		tables_copy_value_zero_padded(obj, &port, sizeof(port));
		if (key->vip < DATAPATH_VIPS && !strcmp(port.app, app))
			vips |= 1u << key->vip;
	}
	return vips;
}
