// SPDX-License-Identifier: GPL-2.0
#include "director_tunnel.h"

#include <errno.h>
#include <string.h>

#include "userland/lib/kernel/net/ipsec.h"
#include "userland/netd/datapath/datapath_int.h"
#include "userland/netd/datapath/routed/routed.h"
#include "userland/netd/datapath/routed/uplinks.h"
#include "userland/netd/datapath/tunnel/tunnel_peers.h"
#include "userland/netd/system/vip/tunnel.h"

#define PIN	   "tunnel"
#define TCP_HEADER 20

static bool is_behind_router(const struct vip *v)
{
	return v->far || v->value.mode == VIP_TUNNEL;
}

bool director_tunnel_reaches(const struct vip *v, const struct link_entry *peer)
{
	if (vip_is_routed(v))
		return !v->segment.family || !ipaddr_equal(&v->segment, &peer->segment);
	return is_behind_router(v) || peer->far;
}

/*
 * Returns the ifindex or -errno. The filter program is attached before the link goes up, so that no other
 * traffic gets in.
 */
static int open_device(struct datapath *dp)
{
	int index = tunnel_make(dp->rtnl);

	if (index < 0)
		return index;
	if (vips_hooks_attach_tunnel(dp, index, PIN))
		return -EIO;
	return rtnl_link_set_up(dp->rtnl, index) ?: index;
}

/* *index is the device's ifindex, or 0 until the device is needed. Returns 0 or -errno. */
static int reach_peers(struct datapath *dp, const struct vip *v, int *index)
{
	const struct kddm_object *obj;
	struct link_entry peer;
	int err;

	kddm_for_each(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		if (info->number == datapath_own_node_number(dp) ||
		    !link_entry_get(dp, v, info->number, &peer) || !director_tunnel_reaches(v, &peer))
			continue;
		if (!*index)
			*index = open_device(dp);
		err = *index < 0   ? *index
		      : info->ipv4 ? tunnel_peer(dp->rtnl, *index, peer.mac, info->ipv4)
				   : -EAFNOSUPPORT;
		if (err)
			return err;
	}
	return 0;
}

static uint16_t mss_of(const struct vip *v, bool has_esp)
{
	uint32_t around = TUNNEL_OVERHEAD + (has_esp ? IPSEC_FLOW_HEADS : 0) +
			  (v->key.family == DIP_INET ? 20 : 40) + TCP_HEADER;
	uint32_t mtu = uplinks_mtu(v);

	return is_behind_router(v) && mtu > around && mtu <= UINT16_MAX ? (uint16_t)(mtu - around) : 0;
}

void director_tunnel_apply(struct datapath *dp)
{
	const bool has_esp = tunnel_peers_any_encrypted(dp);
	int index = 0;

	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct vip *v = &dp->vips[i];
		union dip_addr own = ipaddr_dip(&v->own);

		if (!v->exposed)
			continue;
		dp->tunnel_error = reach_peers(dp, v, &index) ?: dp->tunnel_error;
		dip_vip_set_own_addr_tunnel_and_mss(dip_bpf_get_tables(dp->bpf), v->slot, &own,
						    index > 0 ? index : 0, mss_of(v, has_esp));
	}
	if (index > 0)
		tunnel_peers_update(dp, true);
	if (index || datapath_is_bringing_up_vips(dp))
		return;
	if (tunnel_remove(dp->rtnl) > 0)
		dip_bpf_detach_link(dp->bpf, PIN);
	tunnel_peers_update(dp, false);
}
