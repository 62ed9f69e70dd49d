/* SPDX-License-Identifier: GPL-2.0 */
/*
 * ARP and neighbour discovery for VIPs: rewrite outgoing messages as dip_voice() decides, and filter
 * incoming ones.
 */
#ifndef SSI_BPF_NEIGHBOURS_H
#define SSI_BPF_NEIGHBOURS_H

#include <linux/pkt_cls.h>

#include "dip_maps.h"
#include <ssi/dip_front.h>
#include <ssi/dip_parse.h>

#define ETHER_ARP      0x0806
#define ARP_LEN	       28
#define ARP_OP_REQUEST 1

static __always_inline int spoke(const struct dip_vip *vip, enum dip_reason reason, int act)
{
	dip_count(DIP_OUT, reason, vip->index);
	return act;
}

/* ---- ARP ---- */
/*
 * Return 1 for an ARP frame addressed to a VIP's shared MAC. Replies to a VIP's ARP requests arrive this
 * way, and the stack would ignore them as PACKET_OTHERHOST.
 */
static __always_inline int arp_for_all(struct __sk_buff *skb, const struct dip_tables *t)
{
	const __u8 *data = (const __u8 *)(long)skb->data;
	const __u8 *end = (const __u8 *)(long)skb->data_end;
	union dip_addr tpa = {.a64 = {0}};
	const struct dip_vip *vip;

	if (data + ETH_HLEN_ + ARP_LEN > end)
		return 0;
	tpa.a4 = load_be32(data + ETH_HLEN_ + 24);
	vip = dip_vip_find(t, DIP_INET, &tpa);
	return vip && dip_mac_at(data) == dip_mac(vip->word);
}

/*
 * Rewrite ARP packets whose sender is a VIP. This includes requests, because neighbours learn from them
 * too. The Ethernet source remains the NIC's own MAC; otherwise switches would learn the shared MAC on one
 * port.
 */
static __always_inline int arp_out(struct __sk_buff *skb, const struct dip_tables *t)
{
	const __u8 *p = (const __u8 *)(long)skb->data + ETH_HLEN_;
	const __u8 *end = (const __u8 *)(long)skb->data_end;
	union dip_addr spa = {.a64 = {0}};
	enum dip_voice voice;
	const struct dip_vip *vip;

	if (p + ARP_LEN > end)
		return TC_ACT_UNSPEC;
	if (load_u16(p) != 1 || load_u16(p + 2) != ETHER_IPV4 || p[4] != 6 || p[5] != 4)
		return TC_ACT_UNSPEC;
	spa.a4 = load_be32(p + 14);
	vip = dip_vip_find(t, DIP_INET, &spa);
	if (!vip)
		return TC_ACT_UNSPEC;
	voice = dip_voice(vip, load_u16(p + 6) == ARP_OP_REQUEST && spa.a4 != load_be32(p + 24));
	if (voice == DIP_VOICE_NONE)
		return spoke(vip, DIP_R_TELLS_NOT, TC_ACT_SHOT);
	if (voice == DIP_VOICE_NODE) {
		if (bpf_skb_store_bytes(skb, ETH_HLEN_ + 14, &dip_net_of(t->conf, vip->index)->own, 4, 0))
			return TC_ACT_SHOT;
		return spoke(vip, DIP_R_ASKS_AS_NODE, TC_ACT_UNSPEC);
	}
	if (!dip_lease_valid(t->conf, bpf_jiffies64()))
		return spoke(vip, DIP_R_ARP_LEASE, TC_ACT_SHOT);
	if (voice == DIP_VOICE_FRONT)
		return spoke(vip, DIP_R_TELLS_FRONT, TC_ACT_UNSPEC);
	if (bpf_skb_store_bytes(skb, ETH_HLEN_ + 8, vip->mac, 6, 0))
		return TC_ACT_SHOT;
	return spoke(vip, DIP_R_ARP_VIP, TC_ACT_UNSPEC);
}

/* ---- neighbour discovery ---- */
/* The layout that the kernel generates: no extension headers, one target address, then options. */
#define ND_AT		 (ETH_HLEN_ + 40)
#define ND_OPTIONS	 (ND_AT + 24)
#define ND_OPTS		 4 /* maximum number of options to scan */
#define ND_SOLICITATION	 135
#define ND_ADVERTISEMENT 136

/*
 * Return the ICMPv6 type, or 0. Store the source address of a solicitation, or the target address of an
 * advertisement, in *a.
 */
