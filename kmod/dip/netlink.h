/* SPDX-License-Identifier: GPL-2.0 */
/* The generic netlink requests and trace notifications defined in ssi/dip_netfilter.h. */
#ifndef DIP_NETLINK_H
#define DIP_NETLINK_H

#include <net/net_namespace.h>

#include <ssi/dip.h>

/* May be called in any context. The event is dropped if there is no listener or no memory. */
void dip_netlink_trace(struct net *net, const struct dip_trace *trace);

int dip_netlink_init(void);
void dip_netlink_exit(void);

#endif
