/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Which nodes have the link of a VIP's interface, according to the replicated tables. A set of VIPs is a
 * bit mask of their indexes. `dp` is NULL during shutdown, and all sets are then empty.
 */
#ifndef SSI_LINKS_H
#define SSI_LINKS_H

#include <stdint.h>

struct datapath;

/* Returns the VIPs that the node exposes on an interface with a carrier. */
uint32_t vip_mask_with_link_up_on_node(const struct datapath *dp, uint32_t node);
/*
 * Returns the VIPs whose link the node has lost while another node has its link. If a switch fails, no node
 * is therefore cut off, because none is better than the others.
 */
uint32_t vip_mask_with_link_lost_on_node(const struct datapath *dp, uint32_t node);
/* Returns the VIPs on which the application has ports. */
uint32_t vip_mask_used_by_app(const struct datapath *dp, const char *app);

#endif
