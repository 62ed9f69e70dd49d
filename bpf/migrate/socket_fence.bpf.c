// SPDX-License-Identifier: GPL-2.0
/* Drops the packets of selected sockets of a cgroup; see userland/lib/bpf/network/socket_fence.h. */
#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/in.h>
#include <linux/ip.h>
#include <linux/ipv6.h>
#include <stdbool.h>
#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

struct {
	__uint(type, BPF_MAP_TYPE_SK_STORAGE);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, int);
	__type(value, __u32);
} fenced SEC(".maps");

static __always_inline bool is_fenced(struct __sk_buff *skb)
{
	struct bpf_sock *sk = skb->sk;

	sk = sk ? bpf_sk_fullsock(sk) : sk;
	return sk && bpf_sk_storage_get(&fenced, sk, 0, 0);
}

static __always_inline bool is_from_localhost(struct __sk_buff *skb)
{
	__be32 a[4] = {};

	if (skb->protocol == bpf_htons(ETH_P_IP)) {
		bpf_skb_load_bytes(skb, offsetof(struct iphdr, saddr), a, sizeof(*a));
		return bpf_ntohl(a[0]) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
	}
	bpf_skb_load_bytes(skb, offsetof(struct ipv6hdr, saddr), a, sizeof(a));
	return !(a[0] | a[1] | a[2]) && a[3] == bpf_htonl(1);
}

SEC("cgroup_skb/ingress")
int fence_in(struct __sk_buff *skb)
{
	return !is_fenced(skb);
}

/* A localhost connection never takes the fast path, and its socket can outlive the application in ssi-streams. */
SEC("cgroup_skb/egress")
int fence_out(struct __sk_buff *skb)
{
	return !is_fenced(skb) || is_from_localhost(skb);
}

/* This runs before TCP sends the FIN or RST. */
SEC("cgroup/sock_release")
int fence_closed(struct bpf_sock *sk)
{
	if (sk->protocol == IPPROTO_TCP)
		bpf_sk_storage_get(&fenced, sk, 0, BPF_SK_STORAGE_GET_F_CREATE);
	return 1;
}

char _license[] SEC("license") = "GPL";
