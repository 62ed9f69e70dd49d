// SPDX-License-Identifier: GPL-2.0
/*
 * Translate the verdicts of dip_steer() into netfilter verdicts. This file is the counterpart of
 * bpf/datapath/dip_tc.bpf.c. While an interface changes its data path, a packet passes through both, so they
 * must always reach the same decision.
 */
#include <linux/if_vlan.h>
#include <linux/ip.h>
#include <linux/netdevice.h>
#include <net/sock.h>

#include <ssi/dip_expected.h>

#include "account.h"
#include "pending_conn.h"
#include "fragments.h"
#include "hooks.h"
#include "links.h"
#include "neighbours.h"
#include "sockets.h"
#include "target.h"

static __always_inline const struct dip_maps *maps_of(const struct dip_link *link)
{
	return rcu_dereference(link->maps);
}

static struct dip_packet packet_in(const struct dip_link *link, struct sk_buff *skb)
{
	return (struct dip_packet){
		.skb = skb, .maps = maps_of(link), .head = skb->data - skb_mac_header(skb)};
}

static struct dip_packet packet_out(const struct dip_link *link, struct sk_buff *skb)
{
	return (struct dip_packet){.skb = skb, .maps = maps_of(link)};
}

static noinline struct dip_result steer(const struct dip_packet *p)
{
	return dip_steer(&p->maps->tables, &p->flow, get_jiffies_64());
}

static const struct dip_vip *vip_of(const struct dip_packet *p, const union dip_addr *addr)
{
	return p->flow.flags & DIP_F_ADDR ? dip_vip_find(&p->maps->tables, p->flow.family, addr) : NULL;
}

/*
 * Do not queue fragments without a lease. Do not queue flooded fragments either, or the copy that the
 * director forwards would be treated as a duplicate.
 */
static bool needs_reassembly(const struct dip_packet *p)
{
	u8 reason;

	if (likely(!(p->flow.flags & DIP_F_FRAG)) || !vip_of(p, &p->flow.laddr))
		return false;
	reason = steer(p).reason;
	return reason != DIP_R_LEASE_EXPIRED && reason != DIP_R_OVERHEARD;
}

static bool is_syn_without_socket(const struct dip_packet *p, struct dip_result r)
{
	return (r.reason == DIP_R_FLOW_HERE || r.reason == DIP_R_GROUP_HERE) && dip_is_unmatched_syn(p);
}

/* Return true, and count the drop, for a SYN to which the stack would reply with an unwanted refusal. */
static bool would_be_refused(const struct dip_packet *p)
{
	struct dip_result r;

	if (!dip_is_unmatched_syn(p))
		return false;
	r = dip_unmatched_syn(&p->maps->tables, &p->flow, steer(p));
	if (r.verdict == DIP_DROP)
		dip_account(p, r, DIP_WHERE_TC_IN);
	return r.verdict == DIP_DROP;
}

/* ---- interface ingress ---- */

/* Deliver the packet to the local stack. */
static unsigned int deliver_local(struct dip_packet *p)
{
	p->skb->pkt_type = PACKET_HOST;
	return unlikely(READ_ONCE(*p->maps->expects)) ? dip_pending_conn(p) : NF_ACCEPT;
}

/* Handle a marked packet, which was steered when it was queued or sent. The lease and the sockets may have ended since. */
static unsigned int accept_released(struct dip_packet *p)
{
	p->skb->mark = 0;
	if (!dip_lease_valid(dip_conf_of(p), get_jiffies_64())) {
		dip_count(p->maps, DIP_IN, DIP_R_LEASE_EXPIRED, DIP_STATS_NO_VIP);
		return NF_DROP;
	}
	dip_read(p, DIP_IN);
	if (would_be_refused(p))
		return NF_DROP;
	dip_count(p->maps, DIP_IN, DIP_R_RELEASED, DIP_STATS_NO_VIP);
	return deliver_local(p);
}

