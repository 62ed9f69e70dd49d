// SPDX-License-Identifier: GPL-2.0
/*
 * Blocks an application's loopback TCP traffic; see userland/lib/bpf/network/lo_block.h. While `on` is non-zero,
 * no loopback TCP packet reaches the application's sockets. With LO_BLOCK_BOTH, only SYN-ACKs leave them.
 * Filtering on ingress also catches packets that were already in flight. Packets with CRIU's mark pass,
 * because CRIU injects them to restore half-closed connections.
 */
#include <linux/bpf.h>
#include <linux/in.h>
#include <stdbool.h>
#include <bpf/bpf_helpers.h>

#include "lo_block_mode.h"

#define LOOPBACK 1 /* ifindex of lo in every network namespace */

__u32 on;

static __always_inline bool is_exempt(struct __sk_buff *skb)
{
	struct bpf_sock *sk = skb->sk;

	if (skb->ifindex != LOOPBACK || skb->mark == CRIU_MARK)
		return true;
	sk = sk ? bpf_sk_fullsock(sk) : sk;
	return !sk || sk->protocol != IPPROTO_TCP;
}

SEC("cgroup_skb/ingress")
int lo_block_in(struct __sk_buff *skb)
{
	return !on || is_exempt(skb);
}

static __always_inline bool has_state(struct __sk_buff *skb, __u32 state)
{
	struct bpf_sock *sk = skb->sk;

	return sk && sk->state == state;
}

/*
 * A listener's retransmitted SYN-ACK always passes, because the kernel abandons the handshake if sending fails.
 *
 * CRIU restores a connecting socket with a real connect(). Its SYN must not leave yet, because this node does
 * not know whose localhost the application uses, and the restore may still be undone.
 */
SEC("cgroup_skb/egress")
int lo_block_out(struct __sk_buff *skb)
{
	if (skb->mark == LO_BLOCK_MUTE_MARK)
		return false;
	if (!on || has_state(skb, BPF_TCP_LISTEN) || is_exempt(skb))
		return true;
	return on != LO_BLOCK_BOTH && !has_state(skb, BPF_TCP_SYN_SENT);
}

char _license[] SEC("license") = "GPL";
