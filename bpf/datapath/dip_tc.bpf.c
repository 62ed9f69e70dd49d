// SPDX-License-Identifier: GPL-2.0
/*
 * The tc programs of the data path.
 *   dip_tc_in      interface ingress: accept (set pkt_type), drop, forward or hold a packet
 *   dip_tc_tap     hold device ingress: reinject released packets on the VIP's interface,
 *                  marked so that they are not queued or forwarded again
 *   dip_tc_back    hold device egress: the same for packets that netd injects and that
 *                  were never queued
 *   dip_tc_tunnel  tunnel ingress: reinject packets forwarded by another node on the
 *                  VIP's interface
 *   dip_tc_out     interface egress: drop packets from a VIP that this node must not send;
 *                  loop back local packets to a VIP port that this node serves; put the MAC
 *                  of the VIP or of the director into ARP and neighbour discovery
 *
 * Non-cluster traffic is left to the next program (TC_ACT_UNSPEC).
 */
#define DIP_ETH(f) 0

#include "vmlinux.h"
#include <linux/pkt_cls.h>
#include <linux/if_packet.h>
#include "dip_maps.h"
#include "dip_trace.h"
#include "pending_conn.h"
#include "backend_lookup.h"
#include "mss.h"
#include "neighbours.h"
#include "forward.h"
#include <ssi/dip_expected.h>
#include <ssi/dip_parse.h>

#define HEADERS	    128		  /* bytes to linearize; enough for all usual headers */
#define FRAG_AGE_NS 1000000000ULL /* limited because IP IDs wrap after 65536 packets */

struct frag_key {
	union dip_addr raddr, laddr;
	__u32 id;
	__u32 proto;
};

struct frag_value {
	__u64 born; /* creation time, from bpf_ktime_get_ns() */
	__u8 verdict;
	__u8 pad;
	__u16 node;
	__u32 pad2;
};

/* The verdict for the first fragment of a packet, to be applied to the later fragments. */
struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 4096);
	__type(key, struct frag_key);
	__type(value, struct frag_value);
} dip_frags SEC(".maps");

/* Traffic counters for the ports that this node serves. */
struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 65536);
	__type(key, __u32);
	__type(value, struct dip_port_stats);
} dip_port_stats SEC(".maps");

/*
 * The steering decision and the action on it are global functions, so that the verifier checks each once
 * instead of once per call path.
 */
__noinline __u64 steer_word(const struct dip_flow *f)
{
	struct dip_tables t = dip_tables();

	return f ? word_of(dip_steer(&t, f, bpf_jiffies64())) : 0;
}

static __always_inline struct dip_result steer(const struct dip_flow *f)
{
	return result_of(steer_word(f));
}

static __always_inline void count_port(const struct __sk_buff *skb, enum dip_dir dir,
				       const struct dip_flow *f, __u32 vip)
{
	__u32 slot =
		dip_below(DIP_SLOT_INDEX(vip, f->proto == DIP_PROTO_UDP, DIP_NTOH16(f->lport)), DIP_SLOTS);
	struct dip_port_stats *s = bpf_map_lookup_elem(&dip_port_stats, &slot);

	if (!s)
		return;
	s->packets[dir] += skb->gso_segs ? skb->gso_segs : 1;
	s->bytes[dir] += skb->len;
}

/*
 * Per-port counters cover packets that reach a socket, directly or through the hold queue, and the socket's
 * replies.
 */
static __always_inline int counts_for_port(const struct dip_flow *f, __u8 verdict)
{
	return (verdict == DIP_ACCEPT || verdict == DIP_HOLD) &&
	       (f->proto == DIP_PROTO_TCP || f->proto == DIP_PROTO_UDP) &&
	       !(f->flags & (DIP_F_LATER | DIP_F_ERROR));
}

static __always_inline void account(struct __sk_buff *skb, const struct dip_conf *c, const struct dip_flow *f,
				    const struct dip_result *r, enum dip_where where)
{
	enum dip_dir dir = where == DIP_WHERE_TC_OUT ? DIP_OUT : DIP_IN;

	dip_count_result(dir, r);
	if (counts_for_port(f, r->verdict))
		count_port(skb, dir, f, r->vip);
	if (trace_on(c))
		trace_skb(skb, f, TRACE_WHAT(r, where));
}

