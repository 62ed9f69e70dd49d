/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Helpers for VIPs in director mode (--mode front), used with dip_steer() by the tc programs and the dip
 * module. Like dip_steer(), they are pure functions.
 *
 * The director advertises its own MAC for the VIP, so only the director receives client frames, and
 * dip_steer() tells it where to forward them. Every node, director or not, forwards frames addressed to its
 * own MAC, so nothing is lost while neighbours still cache the MAC of the previous director. The caller
 * must handle these cases:
 *
 * - DIP_FORWARD: send the frame to the dip_hop() of result.node.
 * - result.also is set: send a copy to that node's dip_hop(), then apply the verdict.
 * - A local program sends to a VIP: call dip_call() before dip_steer(), then proceed as above.
 * - Outgoing ARP or neighbour discovery for a VIP: act as dip_voice() specifies.
 * - A SYN from a VIP: clamp its MSS to dip_net.mss, unless that is 0.
 *
 * A forwarded frame has this node's MAC as its source and is not steered again on egress.
 */
#ifndef SSI_DIP_FRONT_H
#define SSI_DIP_FRONT_H

#include <ssi/dip_steer.h>

/* Next-hop information for forwarding a frame to another node. */
struct dip_hop {
	struct dip_peer to, from; /* destination and source MAC */
	__u32 tunnel;		  /* ifindex of the tunnel device; 0 to use the VIP's interface */
};

/* Fill in *hop for the given node. Returns 0 if there is no path to that node. */
DIP_INLINE int dip_hop(const struct dip_conf *c, __u32 vip, __u32 node, struct dip_hop *hop)
{
	const struct dip_net *net = dip_net_of(c, vip);

	hop->to = dip_peer_of(net, node);
	hop->from = dip_peer_of(net, c->self);
	hop->tunnel = hop->to.flags & DIP_PEER_TUNNEL ? DIP_LOAD(net->tunnel_ifindex) : 0;
	return hop->to.word && hop->from.word && (hop->tunnel || !(hop->to.flags & DIP_PEER_TUNNEL));
}

/*
 * Prepare a packet from a local program to a VIP. In director mode no node receives the shared MAC, so each
 * node acts as the director for its own programs: treat the packet as if a client had sent it to this
 * node's MAC.
 */
DIP_INLINE void dip_call(const struct dip_tables *t, struct dip_flow *f)
{
	const struct dip_vip *vip = dip_vip_find(t, f->family, &f->laddr);

	if (!vip || !(vip->flags & DIP_VIP_FRONT))
		return;
	f->eth = (const __u8 *)0;
	f->dmac = dip_mac(dip_peer_of(dip_net_of(t->conf, vip->index), t->conf->self).word);
	f->smac = 0;
}

/* How to treat an outgoing ARP or neighbour discovery packet whose sender is a VIP. */
enum dip_voice {
	DIP_VOICE_SHARED, /* advertise the MAC that all nodes share */
	DIP_VOICE_FRONT,  /* advertise this node's MAC: leave the frame unchanged */
	DIP_VOICE_NODE,	  /* use dip_net.own as the sender, so that the reply reaches this node */
	DIP_VOICE_NONE,	  /* drop the frame, because another node is the director */
};

/*
 * `asks` is true for an ARP request for another address or a neighbour solicitation, and false for a packet
 * that advertises the VIP.
 */
DIP_INLINE enum dip_voice dip_voice(const struct dip_vip *vip, int asks)
{
	if (!(vip->flags & DIP_VIP_FRONT))
		return DIP_VOICE_SHARED;
	if (asks)
		return DIP_VOICE_NODE;
	return vip->flags & DIP_VIP_SPEAKS ? DIP_VOICE_FRONT : DIP_VOICE_NONE;
}

/* Return true if a MAC advertised for a VIP is the shared MAC or the MAC of a cluster node. */
DIP_INLINE int dip_is_cluster_mac(const struct dip_conf *c, const struct dip_vip *vip, __u64 mac)
{
	return mac == dip_mac(vip->word) || dip_peer_find(dip_net_of(c, vip->index), mac);
}

#endif /* SSI_DIP_FRONT_H */
