/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Policy routing for sockets marked with DIP_SOURCE_MARK. Rules direct them to a copy of table `main` (IPv4
 * and IPv6) in which routes through a VIP's interface have the VIP as their preferred source. Event loop
 * thread only.
 */
#ifndef SSI_SOURCE_ROUTE_H
#define SSI_SOURCE_ROUTE_H

#include <stdbool.h>
#include <stddef.h>

#include "ipaddr.h"

#define SOURCE_TABLE_VIP  7947
#define SOURCE_TABLE_MAIN 7948
#define SOURCE_PREF_MAIN  32765

struct rtnl;

/* A VIP and its ifindex. */
struct source_vip {
	struct ipaddr addr;
	int index;
};

/*
 * Updates the rules and routes from `vips` and table `main`. Call whenever either changes. An IPv6 VIP must
 * already be on its interface. Returns 0 or -errno.
 */
int source_route_set(struct rtnl *r, const struct source_vip *vips, size_t n);
/* Removes the rules and routes. Returns their number or -errno. */
int source_route_clear(struct rtnl *r);

#endif
