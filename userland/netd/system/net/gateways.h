/* SPDX-License-Identifier: GPL-2.0 */
/* Finds the routers on an interface. */
#ifndef SSI_GATEWAYS_H
#define SSI_GATEWAYS_H

#include <stddef.h>

#include "rtnl.h"

#define GATEWAYS_MAX 32

struct gateways {
	struct ipaddr addr[GATEWAYS_MAX];
	int ifindex[GATEWAYS_MAX];
	size_t n;
	size_t routes; /* number of routes that were read */
};

/*
 * Lists the next hops on the interface that the routes of a family (DIP_INET*) use, in all tables, including
 * multipath routes and next-hop objects. An IPv4 route can have an IPv6 next hop. An `ifindex` of 0 selects
 * all interfaces. Returns 0 or -errno.
 */
int gateways_list(struct rtnl *r, int ifindex, uint8_t family, struct gateways *out);
/* Returns false if the MAC is not known yet. The kernel then resolves it, and it also confirms a stale one. */
bool gateways_get_mac(struct rtnl *r, int ifindex, const struct ipaddr *gateway, uint8_t mac[6]);

#endif
