/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A cluster address with a front: what the adapters (tc, the module) need beside dip_steer().  As pure as that.
 *
 * The front tells the segment its own MAC for the address, so frames come to it alone, and dip_steer() has it send
 * them on.  Every node does so with what comes to its own MAC, front or not: nothing is lost while neighbours still
 * know the one before.  An adapter
 *
 *   for DIP_FORWARD      sends the frame by dip_hop() of result.node
 *   for result.also      sends a copy by dip_hop() of that, before it does what the verdict says
 *   for a frame that a program of this node sends to a VIP
 *                        calls dip_call() before dip_steer(), and then does the same
 *   for ARP and neighbour discovery of a VIP on their way out
 *                        does what dip_voice() says
 *   for a SYN from a VIP lowers its MSS to dip_net.mss, unless that is 0
 *
 * A frame that is sent on has this node's MAC as its source, and is not decided about again on its way out.
 */
#ifndef SSI_DIP_FRONT_H
#define SSI_DIP_FRONT_H

#include <ssi/dip_steer.h>

/* The way to another node. */
struct dip_hop {
	struct dip_peer to, from; /* the MACs of the frame */
	__u32 tunnel;		  /* the device to send it by; 0: the interface of the VIP */
};

/* 0: there is none. */
DIP_INLINE int dip_hop(const struct dip_conf *c, __u32 vip, __u32 node, struct dip_hop *hop)
{
	const struct dip_net *net = dip_net_of(c, vip);

	hop->to = dip_peer_of(net, node);
	hop->from = dip_peer_of(net, c->self);
	hop->tunnel = hop->to.flags & DIP_PEER_TUNNEL ? DIP_LOAD(net->tunnel_ifindex) : 0;
	return hop->to.word && hop->from.word && (hop->tunnel || !(hop->to.flags & DIP_PEER_TUNNEL));
}

/* Nobody hears the shared MAC, so each node is the front for its own programs: as if a client had sent it here. */
DIP_INLINE void dip_call(const struct dip_tables *t, struct dip_flow *f)
{
	const struct dip_vip *vip = dip_vip_find(t, f->family, &f->laddr);

	if (!vip || !(vip->flags & DIP_VIP_FRONT))
		return;
	f->eth = (const __u8 *)0;
	f->dmac = dip_mac(dip_peer_of(dip_net_of(t->conf, vip->index), t->conf->self).word);
	f->smac = 0;
}

/* How this node speaks as a VIP to its neighbours. */
enum dip_voice {
	DIP_VOICE_SHARED, /* it names the shared MAC */
	DIP_VOICE_FRONT,  /* it names its own: the kernel's frame stays as it is */
	DIP_VOICE_NODE,	  /* it asks as dip_net.own, for the answer must come back to this node */
	DIP_VOICE_NONE,	  /* another node is the front: the frame is dropped */
};

/* asks: an ARP request for another address, or a solicitation; else the frame tells where the VIP is. */
DIP_INLINE enum dip_voice dip_voice(const struct dip_vip *vip, int asks)
{
	if (!(vip->flags & DIP_VIP_FRONT))
		return DIP_VOICE_SHARED;
	if (asks)
		return DIP_VOICE_NODE;
	return vip->flags & DIP_VIP_SPEAKS ? DIP_VOICE_FRONT : DIP_VOICE_NONE;
}

/* Is a MAC that somebody tells for a VIP the cluster's? */
DIP_INLINE int dip_told_by_node(const struct dip_conf *c, const struct dip_vip *vip, __u64 mac)
{
	return mac == dip_mac(vip->word) || dip_peer_find(dip_net_of(c, vip->index), mac);
}

#endif /* SSI_DIP_FRONT_H */
