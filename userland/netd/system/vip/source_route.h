/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Makes a VIP the source address of sockets with DIP_SOURCE_MARK, without changing their routes.
 *
 * The kernel looks up the route of a new connection twice: first without a source address in order to select
 * one, and then with that address. The selecting routes of this file match only the first lookup, so the second
 * finds the route that every process takes. A packet that still follows a selecting route is routed again by
 * the route's BPF program (bpf/ports/source_ports.bpf.c).
 *
 * The rule for SOURCE_TABLE_LATE directly precedes `main`, so that the operator's rules take priority. The
 * rule for SOURCE_TABLE_EARLY precedes the operator's (vip_rules.h). That table has the routes to the VIPs
 * themselves, and it has the selecting routes if the operator's tables lead to a VIP's network.
 *
 * In a family with several VIPs, each VIP also has an early rule and a table with one selecting route. For an
 * application with `--source VIP`, the connect() hook sets that rule's mark, SOURCE_CHOICE_MARK.
 *
 * Event loop thread only.
 */
#ifndef SSI_SOURCE_ROUTE_H
#define SSI_SOURCE_ROUTE_H

#include "source_plan.h"

#define SOURCE_TABLE_EARLY  7947
#define SOURCE_TABLE_LATE   7948
#define SOURCE_TABLE_CHOICE 79460 /* plus the VIP's slot */
#define SOURCE_PREF_LATE    32765

static inline bool source_is_choice_table(uint32_t table)
{
	return table >= SOURCE_TABLE_CHOICE && table < SOURCE_TABLE_CHOICE + DIP_VIPS_MAX;
}

struct source_routes {
	const struct source_vip *vips; /* an IPv6 VIP must already be on its interface */
	size_t n_vips;
	struct source_plan plan;
	int reroute_fd;	     /* the BPF program of the selecting routes */
	bool lacks_subtrees; /* the kernel has no IPv6 routes with a source; set by source_route_set() */
};

/* Updates the rules and routes. With `renew`, routes that look correct are written too. Returns 0 or -errno. */
int source_route_set(struct rtnl *r, struct source_routes *want, bool renew);
/* Rewrites the selecting routes of IPv6, so that the sockets that have cached one look up their real route. */
void source_route_invalidate(struct rtnl *r, const struct source_routes *want);
/* Removes the rules and routes. Returns their number or -errno. */
int source_route_clear(struct rtnl *r);

#endif
