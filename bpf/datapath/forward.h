/* SPDX-License-Identifier: GPL-2.0 */
/* Forwarding of frames to another node. See <ssi/dip_front.h>. */
#ifndef SSI_BPF_SEND_ON_H
#define SSI_BPF_SEND_ON_H

#include <linux/pkt_cls.h>

#include "dip_maps.h"
#include <ssi/dip_front.h>

/*
 * Write the source and destination MAC for the next hop, and return the egress ifindex, or 0 on failure.
 * The mark lets the frame pass dip_tc_out. It is cleared for a tunnel, where it would affect the route
 * lookup.
 */
static __always_inline int address_inline(struct __sk_buff *skb, __u32 vip, __u32 node)
{
	struct dip_hop hop;

	if (!dip_hop(&dip_conf, vip, node, &hop))
		return 0;
	/* Pack the two MACs contiguously, so that one store writes both. */
	hop.to.word = dip_mac(hop.to.word) | hop.from.word << 48;
	hop.from.word >>= 16;
	if (bpf_skb_store_bytes(skb, 0, &hop, 12, 0))
		return 0;
	skb->mark = hop.tunnel ? 0 : dip_conf.mark;
	return hop.tunnel ?: skb->ifindex;
}

/* This is a global function so that the verifier checks it only once. */
__noinline int address_to(struct __sk_buff *skb, __u32 vip, __u32 node)
{
	return address_inline(skb, vip, node);
}

static __always_inline int leave_by(int ifindex)
{
	return ifindex ? bpf_redirect(ifindex, 0) : TC_ACT_SHOT;
}

static __always_inline int forward_frame(struct __sk_buff *skb, __u32 vip, __u16 node)
{
	return leave_by(address_to(skb, vip, node));
}

/*
 * Forward a clone. The original is restored afterwards, because the hooks of the netfilter data path may
 * see it next.
 */
static __always_inline void send_copy(struct __sk_buff *skb, __u32 vip, __u16 node)
{
	__u32 mark = skb->mark;
	__u8 macs[12];
	int ifindex;

	if (bpf_skb_load_bytes(skb, 0, macs, sizeof(macs)))
		return;
	ifindex = address_to(skb, vip, node);
	if (!ifindex)
		return;
	bpf_clone_redirect(skb, ifindex, 0);
	bpf_skb_store_bytes(skb, 0, macs, sizeof(macs), 0);
	skb->mark = mark;
}

#endif
