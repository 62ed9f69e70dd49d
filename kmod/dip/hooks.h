/* SPDX-License-Identifier: GPL-2.0 */
/* The netfilter hooks of a device. Their private argument is the device's struct dip_link. */
#ifndef DIP_HOOKS_H
#define DIP_HOOKS_H

#include <linux/netfilter.h>

/*
 * Hooks of a VIP interface. Ingress accepts, drops, forwards or queues packets. Egress drops packets that
 * this node may not send from a VIP, and steers packets from local programs to a VIP.
 */
nf_hookfn dip_hook_in, dip_hook_out;
/*
 * Hooks of the hold queue device. Ingress handles released packets. Egress handles packets that netd
 * injects without queueing them.
 */
nf_hookfn dip_hook_queue_in, dip_hook_queue_out;
/* Hook of the tunnel device. It reinjects packets forwarded by another node on the interface of their VIP. */
nf_hookfn dip_hook_tunnel_in;

struct dip_link;

/*
 * Steer a packet in PREROUTING whose steering the ingress hook deferred, and return a netfilter verdict.
 * NF_REPEAT, which is returned only `in_rule`, means that the packet is for this node but must be steered
 * again after the table. Call under RCU with BH disabled.
 */
unsigned int dip_steer_deferred(const struct dip_link *link, struct sk_buff *skb, bool in_rule);

#endif