/* Refine the verdict with state that is not in the tables: local sockets, and whether a hold queue exists. */
static struct dip_result finalize_verdict(const struct dip_packet *p, struct dip_result r)
{
	if (r.verdict == DIP_LOOK)
		r = dip_look(p, r);
	if (r.verdict == DIP_HOLD && !READ_ONCE(dip_conf_of(p)->hold_ifindex)) {
		r.verdict = DIP_DROP;
		r.reason = DIP_R_NO_QUEUE;
	}
	if (is_syn_without_socket(p, r)) {
		r.verdict = DIP_DROP;
		r.reason = r.reason == DIP_R_FLOW_HERE ? DIP_R_FLOW_OVER : DIP_R_GROUP_LEFT;
	}
	return r;
}

static unsigned int apply_verdict(struct dip_packet *p, struct dip_result r)
{
	dip_account(p, r, DIP_WHERE_TC_IN);
	if (r.also)
		dip_send_copy(p, r.vip, r.also);
	switch (r.verdict) {
	case DIP_ACCEPT:
		return deliver_local(p);
	case DIP_DROP:
		return NF_DROP;
	case DIP_HOLD:
		return dip_enqueue(p);
	case DIP_FORWARD:
		return dip_forward_frame(p, r.vip, r.node);
	}
	return NF_ACCEPT;
}

/*
 * A DIP rule may steer the well-formed packets to a VIP, except neighbour discovery and fragments. The size
 * of the fragments, which forwarding needs, would be lost on the way to the rule.
 */
static bool is_for_target(const struct dip_packet *p)
{
	return !p->flow.malformed && !(p->flow.flags & (DIP_F_FRAG | DIP_F_ND)) && vip_of(p, &p->flow.laddr);
}

static noinline unsigned int ingress_slow(const struct dip_link *link, struct sk_buff *skb)
{
	struct dip_packet p = packet_in(link, skb);
	unsigned int verdict;

	if (skb->protocol == htons(ETH_P_ARP))
		dip_arp_in(&p);
	if (dip_is_marked(&p))
		return accept_released(&p);
	dip_read(&p, DIP_IN);
	if (dip_target_is_used() && is_for_target(&p) && dip_target_defer(skb))
		return NF_ACCEPT;
	if (needs_reassembly(&p) && (verdict = dip_reassemble(&p)) != NF_ACCEPT)
		return verdict;
	if (p.flow.flags & DIP_F_ND && dip_nd_from_peer(&p)) {
		dip_count(p.maps, DIP_IN, DIP_R_ND_OTHER, DIP_STATS_NO_VIP);
		return NF_DROP;
	}
	return apply_verdict(&p, finalize_verdict(&p, steer(&p)));
}

static noinline unsigned int ingress_apply(const struct dip_maps *maps, struct sk_buff *skb,
					   struct dip_result r)
{
	struct dip_packet p = {.skb = skb, .maps = maps, .head = skb->data - skb_mac_header(skb)};

	/* Fast path for a director, which forwards most packets. */
	if (r.verdict == DIP_FORWARD && !r.also && !dip_is_tracing(maps->tables.conf)) {
		dip_count(maps, DIP_IN, r.reason, r.vip);
		return dip_forward_frame(&p, r.vip, r.node);
	}
	dip_read(&p, DIP_IN);
	return apply_verdict(&p, finalize_verdict(&p, r));
}

/*
 * Fast path. Most packets belong to another node or are not cluster traffic. They are only counted, and
 * their flow stays in registers.
 */
static __always_inline unsigned int ingress_fast(const struct dip_maps *maps, struct sk_buff *skb,
						 const struct dip_flow *f)
{
	struct dip_result r = dip_steer(&maps->tables, f, get_jiffies_64());

	if (r.verdict == DIP_PASS) {
		dip_count(maps, DIP_IN, r.reason, DIP_STATS_NO_VIP);
		return NF_ACCEPT;
	}
	if (r.verdict != DIP_DROP || dip_is_tracing(maps->tables.conf))
		return ingress_apply(maps, skb, r);
	dip_count(maps, DIP_IN, r.reason, r.vip);
	return NF_DROP;
}

