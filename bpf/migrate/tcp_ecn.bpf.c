// SPDX-License-Identifier: GPL-2.0
/*
 * Lists and restores the ECN mode of TCP connections. TCP repair cannot set the mode, but a congestion control
 * algorithm in BPF may. The iterator ecn_restore therefore switches a restored connection to an algorithm whose
 * initialization enables ECN, and switches it back under the same socket lock.
 */
#include "vmlinux.h"

#include <linux/bpf.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>
#include <bpf/bpf_tracing.h>

#include "tcp_ecn.h"

#define AF_INET6	 10
#define SOL_TCP		 6
#define TCP_CONGESTION	 13
#define ECN_FLAG_RFC3168 0x01
#define ECN_FLAG_ACCECN	 0x10 /* since Linux 6.18 */
#define CONNECTIONS_MAX	 (1 << 16)

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

struct seq_file;

struct bpf_iter_meta {
	struct seq_file *seq;
};

struct bpf_iter__tcp {
	struct bpf_iter_meta *meta;
	struct sock_common *sk_common;
};

struct sock_common___ecn {
	__be32 skc_daddr, skc_rcv_saddr;
	__be16 skc_dport;
	__u16 skc_num;
	unsigned short skc_family;
	volatile unsigned char skc_state;
	struct in6_addr___ecn {
		__u8 bytes[16];
	} skc_v6_daddr, skc_v6_rcv_saddr;
};

struct sock___ecn {
	struct socket *sk_socket;
};

struct tcp_sock {
	__u8 ecn_flags;
	__u32 snd_cwnd;
};

#pragma clang attribute pop

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, CONNECTIONS_MAX);
	__type(key, struct dip_pending_key);
	__type(value, __u8);
} ecn_wanted SEC(".maps");

char algorithm[TCP_ECN_NAME_MAX]; /* the name under which ecn_algorithm is registered */

static __always_inline void read_key(struct dip_pending_key *k, struct sock_common *skc)
{
	struct sock_common___ecn *c = (void *)skc;

	k->rport = BPF_CORE_READ(c, skc_dport);
	k->lport = bpf_htons(BPF_CORE_READ(c, skc_num));
	if (BPF_CORE_READ(c, skc_family) == AF_INET6) {
		k->family = DIP_INET6;
		bpf_core_read(&k->raddr, sizeof(k->raddr), &c->skc_v6_daddr);
		bpf_core_read(&k->laddr, sizeof(k->laddr), &c->skc_v6_rcv_saddr);
		if (k->raddr.a32[0] || k->raddr.a32[1] || k->raddr.a32[2] != bpf_htonl(0xffff))
			return;
		__builtin_memset(&k->raddr, 0, sizeof(k->raddr));
		__builtin_memset(&k->laddr, 0, sizeof(k->laddr));
	}
	k->family = DIP_INET;
	k->raddr.a4 = BPF_CORE_READ(c, skc_daddr);
	k->laddr.a4 = BPF_CORE_READ(c, skc_rcv_saddr);
}

static __always_inline enum tcp_ecn_mode mode_of(const struct tcp_sock *tp)
{
	if (tp->ecn_flags & ECN_FLAG_ACCECN)
		return TCP_ECN_ACCURATE;
	return tp->ecn_flags & ECN_FLAG_RFC3168 ? TCP_ECN_CLASSIC : TCP_ECN_NONE;
}

/* Lists the open sockets, except for the common case of an established connection without ECN. */
SEC("iter/tcp")
int ecn_list(struct bpf_iter__tcp *ctx)
{
	struct sock_common *skc = ctx->sk_common;
	struct tcp_sock *tp = skc ? bpf_skc_to_tcp_sock(skc) : NULL;
	struct tcp_ecn_socket s = {};

	if (!tp)
		return 0;
	s.state = BPF_CORE_READ((struct sock_common___ecn *)skc, skc_state);
	s.mode = mode_of(tp);
	if ((s.state == BPF_TCP_ESTABLISHED && s.mode == TCP_ECN_NONE) || s.state == BPF_TCP_LISTEN ||
	    !BPF_CORE_READ((struct sock___ecn *)skc, sk_socket))
		return 0;
	read_key(&s.key, skc);
	bpf_seq_write(ctx->meta->seq, &s, sizeof(s));
	return 0;
}

static __always_inline void enable_ecn(struct tcp_sock *tp)
{
	char own[TCP_ECN_NAME_MAX] = {};

	if (bpf_getsockopt(tp, SOL_TCP, TCP_CONGESTION, own, sizeof(own)))
		return;
	/* Without ECN, DCTCP has replaced itself with "dctcp-reno", which cannot be selected by name. */
	if (own[0] == 'd' && own[5] == '-')
		own[5] = '\0';
	/* BPF may not select every algorithm, so the way back is tested first. */
	if (!bpf_setsockopt(tp, SOL_TCP, TCP_CONGESTION, own, sizeof(own)) &&
	    !bpf_setsockopt(tp, SOL_TCP, TCP_CONGESTION, algorithm, sizeof(algorithm)))
		bpf_setsockopt(tp, SOL_TCP, TCP_CONGESTION, own, sizeof(own));
}

/* Writes one byte for each connection of ecn_wanted that remains without ECN. */
SEC("iter/tcp")
int ecn_restore(struct bpf_iter__tcp *ctx)
{
	struct sock_common *skc = ctx->sk_common;
	struct tcp_sock *tp = skc ? bpf_skc_to_tcp_sock(skc) : NULL;
	struct dip_pending_key key = {};
	__u8 failure = 1;

	if (!tp || mode_of(tp) != TCP_ECN_NONE)
		return 0;
	read_key(&key, skc);
	if (!bpf_map_lookup_elem(&ecn_wanted, &key))
		return 0;
	enable_ecn(tp);
	if (mode_of(tp) == TCP_ECN_NONE)
		bpf_seq_write(ctx->meta->seq, &failure, sizeof(failure));
	return 0;
}

/* ---- the algorithm, which never handles a packet ---- */

SEC("struct_ops")
void BPF_PROG(ecn_init, struct sock *sk)
{
	((struct tcp_sock *)sk)->ecn_flags |= ECN_FLAG_RFC3168;
}

SEC("struct_ops")
__u32 BPF_PROG(ecn_window, struct sock *sk)
{
	return ((struct tcp_sock *)sk)->snd_cwnd;
}

SEC("struct_ops")
__u32 BPF_PROG(ecn_undo, struct sock *sk)
{
	return ((struct tcp_sock *)sk)->snd_cwnd;
}

SEC("struct_ops")
void BPF_PROG(ecn_avoid, struct sock *sk, __u32 ack, __u32 acked)
{
}

struct tcp_congestion_ops {
	void (*init)(struct sock *sk);
	__u32 (*ssthresh)(struct sock *sk);
	__u32 (*undo_cwnd)(struct sock *sk);
	void (*cong_avoid)(struct sock *sk, __u32 ack, __u32 acked);
	char name[TCP_ECN_NAME_MAX]; /* the loader expects it last */
};

SEC(".struct_ops.link")
struct tcp_congestion_ops ecn_algorithm = {
	.init = (void *)ecn_init,
	.ssthresh = (void *)ecn_window,
	.undo_cwnd = (void *)ecn_undo,
	.cong_avoid = (void *)ecn_avoid,
};

char _license[] SEC("license") = "GPL";
