/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Security modules can refuse any segment of an established connection: SELinux by peer label, node or
 * interface, and BPF LSM programs by any rule. The kernel does not tell whether such checks are active, so
 * the bypass presents a sample segment to them. All functions require RCU.
 */
#ifndef DYNSTREAM_SECURITY_H
#define DYNSTREAM_SECURITY_H

#include <linux/netfilter.h>
#include <linux/netfilter_ipv4.h>

/* Return true for the IPv4 or IPv6 netfilter hook of a security module. */
static inline bool security_owns_hook(const struct nf_hook_entries *e, unsigned int i)
{
	const struct nf_hook_ops *ops;

	/* The ops of NAT hooks, which have private data, are not protected by RCU. */
	if (e->hooks[i].priv)
		return false;
	ops = nf_hook_entries_get_hook_ops(e)[i];
	return ops->hook_ops_type == NF_HOOK_OP_UNDEFINED &&
	       (ops->priority == NF_IP_PRI_SELINUX_FIRST || ops->priority == NF_IP_PRI_SELINUX_LAST);
}

/* Return true if `sk` may send a segment through `dev` and `peer` may receive it. */
bool security_allows_segment(struct sock *sk, struct sock *peer, struct net_device *dev);

#endif
