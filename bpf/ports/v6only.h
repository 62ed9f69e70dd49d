/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_BPF_V6ONLY_H
#define SSI_BPF_V6ONLY_H

#include "vmlinux.h"

#include <linux/bpf.h>
#include <linux/in.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>

/* Is IPV6_V6ONLY set, so that :: does not cover IPv4? */
static __always_inline int is_v6only(struct bpf_sock_addr *ctx)
{
	const struct sock_common *sk;

	if (!ctx->sk)
		return 0;
	sk = ctx->protocol == IPPROTO_UDP ? (const void *)bpf_skc_to_udp6_sock(ctx->sk)
					  : (const void *)bpf_skc_to_tcp6_sock(ctx->sk);
	return sk ? BPF_CORE_READ_BITFIELD_PROBED(sk, skc_ipv6only) : 0;
}

#endif
