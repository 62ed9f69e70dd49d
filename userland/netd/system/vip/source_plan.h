/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Determines the destinations to which applications send from a VIP: those that the node routes to the VIP's
 * network. The plan selects only source addresses, and has no next hops. Its size depends on the boundaries
 * between the networks, and not on the number of routes. Event loop thread only.
 */
#ifndef SSI_SOURCE_PLAN_H
#define SSI_SOURCE_PLAN_H

#include <stddef.h>

#include "userland/netd/system/net/ipaddr.h"

#define SOURCE_NICS_MAX 8 /* further interfaces on one VIP's subnet */

struct rtnl;

struct source_vip {
	struct ipaddr addr;
	int index;		      /* the ifindex */
	struct ipaddr subnet;	      /* the node's address, if its subnet stands for the VIP's */
	int slot;		      /* in the BPF tables */
	int uplinks[SOURCE_NICS_MAX]; /* the further interfaces of a routed VIP; unused elements are 0 */
};

struct source_prefix {
	struct ipaddr net;
	uint8_t len;
	const struct source_vip *vip; /* NULL if the kernel selects the source */
};

struct source_plan {
	/* The longest matching prefix applies. The array is in the order of source_prefix_compare(). */
	struct source_prefix *at;
	size_t n, size;
	/* The interfaces that have no IPv4 VIP, but are on the subnet of one. */
	int siblings[DIP_VIPS_MAX * SOURCE_NICS_MAX];
	size_t n_siblings;
	bool policy; /* a table other than `main` has a route to a VIP's network */
	bool opaque; /* a rule selects by more than the destination, so the plan holds only if no such rule matches */
};

/* Fills a zeroed plan that refers to `vips`. The caller frees plan->at. Returns 0 or -errno. */
int source_plan_read(struct rtnl *r, const struct source_vip *vips, size_t n, struct source_plan *plan);

/* Compares two structures that begin with a struct source_prefix, by family, address and length. */
int source_prefix_compare(const void *a, const void *b);

#endif