static __always_inline __u8 nd_about(struct __sk_buff *skb, union dip_addr *a)
{
	const __u8 *ip = (const __u8 *)(long)skb->data + ETH_HLEN_;
	const __u8 *end = (const __u8 *)(long)skb->data_end;

	if (ip + 64 > end || ip[6] != DIP_PROTO_ICMP6)
		return 0;
	load_addr6(a, ip[40] == ND_SOLICITATION ? ip + 8 : ip + 48);
	return ip[40];
}

/*
 * Detect another node's advertisement for a VIP. It must be dropped, or the kernel would warn of a
 * duplicate address.
 */
static __always_inline int nd_other(struct __sk_buff *skb, const struct dip_tables *t)
{
	struct dip_peer told = {.word = 0};
	const struct dip_vip *vip;
	union dip_addr about;
	__u8 opt[8];

	if (nd_about(skb, &about) != ND_ADVERTISEMENT)
		return 0;
	vip = dip_vip_find(t, DIP_INET6, &about);
	if (!vip || bpf_skb_load_bytes(skb, ND_OPTIONS, opt, sizeof(opt)) || opt[0] != 2)
		return 0;
	__builtin_memcpy(told.mac, opt + 2, 6);
	return dip_is_cluster_mac(t->conf, vip, told.word);
}

/* Replace the MAC in the option of this type with the VIP's MAC. Return nonzero on error. */
static __always_inline int nd_set_mac(struct __sk_buff *skb, __u8 type, const struct dip_vip *vip)
{
	__u32 at = ND_OPTIONS;
	__be32 was[2], is[2];
	__s64 diff;
	int i;

	for (i = 0; i < ND_OPTS; i++) {
		if (bpf_skb_load_bytes(skb, at, was, sizeof(was)))
			return 0; /* no more options */
		if (((__u8 *)was)[0] != type) {
			at += ((__u8 *)was)[1] * 8;
			continue;
		}
		__builtin_memcpy(is, was, 2);
		__builtin_memcpy((__u8 *)is + 2, vip->mac, 6);
		diff = bpf_csum_diff(was, sizeof(was), is, sizeof(is), 0);
		return bpf_skb_store_bytes(skb, at, is, sizeof(is), 0) ||
		       bpf_l4_csum_replace(skb, ND_AT + 2, 0, diff, 0);
	}
	return 0;
}

/* Replace the source address of a solicitation with this node's own address. Return nonzero on error. */
static __always_inline int nd_set_source(struct __sk_buff *skb, union dip_addr *was, const union dip_addr *is)
{
	__s64 diff = bpf_csum_diff(was->a32, sizeof(*was), (__be32 *)is->a32, sizeof(*is), 0);

	return bpf_skb_store_bytes(skb, ETH_HLEN_ + 8, is, sizeof(*is), 0) ||
	       bpf_l4_csum_replace(skb, ND_AT + 2, 0, diff, BPF_F_PSEUDO_HDR);
}

#define ND_NOT_OURS 1000

/*
 * Return the tc action for an outgoing neighbour discovery message, or ND_NOT_OURS if it does not concern a
 * VIP.
 */
static __always_inline int nd_out(struct __sk_buff *skb, const struct dip_tables *t)
{
	const struct dip_vip *vip;
	union dip_addr about;
	__u8 type = nd_about(skb, &about);
	enum dip_voice voice;

	vip = type == ND_SOLICITATION || type == ND_ADVERTISEMENT ? dip_vip_find(t, DIP_INET6, &about) : NULL;
	if (!vip)
		return ND_NOT_OURS;
	voice = dip_voice(vip, type == ND_SOLICITATION);
	if (voice == DIP_VOICE_NONE)
		return spoke(vip, DIP_R_TELLS_NOT, TC_ACT_SHOT);
	if (voice == DIP_VOICE_NODE) {
		if (nd_set_source(skb, &about, &dip_net_of(t->conf, vip->index)->own))
			return TC_ACT_SHOT;
		return spoke(vip, DIP_R_ASKS_AS_NODE, TC_ACT_UNSPEC);
	}
	if (!dip_lease_valid(t->conf, bpf_jiffies64()))
		return spoke(vip, DIP_R_ND_LEASE, TC_ACT_SHOT);
	if (voice == DIP_VOICE_FRONT)
		return spoke(vip, DIP_R_TELLS_FRONT, TC_ACT_UNSPEC);
	if (nd_set_mac(skb, type == ND_SOLICITATION ? 1 : 2, vip))
		return TC_ACT_SHOT;
	return spoke(vip, DIP_R_ND_VIP, TC_ACT_UNSPEC);
}

#endif
