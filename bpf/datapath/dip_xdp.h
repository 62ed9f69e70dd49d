/* SPDX-License-Identifier: GPL-2.0 */
/* XDP steering logic. The program's entry point is in dip_xdp.bpf.c. */
#ifndef SSI_BPF_DIP_XDP_H
#define SSI_BPF_DIP_XDP_H

#include "dip_maps.h"
#include "dip_trace.h"
#include <ssi/dip_parse.h>

static __always_inline int xdp_decide(struct xdp_md *ctx, const struct dip_tables *t,
				      const struct dip_flow *f, __u64 now)
{
	struct dip_result r = dip_steer(t, f, now);

	/* A probe must show that tc runs, too. */
	if (r.verdict != DIP_DROP || (f->flags & DIP_F_FRAG) || r.reason == f->malformed ||
	    r.reason == DIP_R_PROBE)
		return XDP_PASS;
	dip_count(DIP_IN, r.reason, r.vip);
	if (trace_on(t->conf))
		trace_xdp(ctx, f, TRACE_WHAT(&r, DIP_WHERE_XDP));
	return XDP_DROP;
}

/* This is a global function so that the verifier checks it only once. */
__noinline int parse_xdp(struct xdp_md *ctx, struct dip_flow *f)
{
	const void *data = (const void *)(long)ctx->data;
	const void *end = (const void *)(long)ctx->data_end;

	if (!f)
		return 0;
	dip_parse(f, data, end, end - data, DIP_IN);
	return f->malformed;
}

/* Slow path for packets that the fast parsers reject. It is not inlined, to keep the fast path short. */
static __noinline int xdp_steer_any(struct xdp_md *ctx)
{
	struct dip_tables t = dip_tables();
	struct dip_flow f = {0};

	parse_xdp(ctx, &f);
	f.eth = NULL; /* already NULL, but the verifier cannot tell */
	if (!(f.flags & DIP_F_ADDR))
		return XDP_PASS;
	return xdp_decide(ctx, &t, &f, bpf_jiffies64());
}

#define XDP_UNCOMMON -1 /* from xdp_steer6(): the caller runs the slow path, to limit stack depth */

/*
 * The IPv6 fast path is a separate function, so that the compiler specializes the code for each address
 * family.
 */
static __noinline int xdp_steer6(struct xdp_md *ctx, __u64 now)
{
	const void *data = (const void *)(long)ctx->data;
	const void *end = (const void *)(long)ctx->data_end;
	struct dip_tables t = dip_tables();
	struct dip_flow f = {0};

	if (dip_parse_common6(&f, data, end, end - data, DIP_IN))
		return xdp_decide(ctx, &t, &f, now);
	return XDP_UNCOMMON;
}

/* Read the clock first, so that no helper call forces the parsed fields out of registers. */
static __always_inline int xdp_steer(struct xdp_md *ctx)
{
	__u64 now = bpf_jiffies64();
	const void *data = (const void *)(long)ctx->data;
	const void *end = (const void *)(long)ctx->data_end;
	struct dip_tables t = dip_tables();
	struct dip_flow f = {0};
	int act;

	if (dip_parse_common4(&f, data, end, end - data, DIP_IN))
		return xdp_decide(ctx, &t, &f, now);
	act = xdp_steer6(ctx, now);
	return act == XDP_UNCOMMON ? xdp_steer_any(ctx) : act;
}

#endif /* SSI_BPF_DIP_XDP_H */
