/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Re-creates pending connections after a migration. These are connections that the application had not yet
 * accepted, or whose handshake was incomplete, so there is no socket to restore. The kernel can create a
 * connection from a single ACK that answers a SYN cookie. Since Linux 6.8, a BPF program can validate that
 * ACK instead and supply the negotiated TCP options.
 */
#ifndef SSI_BPF_PENDING_H
#define SSI_BPF_PENDING_H

#include "dip_maps.h"
#include "tcp_request.h"

#define PENDING_TCP_LISTEN  10
#define PENDING_TS	    8 /* kind of the TCP timestamps option */
#define PENDING_OPTS	    40
#define PENDING_OPTS_LOOKED 12 /* maximum number of options to scan */

#define TCP_FIN 0x01
#define TCP_SYN 0x02
#define TCP_RST 0x04
#define TCP_ACK 0x10

/* Entries last only seconds, so the map is not pinned. */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, DIP_PENDING_MAX);
	__type(key, struct dip_pending_key);
	__type(value, struct dip_pending_conn);
} dip_pending SEC(".maps");

volatile __u32 dip_pending_any; /* 0 if the map is empty, to skip the lookup */

struct pending_tcp {
	__be16 sport, dport;
	__be32 seq, ack;
	__u8 doff, flags;
	__u16 window;
};

/*
 * Fill in the addresses of the key and return the offset of the TCP header. Return 0 for a fragment or a
 * non-TCP packet.
 */
static __always_inline __u32 pending_key(struct __sk_buff *skb, struct dip_pending_key *k)
{
	__u32 at = 14 + 40;
	__u8 ip[12];

	if (skb->protocol == bpf_htons(0x86dd)) {
		if (bpf_skb_load_bytes(skb, 14, ip, sizeof(ip)) || ip[6] != DIP_PROTO_TCP)
			return 0;
		k->family = DIP_INET6;
		if (bpf_skb_load_bytes(skb, 14 + 8, &k->raddr, 16) ||
		    bpf_skb_load_bytes(skb, 14 + 24, &k->laddr, 16))
			return 0;
	} else {
		if (bpf_skb_load_bytes(skb, 14, ip, sizeof(ip)) || ip[9] != DIP_PROTO_TCP || (ip[6] & 0x3f) ||
		    ip[7])
			return 0;
		k->family = DIP_INET;
		at = 14 + (ip[0] & 15) * 4;
		if (bpf_skb_load_bytes(skb, 14 + 12, &k->raddr, 4) ||
		    bpf_skb_load_bytes(skb, 14 + 16, &k->laddr, 4))
			return 0;
	}
	return at;
}

/*
 * Look up the socket for key k. Return 1 for a listener, 0 for a connection, and -1 for no socket or on
 * failure. For a listener, if attrs is set, also assign a new request socket to the packet.
 */
static __always_inline int pending_assign(struct __sk_buff *skb, const struct dip_pending_key *k,
					  struct bpf_tcp_req_attrs *attrs)
{
	struct bpf_sock_tuple tuple;
	struct bpf_sock *skc;
	struct sock *sk;
	__u32 size = sizeof(tuple.ipv4);
	int ret = 0;

	if (k->family == DIP_INET6) {
		__builtin_memcpy(tuple.ipv6.saddr, &k->raddr, 16);
		__builtin_memcpy(tuple.ipv6.daddr, &k->laddr, 16);
		tuple.ipv6.sport = k->rport;
		tuple.ipv6.dport = k->lport;
		size = sizeof(tuple.ipv6);
	} else {
		tuple.ipv4.saddr = k->raddr.a4;
		tuple.ipv4.daddr = k->laddr.a4;
		tuple.ipv4.sport = k->rport;
		tuple.ipv4.dport = k->lport;
	}
	skc = bpf_skc_lookup_tcp(skb, &tuple, size, BPF_F_CURRENT_NETNS, 0);
	if (!skc)
		return -1;
	if (skc->state == PENDING_TCP_LISTEN) {
		ret = 1;
		sk = (struct sock *)bpf_skc_to_tcp_sock(skc);
		if (attrs && sk && bpf_sk_assign_tcp_reqsk(skb, sk, attrs, sizeof(*attrs)))
			ret = -1;
	}
	bpf_sk_release(skc);
	return ret;
}

