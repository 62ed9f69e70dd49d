/* SPDX-License-Identifier: GPL-2.0 */
/* The requests of ssi/dip_netfilter.h, and what is told without one. */
#ifndef DIP_NETLINK_H
#define DIP_NETLINK_H

#include <net/net_namespace.h>

#include <ssi/dip.h>

/* In any context. Lost when nobody listens, or memory is short. */
void dip_netlink_trace(struct net *net, const struct dip_trace *trace);

int dip_netlink_init(void);
void dip_netlink_exit(void);

#endif