/* The stack also removes any number of tags with the VLAN ID 0, which could hide the source. */
static __always_inline bool may_have_own_source(const struct dip_link *link, const struct sk_buff *skb)
{
	const __be32 *source;
	__be32 copy;

	if (skb->protocol != htons(ETH_P_IP))
		return eth_type_vlan(skb->protocol);
	source = skb_header_pointer(skb, offsetof(struct iphdr, saddr), sizeof(copy), &copy);
	return source && dip_is_own_addr(maps_of(link)->tables.conf, *source);
}

static bool was_released_by_tc(const struct dip_packet *p)
{
#if defined(CONFIG_NET_SCHED) || defined(CONFIG_NET_XGRESS)
	return p->skb->tc_index == dip_released_index(dip_conf_of(p));
#else
	return false;
#endif
}

/* Return true, and count the drop, if such a packet is not this node's. */
static noinline bool is_forged(const struct dip_link *link, struct sk_buff *skb)
{
	struct dip_packet p = packet_in(link, skb);

	if (dip_is_marked(&p) || was_released_by_tc(&p) || skb->pkt_type == PACKET_LOOPBACK ||
	    (skb_vlan_tag_present(skb) ? skb_vlan_tag_get_id(skb) : skb->protocol != htons(ETH_P_IP)))
		return false;
	dip_read(&p, DIP_IN);
	if (!dip_is_forged(dip_conf_of(&p), &p.flow, steer(&p), skb->pkt_type != PACKET_OTHERHOST))
		return false;
	dip_count(p.maps, DIP_IN, DIP_R_OWN_SOURCE, DIP_STATS_NO_VIP);
	return true;
}

unsigned int dip_hook_in(void *link, struct sk_buff *skb, const struct nf_hook_state *state)
{
	const u8 *frame = skb_mac_header(skb), *end = skb_tail_pointer(skb);
	u32 len = skb_is_gso(skb) ? 0 : skb->len + (skb->data - frame);
	struct dip_flow f4 = {}, f6 = {};

	if (unlikely(may_have_own_source(link, skb)))
		return is_forged(link, skb) ? NF_DROP : ingress_slow(link, skb);
	if (unlikely(skb->mark) || dip_target_is_used())
		return ingress_slow(link, skb);
	if (dip_parse_common4(&f4, frame, end, len, DIP_IN))
		return ingress_fast(maps_of(link), skb, &f4);
	if (dip_parse_common6(&f6, frame, end, len, DIP_IN))
		return ingress_fast(maps_of(link), skb, &f6);
	return ingress_slow(link, skb);
}

/* ---- PREROUTING ---- */

unsigned int dip_steer_deferred(const struct dip_link *link, struct sk_buff *skb, bool in_rule)
{
	struct dip_packet p = packet_in(link, skb);
	struct dip_result r;

	dip_read(&p, DIP_IN);
	r = finalize_verdict(&p, steer(&p));
	if (r.verdict == DIP_FORWARD || r.verdict == DIP_HOLD) {
		/* Earlier rules may have attached a connection or a socket. */
		nf_reset_ct(skb);
		skb_orphan(skb);
	} else if (in_rule && r.also && r.verdict != DIP_DROP) {
		/* A copy sent through a tunnel would re-enter the table and overwrite its jump stack. */
		return NF_REPEAT;
	}
	return apply_verdict(&p, r);
}

/* ---- interface egress ---- */

/* Return the reason to drop an unwanted refusal, or DIP_R_NONE. */
static u8 unwanted_refusal(const struct dip_packet *p, struct dip_result r)
{
	const void *tcp = dip_tcp(p);

	return tcp && dip_is_refusal(tcp) ? dip_refusal_reason(&p->maps->tables, &p->flow, r) : DIP_R_NONE;
}

