// SPDX-License-Identifier: GPL-2.0
/*
 * Enforces `ssi-run --listen` on the cgroup of one application, whatever the state of netd and of the data path.
 *   ingress     a wildcard socket receives only on localhost and on the listed VIPs, and replies to its datagrams
 *   sendmsg4/6  a UDP server answers from the VIP that its client has used, which the route may not prefer
 */
#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/in.h>
#include <linux/ip.h>
#include <linux/ipv6.h>
#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

#include "listen_list.h"

struct listen_list vips;
__u16 first_ephemeral_port;

struct udp_peer {
	union dip_addr addr;
	__be16 port;
	__u16 own_port;
	__u32 family;
};

/* The value is the listed VIP to which the peer has sent, or zero if the application has sent first. */
struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 8192);
	__type(key, struct udp_peer);
	__type(value, union dip_addr);
} udp_peers SEC(".maps");

static __always_inline int is_localhost(__u32 family, const union dip_addr *a)
{
	return family == DIP_INET ? a->a8[0] == 127 : !a->a64[0] && a->a64[1] == bpf_cpu_to_be64(1);
}

static __always_inline void read_packet(struct __sk_buff *skb, struct udp_peer *from, union dip_addr *to)
{
	__u32 header_size = sizeof(struct ipv6hdr);
	struct iphdr ip;

	from->family = skb->protocol == bpf_htons(ETH_P_IP) ? DIP_INET : DIP_INET6;
	if (from->family == DIP_INET) {
		bpf_skb_load_bytes(skb, 0, &ip, sizeof(ip));
		from->addr.a4 = ip.saddr;
		to->a4 = ip.daddr;
		header_size = ip.ihl * 4;
	} else {
		bpf_skb_load_bytes(skb, offsetof(struct ipv6hdr, saddr), &from->addr, sizeof(from->addr));
		bpf_skb_load_bytes(skb, offsetof(struct ipv6hdr, daddr), to, sizeof(*to));
	}
	bpf_skb_load_bytes(skb, header_size, &from->port, sizeof(from->port));
}

SEC("cgroup_skb/ingress")
int listen_ingress(struct __sk_buff *skb)
{
	struct bpf_sock *sk = skb->sk;
	struct udp_peer from = {};
	union dip_addr to = {}, *known;

	sk = sk ? bpf_sk_fullsock(sk) : NULL;
	/* The kernel also sets src_ip4 when an IPv6 socket gets an address, by bind(), connect() or accept(). */
	if (!sk || sk->src_ip4 || (sk->protocol != IPPROTO_TCP && sk->protocol != IPPROTO_UDP))
		return 1;
	read_packet(skb, &from, &to);
	if (is_localhost(from.family, &to))
		return 1;
	if (sk->protocol == IPPROTO_TCP)
		return listen_list_has(&vips, from.family, &to);
	from.own_port = sk->src_port;
	known = bpf_map_lookup_elem(&udp_peers, &from);
	if (!listen_list_has(&vips, from.family, &to))
		return known && !known->a64[0];
	if (!known || known->a64[0] != to.a64[0] || known->a64[1] != to.a64[1])
		bpf_map_update_elem(&udp_peers, &from, &to, BPF_ANY);
	return 1;
}

/* Returns the datagram's source address, or NULL if the route selects it. */
static __always_inline const union dip_addr *choose_source(struct bpf_sock_addr *ctx, struct udp_peer *to)
{
	const union dip_addr none = {}, *known;
	struct bpf_sock *sk = ctx->sk;

	if (sk->src_ip4 || is_localhost(to->family, &to->addr))
		return NULL;
	to->port = (__be16)ctx->user_port;
	to->own_port = sk->src_port;
	known = bpf_map_lookup_elem(&udp_peers, to);
	if (known)
		return known->a64[0] ? known : NULL;
	/* A server owns its port only on the listed VIPs. It may have read the request before a migration. */
	for (int i = 0; i < LISTEN_MAX && to->own_port < first_ephemeral_port; i++)
		if (vips.family[i] == to->family)
			return &vips.addr[i];
	bpf_map_update_elem(&udp_peers, to, &none, BPF_NOEXIST);
	return NULL;
}

SEC("cgroup/sendmsg4")
int listen_send4(struct bpf_sock_addr *ctx)
{
	struct udp_peer to = {.addr.a32 = {ctx->user_ip4}, .family = DIP_INET};
	const union dip_addr *source = choose_source(ctx, &to);

	if (source && !ctx->msg_src_ip4)
		ctx->msg_src_ip4 = source->a4;
	return 1;
}

SEC("cgroup/sendmsg6")
int listen_send6(struct bpf_sock_addr *ctx)
{
	struct udp_peer to = {.addr.a32 = {ctx->user_ip6[0], ctx->user_ip6[1], ctx->user_ip6[2],
					   ctx->user_ip6[3]},
			      .family = DIP_INET6};
	const union dip_addr *source = choose_source(ctx, &to);

	if (!source || ctx->msg_src_ip6[0] || ctx->msg_src_ip6[3])
		return 1;
	ctx->msg_src_ip6[0] = source->a32[0];
	ctx->msg_src_ip6[1] = source->a32[1];
	ctx->msg_src_ip6[2] = source->a32[2];
	ctx->msg_src_ip6[3] = source->a32[3];
	return 1;
}

char _license[] SEC("license") = "GPL";
