// SPDX-License-Identifier: GPL-2.0
/*
 * Make outgoing traffic of applications use a VIP as its source address. Sockets are marked at creation,
 * and routes for that mark select the source (source_route.h), however a socket connects or sends.
 *   sock_create  set the mark, unless the application is in dip_node_groups
 *   sendmsg4/6   record the port of an unconnected UDP socket, so that replies can reach it, and set
 *                the datagram's source, because the kernel looks up its route only once
 *   release      remove that record
 *   connect4/6   use the node's address if a TCP socket is bound to a port that another node
 *                has claimed, because replies to the VIP would go there; for
 *                another source than the planned VIP, change the mark to the one that selects it
 *   lwt_xmit     give a packet that has followed a selecting route its real route
 */
#include "vmlinux.h"
#include "bpf/datapath/dip_maps.h"
#include "app_vips.h"
#include "source_mark.h"

#define EADDRNOTAVAIL_ 99

/* cgroups of applications that use the node's address as their source. */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 4096);
	__type(key, __u64);
	__type(value, __u8);
} dip_node_groups SEC(".maps");

/* Per socket, the port under which it is recorded in dip_udp_sources. */
struct {
	__uint(type, BPF_MAP_TYPE_SK_STORAGE);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, int);
	__type(value, __u16);
} dip_source_socks SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_LPM_TRIE);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 1 << 22);
	__type(key, struct source_key);
	__type(value, union dip_addr);
} dip_sources SEC(".maps");

/* A connected IPv6 UDP socket keeps the selecting route in its cache. This flag asks netd to invalidate the cache. */
__u32 dip_rerouted;

#define SOURCE_PLANNED (-1)
#define SOURCE_NODE    (-2)

/* Return the slot of the VIP `addr` if it can replace `usual` as a source, and store it in *source. Otherwise return -1. */
static __always_inline int replace_source(const struct dip_tables *t, const struct dip_vip *usual,
					  __u8 family, const union dip_addr *addr, union dip_addr *source)
{
	const struct dip_vip *vip = family == usual->family ? dip_vip_find(t, family, addr) : NULL;

	if (!vip || vip->ifindex != usual->ifindex)
		return -1;
	*source = *addr;
	return vip->index;
}

/*
 * Decide whether the application sends to `to` from the planned address. It does not if it has chosen another VIP of
 * that interface, or if it lacks the planned one. Then store the source in *source, and return its slot or SOURCE_NODE.
 * This is a global function so that the verifier checks it only once.
 */
__noinline int chosen_source(const struct source_key *to, union dip_addr *source)
{
	const struct listen_list *own = find_own_group(&dip_app_vips);
	const struct source_choice *choice;
	struct dip_tables t = dip_tables();
	const union dip_addr *planned;
	const struct dip_vip *usual;
	struct source_key key;
	int slot = -1;

	if (!to || !source || (!own && !dip_has_several_vips()))
		return SOURCE_PLANNED;
	choice = find_own_group(&dip_source_groups);
	if (!own) {
		barrier_var(choice); /* or clang ORs the two pointers, which Linux 6.12 rejects */
		if (!choice)
			return SOURCE_PLANNED;
	}
	key = *to;
	planned = bpf_map_lookup_elem(&dip_sources, &key);
	key.family |= SOURCE_UNCERTAIN;
	planned = planned ?: bpf_map_lookup_elem(&dip_sources, &key);
	usual = planned ? dip_vip_find(&t, (__u8)to->family, planned) : NULL;
	if (!usual)
		return SOURCE_PLANNED;
	if (choice)
		slot = replace_source(&t, usual, (__u8)choice->family, &choice->addr, source);
	if (slot >= 0)
		return slot == usual->index ? SOURCE_PLANNED : slot;
	if (!own || listen_list_has(own, (__u8)to->family, planned))
		return SOURCE_PLANNED;
	for (int i = 0; i < LISTEN_MAX && own->family[i]; i++) {
		slot = replace_source(&t, usual, own->family[i], &own->addr[i], source);
		if (slot >= 0)
			return slot;
	}
	*source = dip_net_of(&dip_conf, usual->index)->own;
	return SOURCE_NODE;
}

/*
 * Other protocols, such as ping, keep the node's address, because echo replies to a VIP would go to its
 * default responder.
 */
SEC("cgroup/sock_create")
int dip_source_mark(struct bpf_sock *sk)
{
	if (sk->protocol != DIP_PROTO_TCP && sk->protocol != DIP_PROTO_UDP)
		return 1;
	if (bpf_get_netns_cookie(sk) == dip_conf.netns_cookie && !find_own_group(&dip_node_groups))
		sk->mark = DIP_SOURCE_MARK;
	return 1;
}

