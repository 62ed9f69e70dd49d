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
 * - A frame from the tunnel: drop it, or give it the source MAC of dip_tunnel_sender().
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

DIP_INLINE struct dip_peer dip_token_for(const struct dip_conf *c, __u32 node)
{
	struct dip_peer token = {.word = DIP_LOAD(c->tokens_out[dip_below(node, DIP_NODES_MAX)].word)};

	return token;
}

/* Fill in *hop for the given node. Returns 0 if there is no path to that node. */
DIP_INLINE int dip_hop(const struct dip_conf *c, __u32 vip, __u32 node, struct dip_hop *hop)
{
	const struct dip_net *net = dip_net_of(c, vip);
	struct dip_peer token;

	hop->to = dip_peer_of(net, node);
	hop->from = dip_peer_of(net, c->self);
	hop->tunnel = 0;
	if (!(hop->to.flags & DIP_PEER_TUNNEL))
		return hop->to.word && hop->from.word;
	hop->tunnel = DIP_LOAD(net->tunnel_ifindex);
	token = dip_token_for(c, node);
	if (!(token.flags & DIP_TOKEN_NONE))
		hop->from = token;
	return hop->tunnel && hop->from.word;
}

/* Return the MAC of the member that has sent a frame through the tunnel, or zero if no member has. */
DIP_INLINE struct dip_peer dip_tunnel_sender(const struct dip_conf *c, __u32 vip, __u64 smac)
{
	const struct dip_net *net = dip_net_of(c, vip);
	__u16 node = dip_peer_find(&c->tokens_in, smac);

	if (!node) {
		node = dip_peer_find(net, smac);
		if (!(dip_token_for(c, node).flags & DIP_TOKEN_NONE))
			node = DIP_NOBODY;
	}
	return dip_peer_of(net, node);
}

DIP_INLINE __u32 dip_own_bucket(__be32 addr)
{
	return dip_below(dip_hash32((__force __u32)addr), DIP_OWN_BUCKETS);
}

DIP_INLINE int dip_is_own_addr(const struct dip_conf *c, __be32 addr)
{
	const __be32 *way = c->own_addrs[dip_own_bucket(addr)];

	return addr && (way[0] == addr || way[1] == addr || way[2] == addr || way[3] == addr);
}

/*
 * Return true if an unmarked packet with one of this node's addresses as its source must be dropped. A local
 * program's packet comes back only from a member, and only while the node of its connection is uncertain. A member's
 * MAC alone proves nothing, because a director also forwards forged packets. `to_stack` is false for a frame with a
 * foreign destination MAC, which may be for a guest.
 */
DIP_INLINE int dip_is_forged(const struct dip_conf *c, const struct dip_flow *f, struct dip_result r,
			     int to_stack)
{
	if (r.verdict == DIP_PASS)
		return to_stack;
	if (r.verdict == DIP_DROP)
		return 0;
	return r.verdict == DIP_ACCEPT || !dip_peer_find(dip_net_of(c, r.vip), dip_smac(f));
}

/*
 * While an interface changes its data path, the module sees the packets whose mark tc has removed. It recognizes them by
 * this tc_index.
 */
DIP_INLINE __u16 dip_released_index(const struct dip_conf *c)
{
	return (__u16)(c->mark | 1);
}

/*
 * Prepare a packet from a local program to a VIP. In director mode no node receives the shared MAC, so each
 * node acts as the director for its own programs: treat the packet as if a client had sent it to this
 * node's MAC. Returns 1 in that mode. The packet must then never leave with the shared MAC, which a switch floods.
 */
DIP_INLINE int dip_call(const struct dip_tables *t, struct dip_flow *f)
{
	const struct dip_vip *vip = dip_vip_find(t, f->family, &f->laddr);

	if (!vip || !(vip->flags & DIP_VIP_FRONT))
		return 0;
	f->eth = (const __u8 *)0;
	f->dmac = dip_mac(dip_peer_of(dip_net_of(t->conf, vip->index), t->conf->self).word);
	f->smac = 0;
	return 1;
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