static __always_inline struct frag_key frag_key(const struct dip_flow *f)
{
	struct frag_key k = {
		.raddr = f->raddr,
		.laddr = f->laddr,
		.id = f->frag_id,
		/* In IPv6, only the first fragment identifies the upper-layer protocol. */
		.proto = f->family == DIP_INET ? f->proto : 0,
	};

	return k;
}

/* frag_recall() and frag_remember() are not inlined, to save BPF stack space. */
static __noinline void frag_recall(struct dip_flow *f)
{
	struct frag_key k = frag_key(f);
	struct frag_value *v = bpf_map_lookup_elem(&dip_frags, &k);

	if (!v || bpf_ktime_get_ns() - v->born > FRAG_AGE_NS)
		return;
	f->frag_known = 1 + v->verdict;
	f->frag_node = v->node;
}

static __noinline void frag_remember(const struct dip_flow *f, const struct dip_result *r)
{
	struct frag_key k = frag_key(f);
	struct frag_value v = {
		.born = bpf_ktime_get_ns(),
		.verdict = r->verdict,
		.node = dip_frag_node(r),
	};

	bpf_map_update_elem(&dip_frags, &k, &v, BPF_ANY);
}

/*
 * Parse the packet, pulling the headers into the linear area if necessary. This is a global function so
 * that the verifier checks it only once.
 */
__noinline int parse_skb(struct __sk_buff *skb, struct dip_flow *f, __u32 dir)
{
	const void *data, *end;
	__u32 want;

	if (!f)
		return 0;
	data = (const void *)(long)skb->data;
	end = (const void *)(long)skb->data_end;
	if (data + HEADERS > end && end - data < skb->len) {
		want = skb->len < HEADERS ? skb->len : HEADERS;
		bpf_skb_pull_data(skb, want);
		data = (const void *)(long)skb->data;
		end = (const void *)(long)skb->data_end;
	}
	dip_parse(f, data, end, skb->gso_size ? 0 : skb->len, dir);
	return f->malformed;
}

/*
 * Fast path: parse the headers in place, since they are normally linear. On egress, bpf_skb_pull_data()
 * would copy the headers, because TCP shares them with its retransmit queue.
 */
static __always_inline int parse_fast(struct __sk_buff *skb, struct dip_flow *f, enum dip_dir dir)
{
	const void *data = (const void *)(long)skb->data;
	const void *end = (const void *)(long)skb->data_end;
	__u32 len = skb->gso_size ? 0 : skb->len;

	if (!dip_parse_common4(f, data, end, len, dir) && !dip_parse_common6(f, data, end, len, dir))
		return 0;
	f->dmac = dir == DIP_IN ? dip_mac_at(data) : 0;
	f->smac = dir == DIP_IN ? dip_mac_at(data + 6) : 0;
	f->eth = NULL;
	return 1;
}

static __always_inline int set_packet_host(struct __sk_buff *skb)
{
	if (skb->pkt_type != PACKET_HOST)
		bpf_skb_change_type(skb, PACKET_HOST);
	return TC_ACT_UNSPEC;
}

/*
 * Pass the packet to the local stack. If it belongs to a migrated pending connection, pending_conn() first
 * creates the request socket.
 */
static __always_inline int deliver_local(struct __sk_buff *skb)
{
	if (dip_pending_any && pending_conn(skb))
		return TC_ACT_SHOT;
	return set_packet_host(skb);
}

