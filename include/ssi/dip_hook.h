/* SPDX-License-Identifier: GPL-2.0 */
/* What the dip module exports to dynstream, which finds it with symbol_get() because dip is optional. */
#ifndef SSI_DIP_HOOK_H
#define SSI_DIP_HOOK_H

#include <ssi/dip_steer.h>

struct bpf_map;
struct nf_hook_ops;

/* The tables by which an interface is steered. They are valid until the end of the RCU section. */
struct dip_view {
	struct dip_tables tables;
	struct bpf_map *port_stats;
};

/*
 * If `ops` is the ingress or egress hook of a VIP interface, fill in *view and return true. `abi` is the
 * caller's DIP_ABI, because the modules may be from different releases. Call under RCU.
 */
bool dip_hook_view(const struct nf_hook_ops *ops, u32 abi, struct dip_view *view);

#endif
