// SPDX-License-Identifier: GPL-2.0
/*
 * Fails bind() with EADDRINUSE if a program with the same home has the localhost port on another node. Two wildcard addresses
 * do not conflict here: the port claims decide between applications, and other programs use the node's own addresses.
 */
#include "vmlinux.h"

#include <linux/bpf.h>

#include "bpf/ports/v6only.h"
#include "loopback_away.h"
#include "loopback_bind.h"
#include "loopback_per_node.h"

#define SOL_SOCKET   1 /* <sys/socket.h> cannot be included in BPF code */
#define SO_REUSEADDR 2
#define SO_REUSEPORT 15
#define EADDRINUSE   98

const volatile __u64 netns; /* the cookie of the node's network namespace */

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, LOOPBACK_BOUND_MAX);
	__type(key, __u64);
	__type(value, __u8);
} bound_ports SEC(".maps");

static __always_inline bool is_bound(struct bpf_sock_addr *ctx, __u32 home, __u32 on)
{
	const __u64 key = loopback_bound_key(ctx->protocol == IPPROTO_UDP, bpf_ntohs(ctx->user_port), on) |
			  (__u64)(home & LOOPBACK_HOME_NUMBER) << LOOPBACK_BOUND_HOME_SHIFT;

	return bpf_map_lookup_elem(&bound_ports, &key);
}

static __always_inline bool conflicts4(struct bpf_sock_addr *ctx, __u32 home, __be32 address)
{
	const __u32 on = bpf_ntohl(address);

	if (!on)
		return is_bound(ctx, home, LOOPBACK_BOUND_SOME4);
	return on >> 24 == 127 && (is_bound(ctx, home, on) || is_bound(ctx, home, LOOPBACK_BOUND_ALL4));
}

static __always_inline bool conflicts6(struct bpf_sock_addr *ctx, __u32 home)
{
	const __be32 third = ctx->user_ip6[2], last = ctx->user_ip6[3];

	if (ctx->user_ip6[0] || ctx->user_ip6[1])
		return false;
	if (third)
		return third == bpf_htonl(0xffff) && conflicts4(ctx, home, last);
	if (last)
		return last == bpf_htonl(1) &&
		       (is_bound(ctx, home, LOOPBACK_BOUND_SIX) || is_bound(ctx, home, LOOPBACK_BOUND_ALL6));
	return is_bound(ctx, home, LOOPBACK_BOUND_SIX) || (!is_v6only(ctx) && conflicts4(ctx, home, 0));
}

static __always_inline bool has_option(struct bpf_sock_addr *ctx, int option)
{
	int on = 0;

	bpf_getsockopt(ctx, SOL_SOCKET, option, &on, sizeof(on));
	return on;
}

/* sock_diag does not report these options, so the other socket is assumed to have them too. */
static __always_inline bool shares_port(struct bpf_sock_addr *ctx)
{
	return has_option(ctx, SO_REUSEPORT) ||
	       (ctx->protocol == IPPROTO_UDP && has_option(ctx, SO_REUSEADDR));
}

/* netssi's probes and restores concern only this node. A program that takes such a name merely misses the error. */
static __always_inline bool is_netssi(void)
{
	struct task_struct *task = (void *)bpf_get_current_task(),
			   *leader = BPF_CORE_READ(task, group_leader);
	__be32 name = 0;

	bpf_core_read(&name, sizeof(name), &leader->comm);
	return name == bpf_htonl(0x7373692d) /* ssi- */ || name == bpf_htonl(0x6e657464) /* netd */ ||
	       name == bpf_htonl(0x63726975) /* criu */;
}

static __always_inline int refuse_unless_exempt(struct bpf_sock_addr *ctx, __u32 home)
{
	const bool udp = ctx->protocol == IPPROTO_UDP;

	if ((!udp && ctx->protocol != IPPROTO_TCP) || bpf_get_netns_cookie(ctx) != netns ||
	    is_per_node(home, ctx->user_port, udp) || shares_port(ctx) || is_netssi())
		return 1;
	bpf_set_retval(-EADDRINUSE);
	return 0;
}

SEC("cgroup/bind4")
int loopback_bind4(struct bpf_sock_addr *ctx)
{
	const __u32 home = task_home();

	return conflicts4(ctx, home, ctx->user_ip4) ? refuse_unless_exempt(ctx, home) : 1;
}

SEC("cgroup/bind6")
int loopback_bind6(struct bpf_sock_addr *ctx)
{
	const __u32 home = task_home();

	return conflicts6(ctx, home) ? refuse_unless_exempt(ctx, home) : 1;
}

char _license[] SEC("license") = "GPL";