__noinline int act(struct __sk_buff *skb, const struct dip_flow *f, __u64 result)
{
	struct dip_result r = result_of(result);
	const struct dip_conf *c = &dip_conf;
	__u32 tap = c->hold_ifindex;

	if (!f)
		return TC_ACT_SHOT;
	if (r.verdict == DIP_LOOK)
		r = group_look(skb, f, r);
	if (r.verdict == DIP_HOLD && !tap) {
		r.verdict = DIP_DROP;
		r.reason = DIP_R_NO_QUEUE;
	}
	if ((r.reason == DIP_R_FLOW_HERE || r.reason == DIP_R_GROUP_HERE) && begins_anew(skb)) {
		r.verdict = DIP_DROP;
		r.reason = r.reason == DIP_R_FLOW_HERE ? DIP_R_FLOW_OVER : DIP_R_GROUP_LEFT;
	}
	account(skb, c, f, &r, DIP_WHERE_TC_IN);
	if (r.also)
		send_copy(skb, r.vip, r.also);
	switch (r.verdict) {
	case DIP_ACCEPT:
		return deliver_local(skb);
	case DIP_DROP:
		return TC_ACT_SHOT;
	case DIP_HOLD:
		set_packet_host(skb);
		return bpf_redirect(tap, 0);
	case DIP_FORWARD:
		return forward_frame(skb, r.vip, r.node);
	}
	return TC_ACT_UNSPEC;
}

/* Return 1, and count the drop, if the stack's refusal of this SYN without a socket is unwanted. */
static __noinline int is_refusal_unwanted(struct __sk_buff *skb)
{
	struct dip_flow f = {0};
	struct dip_tables t = dip_tables();
	struct dip_result r;

	parse_skb(skb, &f, DIP_IN);
	r = dip_unmatched_syn(&t, &f, steer(&f));
	if (r.verdict == DIP_DROP)
		account(skb, t.conf, &f, &r, DIP_WHERE_TC_IN);
	return r.verdict == DIP_DROP;
}

/* Handle a marked packet, which was steered when it was queued or sent. The lease and the sockets may have ended since. */
static __always_inline int deliver_released(struct __sk_buff *skb, const struct dip_conf *c)
{
	skb->mark = 0;
	skb->tc_index = dip_released_index(c);
	if (!dip_lease_valid(c, bpf_jiffies64())) {
		dip_count(DIP_IN, DIP_R_LEASE_EXPIRED, DIP_STATS_NO_VIP);
		return TC_ACT_SHOT;
	}
	if (begins_anew(skb) && is_refusal_unwanted(skb))
		return TC_ACT_SHOT;
	dip_count(DIP_IN, DIP_R_RELEASED, DIP_STATS_NO_VIP);
	return deliver_local(skb);
}

/* Slow path for packets that the fast parsers reject. */
static __noinline int tc_in_any(struct __sk_buff *skb)
{
	struct dip_flow f = {0};
	struct dip_tables t = dip_tables();
	struct dip_result r;

	parse_skb(skb, &f, DIP_IN);
	if (f.flags & DIP_F_ND && nd_other(skb, &t)) {
		dip_count(DIP_IN, DIP_R_ND_OTHER, DIP_STATS_NO_VIP);
		return TC_ACT_SHOT;
	}
	if (f.flags & DIP_F_LATER)
		frag_recall(&f);
	r = steer(&f);
	if (r.verdict == DIP_LOOK)
		r = group_look(skb, &f, r);
	if ((f.flags & (DIP_F_FRAG | DIP_F_LATER)) == DIP_F_FRAG && r.verdict != DIP_PASS)
		frag_remember(&f, &r);
	return act(skb, &f, word_of(r));
}

/* Handle the packets that the IPv4 fast path does not. */
static __noinline int tc_in_other(struct __sk_buff *skb)
{
	struct dip_flow f = {0};
	struct dip_tables t = dip_tables();

	if (skb->protocol == bpf_htons(ETHER_ARP) && arp_for_all(skb, &t))
		set_packet_host(skb);
	if (skb->mark && skb->mark == t.conf->mark)
		return deliver_released(skb, t.conf);
	if (!parse_fast(skb, &f, DIP_IN))
		return tc_in_any(skb);
	return act(skb, &f, steer_word(&f));
}

#define TC_UNCOMMON -2 /* from tc_in4(): the caller runs the slow path, to limit stack depth */

/*
 * IPv4 fast path. Most packets belong to another node and are only counted and then dropped or, on a
 * director, forwarded. For these, the flow stays in registers.
 */