static __always_inline int record_udp_source(struct bpf_sock_addr *ctx)
{
	struct bpf_sock *sk = ctx->sk;
	__u16 *told, port;
	__u64 cookie;

	if (!sk || !is_marked(sk))
		return 1;
	told = bpf_sk_storage_get(&dip_source_socks, sk, 0, BPF_SK_STORAGE_GET_F_CREATE);
	if (!told || *told)
		return 1;
	port = (__u16)sk->src_port;
	cookie = bpf_get_socket_cookie(ctx);
	if (!bpf_map_update_elem(&dip_udp_sources, &port, &cookie, BPF_ANY))
		*told = port;
	return 1;
}

/* Return the datagram's source, which may be in *chosen. NULL or the zero address lets the kernel select it. */
static __always_inline const union dip_addr *source_for(struct bpf_sock_addr *ctx, struct own_client *client,
							__u32 family, union dip_addr *chosen)
{
	struct source_key key = {SOURCE_FAMILY_BITS + 128, family, client->addr};
	struct bpf_sock *sk = ctx->sk;
	struct dip_tables t = dip_tables();
	const union dip_addr *asked;

	if (!sk || bpf_get_netns_cookie(ctx) != dip_conf.netns_cookie)
		return NULL;
	client->port = (__be16)ctx->user_port;
	client->server_port = (__u16)sk->src_port;
	asked = bpf_map_lookup_elem(&dip_own_clients, client);
	if (asked && !dip_vip_find(&t, (__u8)family, asked)) /* the VIP has been deleted */
		asked = NULL;
	/* The map does not know the routes of a socket that is bound to a device. */
	if (asked || !is_marked(sk) || sk->bound_dev_if)
		return asked;
	if (is_choice_mark(sk->mark)) /* the socket was connected earlier */
		set_mark(ctx, DIP_SOURCE_MARK);
	return chosen_source(&key, chosen) != SOURCE_PLANNED ? chosen
							     : bpf_map_lookup_elem(&dip_sources, &key);
}

SEC("cgroup/sendmsg4")
int dip_source_send4(struct bpf_sock_addr *ctx)
{
	struct own_client client = {};
	union dip_addr chosen = {};
	const union dip_addr *vip;

	client.addr.a4 = ctx->user_ip4;
	vip = ctx->msg_src_ip4 ? NULL : source_for(ctx, &client, DIP_INET, &chosen);
	if (vip)
		ctx->msg_src_ip4 = vip->a4;
	return record_udp_source(ctx);
}

SEC("cgroup/sendmsg6")
int dip_source_send6(struct bpf_sock_addr *ctx)
{
	struct own_client client = {};
	union dip_addr chosen = {};
	const union dip_addr *vip;

	if (ctx->msg_src_ip6[0] || ctx->msg_src_ip6[1] || ctx->msg_src_ip6[2] || ctx->msg_src_ip6[3])
		return record_udp_source(ctx);
	client.addr.a32[0] = ctx->user_ip6[0];
	client.addr.a32[1] = ctx->user_ip6[1];
	client.addr.a32[2] = ctx->user_ip6[2];
	client.addr.a32[3] = ctx->user_ip6[3];
	vip = source_for(ctx, &client, DIP_INET6, &chosen);
	if (vip) {
		ctx->msg_src_ip6[0] = vip->a32[0];
		ctx->msg_src_ip6[1] = vip->a32[1];
		ctx->msg_src_ip6[2] = vip->a32[2];
		ctx->msg_src_ip6[3] = vip->a32[3];
	}
	return record_udp_source(ctx);
}

SEC("lwt_xmit")
int dip_source_reroute(struct __sk_buff *skb)
{
	struct bpf_sock *sk = skb->sk;

	if (sk && sk->state == BPF_TCP_ESTABLISHED)
		dip_rerouted = 1;
	/* Without the mark, no state of the rules can lead the packet here again. */
	skb->mark = 0;
	return BPF_LWT_REROUTE;
}

/* ---- TCP sockets bound to an explicit port ---- */

/* Does this port of the VIP belong to this node, is it migrating here, or will netd claim it (port_hooks.bpf.c)? */
static __always_inline int is_usable(const struct dip_tables *t, __u32 vip, __u16 port)
{
	struct dip_slot s = dip_slot_find(t, vip, 0, port);
	__u16 self = (__u16)t->conf->self;

	return is_claimable(t, s) || s.owner == self || (s.state == DIP_SLOT_HOLD && s.next == self);
}

