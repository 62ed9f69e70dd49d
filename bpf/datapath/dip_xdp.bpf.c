// SPDX-License-Identifier: GPL-2.0
/*
 * XDP prefilter: drop packets that belong to another node before an skb is allocated. Everything else
 * passes to tc, which steers it again and counts it: packets to accept, hold or forward, fragments, and
 * packets whose linear area is too short to parse.
 */
#define DIP_DROPS_ONLY
#include "vmlinux.h"
#include "dip_xdp.h"

SEC("xdp.frags")
int dip_xdp(struct xdp_md *ctx)
{
	return xdp_steer(ctx);
}

char _license[] SEC("license") = "GPL";