static __noinline int tc_in4(struct __sk_buff *skb)
{
	__u64 now = bpf_jiffies64();
	const void *data = (const void *)(long)skb->data;
	const void *end = (const void *)(long)skb->data_end;
	struct dip_tables t = dip_tables();
	struct dip_flow f = {0}, stored;
	struct dip_result r;

	if (!dip_parse_common4(&f, data, end, skb->gso_size ? 0 : skb->len, DIP_IN))
		return TC_UNCOMMON;
	f.dmac = dip_mac_at(data);
	f.smac = dip_mac_at(data + 6);
	f.eth = NULL;
	r = dip_steer(&t, &f, now);
	if (r.also || (r.verdict != DIP_FORWARD && r.verdict != DIP_DROP) || trace_on(t.conf)) {
		stored = f;
		return act(skb, &stored, word_of(r));
	}
	dip_count(DIP_IN, r.reason, r.vip);
	return r.verdict == DIP_FORWARD ? leave_by(address_inline(skb, r.vip, r.node)) : TC_ACT_SHOT;
}

#define SOURCE_AT (ETH_HLEN_ + 12)
#define VLAN_ID	  0x0fff

/* The stack also removes any number of tags with the VLAN ID 0, which could hide the source. */
static __always_inline int may_have_own_source(struct __sk_buff *skb)
{
	const __be32 *source = (const void *)(long)skb->data + SOURCE_AT;
	__be32 copy;

	if (skb->protocol != bpf_htons(ETHER_IPV4))
		return skb->protocol == bpf_htons(ETHER_VLAN) || skb->protocol == bpf_htons(ETHER_QINQ);
	if ((const void *)(source + 1) <= (const void *)(long)skb->data_end)
		return dip_is_own_addr(&dip_conf, *source);
	return !bpf_skb_load_bytes(skb, SOURCE_AT, &copy, sizeof(copy)) && dip_is_own_addr(&dip_conf, copy);
}

/* Return 1, and count the drop, if such a packet is not this node's. */
static __noinline int is_forged(struct __sk_buff *skb)
{
	struct dip_flow f = {0};

	if ((skb->mark && skb->mark == dip_conf.mark) || skb->pkt_type == PACKET_LOOPBACK ||
	    (skb->vlan_present ? skb->vlan_tci & VLAN_ID : skb->protocol != bpf_htons(ETHER_IPV4)))
		return 0;
	parse_skb(skb, &f, DIP_IN);
	if (!dip_is_forged(&dip_conf, &f, steer(&f), skb->pkt_type != PACKET_OTHERHOST))
		return 0;
	dip_count(DIP_IN, DIP_R_OWN_SOURCE, DIP_STATS_NO_VIP);
	return 1;
}

SEC("tc")
int dip_tc_in(struct __sk_buff *skb)
{
	int verdict;

	if (may_have_own_source(skb) && is_forged(skb))
		return TC_ACT_SHOT;
	verdict = skb->mark ? TC_UNCOMMON : tc_in4(skb);
	return verdict == TC_UNCOMMON ? tc_in_other(skb) : verdict;
}

/* Reinject a packet on its VIP's interface. queued is 0 if netd generated the packet for a local socket. */
static __noinline int reinject(struct __sk_buff *skb, int queued)
{
	const struct dip_vip *vip;
	struct dip_flow f = {0};
	struct dip_tables t = dip_tables();
	struct dip_result r;

	parse_skb(skb, &f, DIP_IN);
	if (!(f.flags & DIP_F_ADDR))
		return TC_ACT_SHOT;
	vip = dip_vip_find(&t, f.family, &f.laddr);
	if (!vip || !vip->ifindex)
		return TC_ACT_SHOT;
	f.flags |= DIP_F_QUEUED;
	f.dmac = 0; /* any other recipient already has its own copy */
	r = steer(&f);
	if (r.verdict == DIP_LOOK && queued)
		r = group_look_own(skb, &f, r);
	if (dip_owned_elsewhere(r)) {
		dip_count(DIP_IN, r.reason == DIP_R_REMOTE ? r.reason : DIP_R_GROUP_ELSEWHERE, vip->index);
		return TC_ACT_SHOT;
	}
	if (trace_on(t.conf)) {
		r = (struct dip_result){DIP_ACCEPT, DIP_R_RELEASED, (__u16)t.conf->self, 0};
		trace_skb(skb, &f, TRACE_WHAT(&r, DIP_WHERE_TC_TAP));
	}
	skb->mark = t.conf->mark;
	return bpf_redirect(vip->ifindex, BPF_F_INGRESS);
}

