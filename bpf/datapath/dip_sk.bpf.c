// SPDX-License-Identifier: GPL-2.0
/*
 * sk_lookup program that restricts which sockets can be reached through a VIP. The lookup proceeds only for
 * ports that this node owns. For other ports the stack finds no socket and replies with RST or ICMP
 * unreachable, so a wildcard listener of the host is never exposed on a VIP. The host's UDP sockets on this
 * node's ephemeral ports are protected in the same way.
 */
#include "vmlinux.h"
#include "dip_maps.h"
#include "bpf/ports/app_vips.h"

#define AF_INET		 2
#define ETH_P_IP_	 0x0800
#define IPV4_DESTINATION 16
#define IPV6_DESTINATION 24

static __always_inline int check_udp_source(__u16 port)
{
	return bpf_map_lookup_elem(&dip_udp_sources, &port) ? SK_PASS : SK_DROP;
}

static __always_inline int same_addr(const union dip_addr *a, const union dip_addr *b)
{
	return a->a64[0] == b->a64[0] && a->a64[1] == b->a64[1];
}

/* An application with `--source VIP` may send from one VIP to another, and expects the reply from that other one. */
static __always_inline int is_from_vip(const struct dip_flow *f)
{
	struct dip_tables t = dip_tables();

	return dip_has_several_vips() && dip_vip_find(&t, f->family, &f->raddr);
}

/* Record whether a UDP client on this node, or on a VIP, last sent to a VIP or to the node's own address. */
static __always_inline void note_own_client(const struct dip_flow *f, const struct dip_vip *vip)
{
	struct own_client key = {.addr = f->raddr, .port = f->rport, .server_port = bpf_ntohs(f->lport)};
	const union dip_addr *known;

	if (!same_addr(&f->raddr, vip ? &dip_net_of(&dip_conf, vip->index)->own : &f->laddr) &&
	    !(vip && is_from_vip(f)))
		return;
	known = bpf_map_lookup_elem(&dip_own_clients, &key);
	if (vip && !(known && same_addr(known, &f->laddr)))
		bpf_map_update_elem(&dip_own_clients, &key, &f->laddr, BPF_ANY);
	else if (!vip && known)
		bpf_map_delete_elem(&dip_own_clients, &key);
}

SEC("sk_lookup")
int dip_sk_lookup(struct bpf_sk_lookup *ctx)
{
	const struct dip_vip *vip;
	struct dip_flow f = {0};
	struct dip_tables t = dip_tables();

	f.proto = ctx->protocol;
	if (ctx->family == AF_INET) {
		f.family = DIP_INET;
		f.laddr.a4 = ctx->local_ip4;
		f.raddr.a4 = ctx->remote_ip4;
	} else {
		f.family = DIP_INET6;
		f.laddr.a32[0] = ctx->local_ip6[0];
		f.laddr.a32[1] = ctx->local_ip6[1];
		f.laddr.a32[2] = ctx->local_ip6[2];
		f.laddr.a32[3] = ctx->local_ip6[3];
		f.raddr.a32[0] = ctx->remote_ip6[0];
		f.raddr.a32[1] = ctx->remote_ip6[1];
		f.raddr.a32[2] = ctx->remote_ip6[2];
		f.raddr.a32[3] = ctx->remote_ip6[3];
	}
	vip = dip_vip_find(&t, f.family, &f.laddr);
	f.lport = bpf_htons(ctx->local_port);
	f.rport = ctx->remote_port;
	if (f.proto == DIP_PROTO_UDP)
		note_own_client(&f, vip);
	if (!vip)
		return SK_PASS;
	switch (dip_local(&t, &f, vip->index)) {
	case 0:
		return SK_DROP;
	case 1:
		return SK_PASS;
	}
	return check_udp_source((__u16)ctx->local_port);
}

/* Does the application that owns the receiving socket have this VIP? */
static __always_inline int receiver_has_vip(struct __sk_buff *skb, __u32 proto, __u8 family,
					    const union dip_addr *vip)
{
	for (int level = 1; level < GROUP_LEVELS; level++) {
		__u64 id = bpf_skb_ancestor_cgroup_id(skb, level);
		const struct listen_list *own = id ? bpf_map_lookup_elem(&dip_app_vips, &id) : NULL;
		const struct source_choice *choice;

		if (!own)
			continue;
		choice = proto == DIP_PROTO_UDP ? bpf_map_lookup_elem(&dip_source_groups, &id) : NULL;
		return (choice && same_addr(&choice->addr, vip)) || listen_list_has(own, family, vip);
	}
	return 1;
}

/*
 * sk_lookup admits a port before the kernel has chosen a socket. The claim may be another program's, or may outlast
 * that program's socket, so this hook keeps new clients from the sockets of an application that lacks the VIP.
 * kmod/dynstream/pair.c knows this program by its name.
 */
SEC("cgroup_skb/ingress")
int dip_app_ingress(struct __sk_buff *skb)
{
	struct dip_tables t = dip_tables();
	struct bpf_sock *sk = skb->sk;
	union dip_addr to = {};
	__u8 family = DIP_INET6;

	if (!sk || (sk->state != BPF_TCP_LISTEN && sk->state != BPF_TCP_CLOSE))
		return 1;
	sk = bpf_sk_fullsock(sk);
	if (!sk || (sk->protocol != DIP_PROTO_TCP && sk->protocol != DIP_PROTO_UDP))
		return 1;
	if (skb->protocol == bpf_htons(ETH_P_IP_)) {
		family = DIP_INET;
		bpf_skb_load_bytes(skb, IPV4_DESTINATION, &to.a4, sizeof(to.a4));
	} else {
		bpf_skb_load_bytes(skb, IPV6_DESTINATION, &to, sizeof(to));
	}
	return !dip_vip_find(&t, family, &to) || receiver_has_vip(skb, sk->protocol, family, &to);
}

char _license[] SEC("license") = "GPL";