/* Like is_usable(), but for all of the application's VIPs of an address family. */
static __always_inline int all_usable(const struct dip_tables *t, __u8 family, __u16 port)
{
	const struct listen_list *own = find_own_group(&dip_app_vips);
	__u32 used = t->conf->vip_used;
	int i;

	for (i = 0; own && i < LISTEN_MAX; i++) {
		const struct dip_vip *vip = own->family[i] == family ? dip_vip_find(t, family, &own->addr[i])
								     : NULL;

		if (vip && !is_usable(t, vip->index, port))
			return 0;
	}
	if (own)
		return 1;
	for (i = 0; i < DIP_VIPS_MAX; i++) {
		__u8 is = used & 1U << (DIP_VIPS_MAX + i) ? DIP_INET6 : DIP_INET;

		if (used & 1U << i && is == family && !is_usable(t, i, port))
			return 0;
	}
	return 1;
}

/*
 * Check whether replies to this source address and port would reach this node. Return 1 if so, 0 if not,
 * and -1 if not and the socket is bound to the VIP, so that no other source can be used. This is a global
 * function so that the verifier checks it only once.
 */
__noinline int answered(const union dip_addr *addr, __u32 family, __u32 port)
{
	struct dip_tables t = dip_tables();
	const struct dip_vip *vip;
	union dip_addr a;

	if (!addr)
		return 1;
	a = *addr;
	if (!a.a64[0] && !a.a64[1])
		return all_usable(&t, (__u8)family, (__u16)port);
	vip = dip_vip_find(&t, (__u8)family, &a);
	return !vip || is_usable(&t, vip->index, (__u16)port) ? 1 : -1;
}

static __always_inline int check_connect(struct bpf_sock_addr *ctx, const union dip_addr *from,
					 const union dip_addr *to, __u8 family)
{
	struct source_key key = {SOURCE_FAMILY_BITS + 128, family, *to};
	struct bpf_sock *sk = ctx->sk;
	union dip_addr chosen = {};
	int back, slot;

	if (!sk || !is_marked(sk))
		return 1;
	slot = from->a64[0] || from->a64[1] ? SOURCE_PLANNED : chosen_source(&key, &chosen);
	if (slot == SOURCE_NODE) {
		set_mark(ctx, 0);
		return 1;
	}
	if (slot >= 0 || is_choice_mark(sk->mark))
		set_mark(ctx, slot >= 0 ? SOURCE_CHOICE_MARK(slot) : DIP_SOURCE_MARK);
	if (ctx->protocol != DIP_PROTO_TCP || !sk->src_port)
		return 1;
	back = answered(from, family, sk->src_port);
	if (back > 0)
		return 1;
	if (!back && !set_mark(ctx, 0))
		return 1;
	bpf_set_retval(-EADDRNOTAVAIL_);
	return 0;
}

SEC("cgroup/connect4")
int dip_source_connect4(struct bpf_sock_addr *ctx)
{
	union dip_addr from = {}, to = {};

	to.a4 = ctx->user_ip4;
	if (ctx->sk)
		from.a4 = ctx->sk->src_ip4;
	return check_connect(ctx, &from, &to, DIP_INET);
}

/* The connection uses IPv4 if its addresses are v4-mapped (::ffff:a.b.c.d). Convert such an address and return 1. */
static __always_inline int unmap(union dip_addr *a)
{
	if (a->a64[0] || a->a32[2] != bpf_htonl(0xffff))
		return 0;
	a->a32[0] = a->a32[3];
	a->a64[1] = 0;
	return 1;
}

SEC("cgroup/connect6")
int dip_source_connect6(struct bpf_sock_addr *ctx)
{
	union dip_addr from = {}, to;
	__u8 family = DIP_INET6;

	to.a32[0] = ctx->user_ip6[0];
	to.a32[1] = ctx->user_ip6[1];
	to.a32[2] = ctx->user_ip6[2];
	to.a32[3] = ctx->user_ip6[3];
	if (ctx->sk) {
		from.a32[0] = ctx->sk->src_ip6[0];
		from.a32[1] = ctx->sk->src_ip6[1];
		from.a32[2] = ctx->sk->src_ip6[2];
		from.a32[3] = ctx->sk->src_ip6[3];
	}
	if (unmap(&to))
		family = DIP_INET;
	unmap(&from);
	return check_connect(ctx, &from, &to, family);
}

/* The socket's port can no longer be read in this hook, and another socket may already have reused it. */
SEC("cgroup/sock_release")
int dip_source_end(struct bpf_sock *sk)
{
	__u16 *told = bpf_sk_storage_get(&dip_source_socks, sk, 0, 0), port;
	__u64 *known;

	if (!told || !*told)
		return 1;
	port = *told;
	known = bpf_map_lookup_elem(&dip_udp_sources, &port);
	if (known && *known == bpf_get_socket_cookie(sk))
		bpf_map_delete_elem(&dip_udp_sources, &port);
	return 1;
}

char _license[] SEC("license") = "GPL";