/*
 * Return true for a SYN that matches no local socket; the caller drops it instead of sending RST. If a flow
 * exception steered it here, it belongs to the node that now runs the server, once all nodes have removed
 * the exception. On a load-balanced port, the local backend is exiting and another one is about to take
 * over its clients. The client retransmits the SYN after a second.
 */
static __noinline int begins_anew(struct __sk_buff *skb)
{
	struct dip_pending_key k = {};
	struct pending_tcp th;
	__u32 at = pending_key(skb, &k);

	if (!at || bpf_skb_load_bytes(skb, at, &th, sizeof(th)) ||
	    (th.flags & (TCP_SYN | TCP_ACK)) != TCP_SYN)
		return 0;
	k.rport = th.sport;
	k.lport = th.dport;
	return pending_assign(skb, &k, NULL) < 0;
}

/* Copy the segment's TCP timestamps into attrs. Return 0, or -1 if it has no timestamps option. */
static __always_inline int pending_times(struct __sk_buff *skb, __u32 at, __u32 end,
					 struct bpf_tcp_req_attrs *attrs)
{
	__u8 opt[2];
	__be32 ts[2];
	int i;

	at += 20;
	for (i = 0; i < PENDING_OPTS_LOOKED && at + 2 <= end; i++) {
		if (bpf_skb_load_bytes(skb, at, opt, sizeof(opt)) || !opt[0])
			return -1;
		if (opt[0] == 1) {
			at++;
			continue;
		}
		if (opt[0] == PENDING_TS) {
			if (bpf_skb_load_bytes(skb, at + 2, ts, sizeof(ts)))
				return -1;
			attrs->rcv_tsval = bpf_ntohl(ts[0]);
			attrs->rcv_tsecr = bpf_ntohl(ts[1]);
			return 0;
		}
		if (opt[1] < 2)
			return -1;
		at += opt[1];
	}
	return -1;
}

/*
 * Create the connection from the peer's first segment after the SYN-ACK. Return 1 if the segment must be
 * dropped.
 */
static __always_inline int pending_begin(struct __sk_buff *skb, __u32 at, const struct pending_tcp *th,
					 const struct dip_pending_key *k, const struct dip_pending_conn *e)
{
	struct bpf_tcp_req_attrs attrs = tcp_request_attrs(e);

	if (attrs.tstamp_ok && pending_times(skb, at, at + (th->doff >> 4) * 4, &attrs))
		return 1;
	return pending_assign(skb, k, &attrs) < 0;
}

/* Match a segment accepted for this node against the pending connections. Return 1 if it must be dropped. */
__noinline int pending_conn(struct __sk_buff *skb)
{
	struct dip_pending_key k = {};
	struct pending_tcp th;
	struct dip_pending_conn *e;
	__u32 at;

	if (!bpf_ksym_exists(bpf_sk_assign_tcp_reqsk))
		return 0;
	at = pending_key(skb, &k);
	if (!at || bpf_skb_load_bytes(skb, at, &th, sizeof(th)))
		return 0;
	k.rport = th.sport;
	k.lport = th.dport;
	e = bpf_map_lookup_elem(&dip_pending, &k);
	if (!e)
		return 0;
	if (th.flags & TCP_SYN && bpf_ntohl(th.seq) == e->rcv_isn)
		return 1; /* retransmitted SYN; the SYN-ACK is retransmitted separately */
	if (th.flags & (TCP_SYN | TCP_RST) || !pending_assign(skb, &k, NULL)) {
		bpf_map_delete_elem(&dip_pending, &k); /* aborted, or already established */
		return 0;
	}
	if (!(th.flags & TCP_ACK) || bpf_ntohl(th.seq) != e->rcv_isn + 1 ||
	    bpf_ntohl(th.ack) != e->snt_isn + 1)
		return 1; /* the peer retransmits it once the connection exists */
	return pending_begin(skb, at, &th, &k, e);
}

#endif
