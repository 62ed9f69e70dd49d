/* SPDX-License-Identifier: GPL-2.0 */
/*
 * VIPs on a segment whose nodes have no address in the VIP's subnet: a public address among private ones, or nodes with
 * a /128 from DHCPv6. Such a node is a candidate if `dev` names its interface, or if its /32 or /128 is within the VIP's
 * prefix. A candidate may still be behind a router, so vip-add records an IPv4 address of the segment as the anchor
 * (vip_record), and only interfaces in the anchor's subnet count. Event loop thread only.
 */
#ifndef SSI_VIPS_SEGMENT_H
#define SSI_VIPS_SEGMENT_H

#include <jansson.h>

#include "vips.h"

/*
 * Finds the candidate interface and its address. Returns -ENODEV if there is none, -EADDRNOTAVAIL if `dev` has no
 * address of the VIP's family, or another -errno.
 */
int vips_segment_find_candidate(struct rtnl *r, const struct vip *v, const char *dev, struct rtnl_link *link,
				struct ipaddr *own);
/* Returns 0 if the interface is in the anchor's subnet or the VIP has no anchor, -ENODEV if not, or another -errno. */
int vips_segment_require_anchor_subnet(struct rtnl *r, const struct vip *v, int index);

/* Adds "place" and "anchor" to this node's answer to vip-check. */
void vips_segment_describe(struct rtnl *r, const struct vip *v, const char *dev, json_t *answer);
/* Returns true if any answer has this place: "subnet", "candidate", or "onlink" for an accepted candidate. */
bool vips_segment_has_place(json_t *answers, const char *place);
/* Sets `onlink` and `anchor`, and returns true if the nodes should check the VIP again with them. */
bool vips_segment_propose(json_t *answers, struct vip_record *value);

/* Returns true if the node needs a route to the VIP's prefix, whose address is then in *net. */
bool vips_segment_needs_route(const struct vip *v, struct ipaddr *net);

#endif