/*
 * To restore a half-closed connection, CRIU sends the peer's FIN through a raw socket. If both ends are on a VIP, that
 * packet comes from a port that this node need not own.
 */
static bool is_replayed_fin(struct dip_packet *p)
{
	const struct sock *sk = p->skb->sk;

	return sk && sk_fullsock(sk) && sk->sk_protocol == IPPROTO_RAW && p->flow.proto == IPPROTO_TCP &&
	       vip_of(p, &p->flow.raddr);
}

/* Return true if a packet from the local stack may be sent. */
static bool egress_allowed(struct dip_packet *p)
{
	struct dip_result r = dip_outward(steer(p));
	u8 unwanted;
	u16 mss;

	if (r.verdict == DIP_PASS)
		return true;
	if (r.verdict != DIP_ACCEPT && r.reason != DIP_R_LEASE_EXPIRED && is_replayed_fin(p))
		return true;
	unwanted = unwanted_refusal(p, r);
	if (unwanted) {
		r.verdict = DIP_DROP;
		r.reason = unwanted;
	}
	dip_account(p, r, DIP_WHERE_TC_OUT);
	mss = READ_ONCE(dip_net_of(dip_conf_of(p), r.vip)->mss);
	if (unlikely(mss))
		dip_lower_mss(p, mss);
	return r.verdict == DIP_ACCEPT;
}

static unsigned int transmit_local(struct dip_packet *p)
{
	return p->fragment_size ? dip_transmit(p, p->skb->dev) : NF_ACCEPT;
}

/*
 * Steer a packet from a local program to a VIP. If this node serves the port, loop the packet back to
 * ingress, because the network would not return it. During a migration both nodes queue it. Otherwise it is
 * sent like a client's packet: to all nodes or, in director mode, to the serving node.
 */
static unsigned int steer_local_to_vip(struct dip_packet *p)
{
	unsigned int verdict;
	struct dip_result r;
	bool directs;

	dip_read(p, DIP_IN);
	if (needs_reassembly(p) && (verdict = dip_reassemble(p)) != NF_ACCEPT)
		return verdict;
	directs = dip_call(&p->maps->tables, &p->flow);
	r = steer(p);
	if (r.verdict == DIP_LOOK)
		r = dip_look_own(p, r);
	dip_count_port(p, r, DIP_IN);
	dip_trace_packet(p, r, DIP_WHERE_TO_VIP);
	if (r.verdict == DIP_HOLD && directs && !r.also)
		return dip_enqueue(p);
	if (r.verdict == DIP_HOLD)
		dip_enqueue_copy(p);
	if (r.verdict == DIP_FORWARD && r.also)
		dip_send_copy(p, r.vip, r.also);
	if (r.verdict == DIP_FORWARD || (r.verdict == DIP_HOLD && r.also))
		return dip_forward_frame(p, r.vip, r.verdict == DIP_HOLD ? r.also : r.node);
	if (r.verdict != DIP_ACCEPT || r.reason == DIP_R_FRAG_UNKNOWN)
		return directs ? NF_DROP : transmit_local(p);
	if (is_syn_without_socket(p, r))
		return NF_DROP;
	return dip_inject_ingress(p, p->skb->dev, dip_conf_of(p)->mark);
}

static unsigned int handle_egress(const struct dip_link *link, struct sk_buff *skb)
{
	struct dip_packet p = packet_out(link, skb);
	unsigned int verdict;

	if (dip_is_marked(&p)) /* forwarded by dip_tc_in */
		return NF_ACCEPT;
	if (skb->protocol == htons(ETH_P_ARP))
		return dip_arp_out(&p);
	dip_read(&p, DIP_OUT);
	if (p.flow.flags & DIP_F_ND && dip_nd_out(&p, &verdict))
		return verdict;
	if (!egress_allowed(&p))
		return NF_DROP;
	/* A packet from a VIP to a VIP reaches all nodes, including the one that sent the request. */
	if (p.flow.flags & DIP_F_ND || !vip_of(&p, &p.flow.raddr))
		return NF_ACCEPT;
	return steer_local_to_vip(&p);
}

