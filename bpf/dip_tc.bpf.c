// SPDX-License-Identifier: GPL-2.0
/*
 * The tc side of the data path.
 *   dip_tc_in   interface, ingress: accept (pkt_type), drop, send on, hold
 *   dip_tc_tap  hold device, ingress: what is given back goes to the interface
 *               where the VIP is, marked so that it is not steered again
 *   dip_tc_back hold device, egress: the same for what netd gives back that was
 *               never in the queue
 *   dip_tc_tunnel  tunnel, ingress: what a node sent on comes in by the interface
 *               of its VIP
 *   dip_tc_out  interface, egress: only who may answer answers; what a program
 *               of this node sends to a VIP comes back in when it is this node's;
 *               ARP and neighbour discovery of a VIP name the VIP's MAC, or the front's
 * What is not the cluster's is left to the next program (TC_ACT_UNSPEC).
 */
#define DIP_ETH(f) 0

#include "vmlinux.h"
#include <linux/pkt_cls.h>
#include <linux/if_packet.h>
#include "dip_maps.h"
#include "dip_trace.h"
#include "embryo.h"
#include "group_look.h"
#include "mss.h"
#include "neighbours.h"
#include "send_on.h"
#include <ssi/dip_parse.h>

#define HEADERS	    128		  /* enough for all but the oddest packets */
#define FRAG_AGE_NS 1000000000ULL /* ids come back after 65536 packets */

struct frag_key {
	union dip_addr raddr, laddr;
	__u32 id;
	__u32 proto;
};

struct frag_value {
	__u64 born; /* ktime */
	__u8 verdict;
	__u8 pad;
	__u16 node;
	__u32 pad2;
};

/* where the first fragment of a packet went */
struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 4096);
	__type(key, struct frag_key);
	__type(value, struct frag_value);
} dip_frags SEC(".maps");

/* of the ports that this node answers on */
struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 65536);
	__type(key, __u32);
	__type(value, struct dip_port_stats);
} dip_port_stats SEC(".maps");

/* The decision, and what follows from it, are global functions: the verifier looks at each once, not once for each way there. */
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
	__u32 slot = DIP_SLOT_INDEX(vip, f->proto == DIP_PROTO_UDP, DIP_NTOH16(f->lport));
	struct dip_port_stats *s = bpf_map_lookup_elem(&dip_port_stats, &slot);

	if (!s)
		return;
	s->packets[dir] += skb->gso_segs ? skb->gso_segs : 1;
	s->bytes[dir] += skb->len;
}

/* Counted by port: what reaches a socket, now or out of the queue, and what it answers. */
static __always_inline int of_port(const struct dip_flow *f, __u8 verdict)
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
	if (of_port(f, r->verdict))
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
		/* IPv6: what follows is known to the first fragment only */
		.proto = f->family == DIP_INET ? f->proto : 0,
	};

	return k;
}

/* On their own, for the sake of the stack. */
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
 * Parse, pulling the headers into the linear part when they are not there.  A
 * global function: the verifier looks at it once, not once for each way on.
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
 * What the common packet has in its headers is linear: read where it lies. A pull on the way out would copy
 * the headers, which TCP shares with what it keeps to send again.
 */
static __always_inline int read_common(struct __sk_buff *skb, struct dip_flow *f, enum dip_dir dir)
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

static __always_inline int take(struct __sk_buff *skb)
{
	if (skb->pkt_type != PACKET_HOST)
		bpf_skb_change_type(skb, PACKET_HOST);
	return TC_ACT_UNSPEC;
}

/* For the stack of this node; what begins a connection that it does not know yet is prepared. */
static __always_inline int take_in(struct __sk_buff *skb)
{
	if (dip_embryos_any && embryo(skb))
		return TC_ACT_SHOT;
	return take(skb);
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
		return take_in(skb);
	case DIP_DROP:
		return TC_ACT_SHOT;
	case DIP_HOLD:
		take(skb);
		return bpf_redirect(tap, 0);
	case DIP_FORWARD:
		return send_on(skb, r.vip, r.node);
	}
	return TC_ACT_UNSPEC;
}

/* Out of the queue: decided when it was queued, but the lease must still hold. */
static __always_inline int released(struct __sk_buff *skb, const struct dip_conf *c)
{
	skb->mark = 0;
	if (!dip_lease_valid(c, bpf_jiffies64())) {
		dip_count(DIP_IN, DIP_R_LEASE_EXPIRED, DIP_STATS_NO_VIP);
		return TC_ACT_SHOT;
	}
	dip_count(DIP_IN, DIP_R_RELEASED, DIP_STATS_NO_VIP);
	return take_in(skb);
}

/* What is not a common packet. */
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

/* What is not a common packet of IPv4. */
static __noinline int tc_in_other(struct __sk_buff *skb)
{
	struct dip_flow f = {0};
	struct dip_tables t = dip_tables();

	if (skb->protocol == bpf_htons(ETHER_ARP) && arp_for_all(skb, &t))
		take(skb);
	if (skb->mark && skb->mark == t.conf->mark)
		return released(skb, t.conf);
	if (!read_common(skb, &f, DIP_IN))
		return tc_in_any(skb);
	return act(skb, &f, steer_word(&f));
}