SEC("tc")
int dip_tc_tap(struct __sk_buff *skb)
{
	return reinject(skb, 1);
}

/*
 * Packets that netd sends on the hold device carry the mark and bypass the queue. All other packets are
 * unmarked and are queued.
 */
SEC("tc")
int dip_tc_back(struct __sk_buff *skb)
{
	struct dip_tables t = dip_tables();

	return skb->mark && skb->mark == t.conf->mark ? reinject(skb, 0) : TC_ACT_UNSPEC;
}

/*
 * Accept only frames from a cluster node to a VIP, because any host may be able to reach the tunnel's port.
 */
SEC("tc")
int dip_tc_tunnel(struct __sk_buff *skb)
{
	struct dip_tables t = dip_tables();
	const struct dip_vip *vip;
	struct dip_peer sender = {.word = 0};
	struct dip_flow f = {0};

	parse_skb(skb, &f, DIP_IN);
	vip = f.flags & DIP_F_ADDR && !(f.flags & DIP_F_ND) ? dip_vip_find(&t, f.family, &f.laddr) : NULL;
	if (vip)
		sender = dip_tunnel_sender(t.conf, vip->index, f.smac);
	if (!vip || !sender.word || bpf_skb_store_bytes(skb, 6, sender.mac, sizeof(sender.mac), 0)) {
		dip_count(DIP_IN, DIP_R_TUNNEL_STRANGER, DIP_STATS_NO_VIP);
		return TC_ACT_SHOT;
	}
	skb->mark = 0;
	return bpf_redirect(vip->ifindex, BPF_F_INGRESS);
}

/*
 * Handle a packet from a local program to a VIP. If this node serves the port, redirect the packet to
 * ingress, since the network would never send it back, and mark it as already steered. During
 * a migration, both source and target must queue it. Otherwise it is transmitted like a client's packet and
 * reaches all nodes or, in director mode, only the serving node.
 */
__noinline int to_vip(struct __sk_buff *skb, struct dip_flow *f)
{
	struct dip_tables t = dip_tables();
	__u32 tap = t.conf->hold_ifindex;
	struct dip_result r;
	int directs;

	if (!f)
		return TC_ACT_SHOT;
	*f = (struct dip_flow){0}; /* parse again, with the destination VIP as the local address */
	if (!parse_fast(skb, f, DIP_IN))
		parse_skb(skb, f, DIP_IN);
	/*
	 * A reply to a neighbour solicitation from the VIP is transmitted, so that all nodes receive it,
	 * including the one that asked.
	 */
	if (f->flags & DIP_F_ND)
		return TC_ACT_UNSPEC;
	directs = dip_call(&t, f);
	if (f->flags & DIP_F_LATER)
		frag_recall(f);
	r = steer(f);
	if (r.verdict == DIP_LOOK)
		r = group_look_own(skb, f, r);
	if ((f->flags & (DIP_F_FRAG | DIP_F_LATER)) == DIP_F_FRAG)
		frag_remember(f, &r);
	if (counts_for_port(f, r.verdict))
		count_port(skb, DIP_IN, f, r.vip);
	if (trace_on(t.conf))
		trace_skb(skb, f, TRACE_WHAT(&r, DIP_WHERE_TO_VIP));
	if (r.verdict == DIP_HOLD && tap && directs && !r.also)
		return bpf_redirect(tap, 0);
	if (r.verdict == DIP_HOLD && tap)
		bpf_clone_redirect(skb, tap, 0);
	if (r.verdict == DIP_FORWARD && r.also)
		send_copy(skb, r.vip, r.also);
	if (r.verdict == DIP_FORWARD || (r.verdict == DIP_HOLD && r.also))
		return forward_frame(skb, r.vip, r.verdict == DIP_HOLD ? r.also : r.node);
	if (r.verdict != DIP_ACCEPT || r.reason == DIP_R_FRAG_UNKNOWN)
		return directs ? TC_ACT_SHOT : TC_ACT_UNSPEC;
	if ((r.reason == DIP_R_FLOW_HERE || r.reason == DIP_R_GROUP_HERE) && begins_anew(skb))
		return TC_ACT_SHOT;
	skb->mark = t.conf->mark;
	return bpf_redirect(skb->ifindex, BPF_F_INGRESS);
}

