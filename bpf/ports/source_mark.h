/* SPDX-License-Identifier: GPL-2.0 */
/* The mark of the sockets that send from a VIP; see source_ports.bpf.c. */
#ifndef SSI_BPF_SOURCE_MARK_H
#define SSI_BPF_SOURCE_MARK_H

#include "bpf/datapath/dip_maps.h"
#include "source_map.h"

#define AF_INET6_   10
#define SOL_SOCKET_ 1
#define SO_MARK_    36

static __always_inline int is_choice_mark(__u32 mark)
{
	return mark != DIP_SOURCE_MARK && (mark & ((1U << SOURCE_CHOICE_SHIFT) - 1)) == DIP_SOURCE_MARK;
}

static __always_inline int is_marked(const struct bpf_sock *sk)
{
	return sk->mark == DIP_SOURCE_MARK || sk->mark == DIP_SOURCE_MARK_OLD || is_choice_mark(sk->mark);
}

/* Can netd claim this TCP port for a client that has bound it? The slot is free, or in another node's lease. */
static __always_inline int is_claimable(const struct dip_tables *t, struct dip_slot s)
{
	return s.state == DIP_SLOT_FREE || (s.flags & DIP_SLOT_SPARE && s.owner != (__u16)t->conf->self);
}

static __always_inline long set_mark(void *ctx, __u32 mark)
{
	return bpf_setsockopt(ctx, SOL_SOCKET_, SO_MARK_, &mark, sizeof(mark));
}

/*
 * Unlike IPv4, IPv6 keeps the route that has selected a connection's source. A change of the mark discards that
 * route, so the kernel looks up the real one before it builds the SYN. The mark of a chosen VIP has served its
 * purpose by then.
 */
static __always_inline void discard_selecting_route(struct bpf_sock_ops *ctx)
{
	struct bpf_sock *sk = ctx->sk;
	__u32 mark;

	if (!sk || !is_marked(sk))
		return;
	mark = sk->mark;
	if (is_choice_mark(mark)) {
		set_mark(ctx, DIP_SOURCE_MARK);
	} else if (ctx->family == AF_INET6_) {
		set_mark(ctx, 0);
		set_mark(ctx, mark);
	}
}

#endif
