/* SPDX-License-Identifier: GPL-2.0 */
/* The hooks of a device; their argument is its struct dip_link. */
#ifndef DIP_HOOKS_H
#define DIP_HOOKS_H

#include <linux/netfilter.h>

/* An interface. In: accept, drop, send on, hold. Out: only who may answer answers; calls of this node's programs. */
nf_hookfn dip_hook_in, dip_hook_out;
/* The device of the hold queue. In: what it gives back. Out: what netd gives back that never was in the queue. */
nf_hookfn dip_hook_queue_in, dip_hook_queue_out;
/* The tunnel: what a node sent on comes in by the interface of its cluster address. */
nf_hookfn dip_hook_tunnel_in;

#endif