#define TC_UNCOMMON -2 /* of tc_in4(): its caller goes on, or the stack would be too deep */

/* Most packets are another node's: their flow stays in registers, and they are only counted, and sent on by a front. */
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

SEC("tc")
int dip_tc_in(struct __sk_buff *skb)
{
	int verdict = skb->mark ? TC_UNCOMMON : tc_in4(skb);

	return verdict == TC_UNCOMMON ? tc_in_other(skb) : verdict;
}

/* queued: 0, netd has made it for a socket of this node. */
static __noinline int give_back(struct __sk_buff *skb, int queued)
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
	f.dmac = 0; /* whoever else was to get it has it */
	r = steer(&f);
	if (r.verdict == DIP_LOOK && queued)
		r = group_look_own(skb, &f, r);
	if (dip_moved_on(r)) {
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
	return give_back(skb, 1);
}

/* What netd sends itself on the hold device never waits; all else does, and has no mark. */
SEC("tc")
int dip_tc_back(struct __sk_buff *skb)
{
	struct dip_tables t = dip_tables();

	return skb->mark && skb->mark == t.conf->mark ? give_back(skb, 0) : TC_ACT_UNSPEC;
}

/* Nothing but frames of nodes for a VIP, whoever reaches the tunnel's port. */
SEC("tc")
int dip_tc_tunnel(struct __sk_buff *skb)
{
	struct dip_tables t = dip_tables();
	const struct dip_vip *vip;
	struct dip_flow f = {0};

	parse_skb(skb, &f, DIP_IN);
	vip = f.flags & DIP_F_ADDR && !(f.flags & DIP_F_ND) ? dip_vip_find(&t, f.family, &f.laddr) : NULL;
	if (!vip || !dip_peer_find(dip_net_of(t.conf, vip->index), f.smac)) {
		dip_count(DIP_IN, DIP_R_TUNNEL_STRANGER, DIP_STATS_NO_VIP);
		return TC_ACT_SHOT;
	}
	skb->mark = 0;
	return bpf_redirect(vip->ifindex, BPF_F_INGRESS);
}

/*
 * A program of this node calls a VIP.  Where this node is the one that answers,
 * the packet turns round here, for the wire never brings it back; marked, so
 * that it is not steered again.  In a move both sides must queue it.  Otherwise
 * it goes out and the nodes hear it like a client's; with a front, the one that answers.
 */
__noinline int to_vip(struct __sk_buff *skb, struct dip_flow *f)
{
	struct dip_tables t = dip_tables();
	__u32 tap = t.conf->hold_ifindex;
	struct dip_result r;

	if (!f)
		return TC_ACT_SHOT;
	*f = (struct dip_flow){0}; /* now from the side of the VIP that is called */
	if (!read_common(skb, f, DIP_IN))
		parse_skb(skb, f, DIP_IN);
	/* What the VIP asked of this node: whoever asked hears the answer, as all do. */
	if (f->flags & DIP_F_ND)
		return TC_ACT_UNSPEC;
	dip_call(&t, f);
	if (f->flags & DIP_F_LATER)
		frag_recall(f);
	r = steer(f);
	if (r.verdict == DIP_LOOK)
		r = group_look_own(skb, f, r);
	if ((f->flags & (DIP_F_FRAG | DIP_F_LATER)) == DIP_F_FRAG)
		frag_remember(f, &r);
	if (of_port(f, r.verdict))
		count_port(skb, DIP_IN, f, r.vip);
	if (trace_on(t.conf))
		trace_skb(skb, f, TRACE_WHAT(&r, DIP_WHERE_TO_VIP));
	if (r.verdict == DIP_HOLD && tap)
		bpf_clone_redirect(skb, tap, 0);
	if (r.verdict == DIP_FORWARD && r.also)
		send_copy(skb, r.vip, r.also);
	if (r.verdict == DIP_FORWARD || (r.verdict == DIP_HOLD && r.also))
		return send_on(skb, r.vip, r.verdict == DIP_HOLD ? r.also : r.node);
	if (r.verdict != DIP_ACCEPT || r.reason == DIP_R_FRAG_UNKNOWN)
		return TC_ACT_UNSPEC;
	if ((r.reason == DIP_R_FLOW_HERE || r.reason == DIP_R_GROUP_HERE) && begins_anew(skb))
		return TC_ACT_SHOT;
	skb->mark = t.conf->mark;
	return bpf_redirect(skb->ifindex, BPF_F_INGRESS);
}

/* 1: what a program of this node sends may leave. */
__noinline int leaves(struct __sk_buff *skb, const struct dip_flow *f)
{
	struct dip_result r = dip_outward(steer(f));
	__u16 mss;

	if (!f || r.verdict == DIP_PASS)
		return 1;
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
	int said;

	if (skb->protocol == bpf_htons(ETHER_ARP))
		return arp_out(skb, &t);
	if (!read_common(skb, &f, DIP_OUT)) {
		parse_skb(skb, &f, DIP_OUT);
		/* To a VIP, too: all nodes must hear it. */
		said = f.flags & DIP_F_ND ? nd_out(skb, &t) : ND_NOT_OURS;
		if (said != ND_NOT_OURS)
			return said;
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
	skb->mark = 0; /* sent on */
	return TC_ACT_UNSPEC;
}

char _license[] SEC("license") = "GPL";
