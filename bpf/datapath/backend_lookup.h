/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Socket lookup for load-balanced ports: determine whether this node has the connection that a packet
 * belongs to. See <ssi/dip_group.h>.
 */
#ifndef SSI_BPF_GROUP_LOOK_H
#define SSI_BPF_GROUP_LOOK_H

#include <bpf/bpf_core_read.h>

#include "dip_maps.h"
#include "pending_conn.h"
#include <ssi/dip_socket.h>

#define GROUP_SYN_SENT	   2
#define GROUP_TIME_WAIT	   6
#define GROUP_NEW_SYN_RECV 12

#define GROUP_BEGINS 0x10 /* the packet is a SYN; ORed with an enum dip_found */

#define GROUP_ASK_NS 1000000000ULL

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

struct tcp_request_sock {
	__u32 snt_isn, rcv_nxt;
};

struct tcp_sock {
	__u32 snd_una, max_window, write_seq, rcv_wup, rcv_nxt, rcv_wnd;
};

struct sock_common___time_wait {
	__u32 skc_tw_snd_nxt, skc_tw_rcv_nxt;
};

#pragma clang attribute pop

/*
 * Per flow, the time when a flooded packet was last forwarded to the next backend. Forwarding is
 * rate-limited because all candidate backends also received the flooded packet.
 */
struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 4096);
	__type(key, __u64);
	__type(value, __u64);
} dip_asked SEC(".maps");

/*
 * Return the TCP header, or NULL for a fragment or unusual IP headers. As everywhere in this file, the
 * header is read in place to save BPF stack space.
 */
static __always_inline const struct pending_tcp *group_tcp(struct __sk_buff *skb, const struct dip_flow *f)
{
	const __u8 *data = (const __u8 *)(long)skb->data, *end = (const __u8 *)(long)skb->data_end, *th;

	if (data + 14 + 40 > end || f->flags & DIP_F_FRAG)
		return NULL;
	if (data[12] == 0x08 && data[13] == 0x00)
		th = data + 14 + (data[14] & 15) * 4;
	else if (data[12] == 0x86 && data[13] == 0xdd && data[14 + 6] == DIP_PROTO_TCP)
		th = data + 14 + 40;
	else
		return NULL;
	return th + 20 > end ? NULL : (const struct pending_tcp *)th;
}

/*
 * Does this segment acknowledge a SYN cookie sent by this listener? The helper is called without TCP
 * options.
 */
static __always_inline int group_cookie(struct __sk_buff *skb, struct bpf_sock *listener,
					const struct pending_tcp *th, __u8 family)
{
	void *ip = (void *)(long)skb->data + 14;

	if (ip + 40 > (void *)(long)skb->data_end)
		return 0;
	return !bpf_tcp_check_syncookie(listener, ip, family == DIP_INET6 ? 40 : 20, (void *)th, 20);
}

/* Read the numbers that a socket expects. Return 0 if they are unknown. */
static __always_inline int group_read_socket(struct bpf_sock *skc, struct dip_socket *s)
{
	const struct sock_common___time_wait *tw;
	const struct tcp_request_sock *req;
	const struct tcp_sock *tp;

	switch (skc->state) {
	case GROUP_SYN_SENT:
		return 0;
	case GROUP_TIME_WAIT:
		tw = (void *)bpf_skc_to_tcp_timewait_sock(skc);
		if (!tw)
			return 0;
		*s = dip_socket_minimal(DIP_SOCKET_TIME_WAIT, tw->skc_tw_snd_nxt, tw->skc_tw_rcv_nxt);
		return 1;
	case GROUP_NEW_SYN_RECV:
		req = bpf_skc_to_tcp_request_sock(skc);
		if (!req)
			return 0;
		*s = dip_socket_minimal(DIP_SOCKET_REQUEST, req->snt_isn + 1, req->rcv_nxt);
		return 1;
	}
	tp = bpf_skc_to_tcp_sock(skc);
	if (!tp)
		return 0;
	*s = dip_socket_full(tp->snd_una, tp->max_window, tp->write_seq, tp->rcv_wup, tp->rcv_nxt,
			     tp->rcv_wnd);
	return 1;
}

/* Return 1 if the segment belongs to the socket. `th` is NULL if the header cannot be read. */
static __always_inline int group_matches(struct __sk_buff *skb, struct bpf_sock *skc,
					 const struct pending_tcp *th, __u8 family)
{
	struct dip_socket s;

	if (skc->state == PENDING_TCP_LISTEN)
		return th && group_cookie(skb, skc, th, family);
	if (!th)
		return skc->state != GROUP_TIME_WAIT;
	return !group_read_socket(skc, &s) ||
	       dip_socket_matches(s, th->flags, bpf_ntohl(th->seq), bpf_ntohl(th->ack));
}