/* Bottom halves are enabled here if a packet socket bypasses the qdisc. */
unsigned int dip_hook_out(void *link, struct sk_buff *skb, const struct nf_hook_state *state)
{
	unsigned int verdict;

	local_bh_disable();
	verdict = handle_egress(link, skb);
	local_bh_enable();
	return verdict;
}

/* ---- hold queue ---- */

/*
 * Reinject a packet on its VIP's interface. `queued` is false for a packet that netd built for a local
 * socket.
 */
static unsigned int reinject_packet(struct dip_packet *p, bool queued)
{
	const struct dip_vip *vip;
	struct net_device *dev;
	struct dip_result r;

	dip_read(p, DIP_IN);
	vip = vip_of(p, &p->flow.laddr);
	dev = vip ? dip_other_device(p, READ_ONCE(vip->ifindex)) : NULL;
	if (!dev)
		return NF_DROP;
	p->flow.flags |= DIP_F_QUEUED;
	p->flow.dmac = 0; /* other nodes already have their copies, so do not forward */
	r = steer(p);
	if (r.verdict == DIP_LOOK && queued)
		r = dip_look_own(p, r);
	if (dip_owned_elsewhere(r)) {
		dip_count(p->maps, DIP_IN, r.reason == DIP_R_REMOTE ? r.reason : DIP_R_GROUP_ELSEWHERE,
			  r.vip);
		return NF_DROP;
	}
	dip_trace_packet(p, (struct dip_result){DIP_ACCEPT, DIP_R_RELEASED, dip_conf_of(p)->self},
			 DIP_WHERE_TC_TAP);
	return dip_inject_ingress(p, dev, dip_conf_of(p)->mark);
}

unsigned int dip_hook_queue_in(void *link, struct sk_buff *skb, const struct nf_hook_state *state)
{
	struct dip_packet p = packet_in(link, skb);

	return reinject_packet(&p, true);
}

/*
 * Egress hook of the hold queue device. Packets that netd injects carry the data path's mark and are
 * reinjected on their VIP's interface at once. Unmarked packets pass on to the device, which holds them.
 */
unsigned int dip_hook_queue_out(void *link, struct sk_buff *skb, const struct nf_hook_state *state)
{
	struct dip_packet p = packet_out(link, skb);
	unsigned int verdict;

	if (!dip_is_marked(&p))
		return NF_ACCEPT;
	local_bh_disable(); /* as in dip_hook_out() */
	verdict = reinject_packet(&p, false);
	local_bh_enable();
	return verdict;
}

/* ---- tunnel between nodes ---- */

/* Any host may reach the tunnel's port, so accept only frames from cluster nodes to a VIP. */
unsigned int dip_hook_tunnel_in(void *link, struct sk_buff *skb, const struct nf_hook_state *state)
{
	struct dip_packet p = packet_in(link, skb);
	struct dip_peer sender = {};
	const struct dip_vip *vip;
	struct net_device *dev;

	dip_read(&p, DIP_IN);
	vip = p.flow.flags & DIP_F_ND ? NULL : vip_of(&p, &p.flow.laddr);
	if (vip)
		sender = dip_tunnel_sender(dip_conf_of(&p), vip->index, p.flow.smac);
	if (!sender.word || skb_cow_head(skb, 0)) {
		dip_count(p.maps, DIP_IN, DIP_R_TUNNEL_STRANGER, DIP_STATS_NO_VIP);
		return NF_DROP;
	}
	memcpy(dip_frame(&p) + ETH_ALEN, sender.mac, ETH_ALEN);
	dev = dip_other_device(&p, READ_ONCE(vip->ifindex));
	return dev ? dip_inject_ingress(&p, dev, 0) : NF_DROP;
}
