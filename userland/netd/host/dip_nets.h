/* SPDX-License-Identifier: GPL-2.0 */
/* The writer's side of struct dip_net: how this node reaches the others on the network of a VIP. As in dip_tables.h. */
#ifndef SSI_DIP_NETS_H
#define SSI_DIP_NETS_H

#include "dip_tables.h"

#ifdef __cplusplus
extern "C" {
#endif

/* MAC of a peer, this node too (NULL: forget); tunnel: it is behind a router. -ENOSPC: cannot be indexed. */
int dip_peer_set(struct dip_mem *m, unsigned int vip, uint16_t node, const uint8_t mac[6], bool tunnel);
int dip_peer_get(const struct dip_mem *m, unsigned int vip, uint16_t node, uint8_t mac[6]);

void dip_net_set(struct dip_mem *m, unsigned int vip, const union dip_addr *own, uint32_t tunnel_ifindex,
		 uint16_t mss);

#ifdef __cplusplus
}
#endif
#endif