static __always_inline struct bpf_sock *group_socket(struct __sk_buff *skb, const struct dip_flow *f,
						     struct bpf_sock_tuple *tuple)
{
	if (f->family == DIP_INET6) {
		__builtin_memcpy(tuple->ipv6.saddr, &f->raddr, 16);
		__builtin_memcpy(tuple->ipv6.daddr, &f->laddr, 16);
		tuple->ipv6.sport = f->rport;
		tuple->ipv6.dport = f->lport;
		return bpf_skc_lookup_tcp(skb, tuple, sizeof(tuple->ipv6), BPF_F_CURRENT_NETNS, 0);
	}
	tuple->ipv4.saddr = f->raddr.a4;
	tuple->ipv4.daddr = f->laddr.a4;
	tuple->ipv4.sport = f->rport;
	tuple->ipv4.dport = f->lport;
	return bpf_skc_lookup_tcp(skb, tuple, sizeof(tuple->ipv4), BPF_F_CURRENT_NETNS, 0);
}

/*
 * Return an enum dip_found, ORed with GROUP_BEGINS for a SYN. This is a global function so that the
 * verifier checks it only once.
 */
__noinline int group_find(struct __sk_buff *skb, const struct dip_flow *f)
{
	const struct pending_tcp *th;
	struct bpf_sock_tuple tuple;
	struct bpf_sock *skc;
	int found, begins;

	if (!f)
		return DIP_FOUND_NONE;
	th = group_tcp(skb, f);
	begins = th && (th->flags & (TCP_SYN | TCP_ACK)) == TCP_SYN ? GROUP_BEGINS : 0;
	skc = group_socket(skb, f, &tuple);
	if (!skc)
		return begins | DIP_FOUND_NONE;
	found = group_matches(skb, skc, th, f->family) ? DIP_FOUND_CONN : DIP_FOUND_NONE;
	bpf_sk_release(skc);
	return begins | found;
}

/*
 * A migrated pending connection has no socket until the final ACK of its handshake arrives (pending_conn.h).
 * Return 1 if this packet is that ACK.
 */
__noinline int group_expects(struct __sk_buff *skb, const struct dip_flow *f)
{
	struct dip_pending_key k = {};
	const struct pending_tcp *th;
	const struct dip_pending_conn *e;

	if (!f)
		return 0;
	k.raddr = f->raddr;
	k.laddr = f->laddr;
	k.rport = f->rport;
	k.lport = f->lport;
	k.family = f->family;
	e = bpf_map_lookup_elem(&dip_pending, &k);
	th = group_tcp(skb, f);
	return e && th && th->flags & TCP_ACK && bpf_ntohl(th->ack) == e->snt_isn + 1;
}

static __always_inline struct dip_result group_look_own(struct __sk_buff *skb, const struct dip_flow *f,
							struct dip_result r)
{
	int found = group_find(skb, f);

	if (found == DIP_FOUND_NONE && dip_pending_any && group_expects(skb, f))
		found = DIP_FOUND_CONN;
	return dip_group_found(r, found & GROUP_BEGINS, found & (GROUP_BEGINS - 1));
}

/*
 * Allow one forwarded packet per flow and second, which is enough to discover that no backend has the
 * connection.
 */
static __noinline int group_may_forward(__u64 flow)
{
	__u64 now = bpf_ktime_get_ns(), *at = bpf_map_lookup_elem(&dip_asked, &flow);

	if (at && now - *at < GROUP_ASK_NS)
		return 0;
	bpf_map_update_elem(&dip_asked, &flow, &now, BPF_ANY);
	return 1;
}

/*
 * Look up the socket for a received packet. This function is not inlined, to save its callers' stack space.
 */
static __noinline __u64 group_lookup_received(struct __sk_buff *skb, const struct dip_flow *f, __u64 result)
{
	struct dip_result r = result_of(result);
	/* A frame addressed to this node's own MAC reached no other node. */
	int flooded = f->dmac != dip_mac(dip_peer_of(dip_net_of(&dip_conf, r.vip), dip_conf.self).word);
	__u8 was = r.reason;

	r = group_look_own(skb, f, r);
	if (r.verdict == DIP_FORWARD && was == DIP_R_GROUP_FIRST && flooded &&
	    !group_may_forward(dip_flow_addr(f->family, &f->raddr, 0) * 0x9e3779b97f4a7c15ULL ^
			       dip_flow_word(f->rport, f->lport, (__u8)r.vip))) {
		r.verdict = DIP_DROP;
		r.reason = DIP_R_GROUP_ELSEWHERE;
		r.also = DIP_NOBODY;
	}
	return word_of(r);
}

static __always_inline struct dip_result group_look(struct __sk_buff *skb, const struct dip_flow *f,
						    struct dip_result r)
{
	return result_of(group_lookup_received(skb, f, word_of(r)));
}

#endif