/* Return the reason to drop an unwanted refusal, or DIP_R_NONE. */
static __always_inline __u8 unwanted_refusal(struct __sk_buff *skb, const struct dip_flow *f,
					     struct dip_result r)
{
	struct dip_tables t = dip_tables();
	const __u8 reason = dip_refusal_reason(&t, f, r);
	const void *tcp = reason ? group_tcp(skb, f) : NULL;

	return tcp && dip_is_refusal(tcp) ? reason : DIP_R_NONE;
}

#define IPPROTO_RAW_ 255

/*
 * To restore a half-closed connection, CRIU sends the peer's FIN through a raw socket. If both ends are on a VIP, that
 * packet comes from a port that this node need not own.
 */
static __always_inline int is_replayed_fin(struct __sk_buff *skb, const struct dip_flow *f)
{
	struct dip_tables t = dip_tables();
	struct bpf_sock *sk = skb->sk;

	sk = sk ? bpf_sk_fullsock(sk) : NULL;
	return sk && sk->protocol == IPPROTO_RAW_ && f->proto == DIP_PROTO_TCP &&
	       dip_vip_find(&t, f->family, &f->raddr);
}

/* Return 1 if a locally generated packet may be transmitted. */
__noinline int leaves(struct __sk_buff *skb, const struct dip_flow *f)
{
	struct dip_result r = dip_outward(steer(f));
	__u8 unwanted;
	__u16 mss;

	if (!f || r.verdict == DIP_PASS)
		return 1;
	if (r.verdict != DIP_ACCEPT && r.reason != DIP_R_LEASE_EXPIRED && is_replayed_fin(skb, f))
		return 1;
	unwanted = unwanted_refusal(skb, f, r);
	if (unwanted) {
		r.verdict = DIP_DROP;
		r.reason = unwanted;
	}
	account(skb, &dip_conf, f, &r, DIP_WHERE_TC_OUT);
	mss = dip_net_of(&dip_conf, r.vip)->mss;
	if (mss && f->proto == DIP_PROTO_TCP)
		mss_lower(skb, mss);
	return r.verdict == DIP_ACCEPT;
}

static __always_inline int tc_out(struct __sk_buff *skb)
{
	struct dip_flow f = {0};
	struct dip_tables t = dip_tables();
	int verdict;

	if (skb->protocol == bpf_htons(ETHER_ARP))
		return arp_out(skb, &t);
	if (!parse_fast(skb, &f, DIP_OUT)) {
		parse_skb(skb, &f, DIP_OUT);
		/* This includes messages addressed to a VIP, which all nodes must receive. */
		verdict = f.flags & DIP_F_ND ? nd_out(skb, &t) : ND_NOT_OURS;
		if (verdict != ND_NOT_OURS)
			return verdict;
	}
	if (!leaves(skb, &f))
		return TC_ACT_SHOT;
	return f.flags & DIP_F_ADDR && dip_vip_find(&t, f.family, &f.raddr) ? to_vip(skb, &f) : TC_ACT_UNSPEC;
}

SEC("tc")
int dip_tc_out(struct __sk_buff *skb)
{
	if (!skb->mark || skb->mark != dip_conf.mark)
		return tc_out(skb);
	skb->mark = 0; /* the packet is being forwarded to another node */
	return TC_ACT_UNSPEC;
}

char _license[] SEC("license") = "GPL";
