/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Writes struct dip_net, which describes how this node reaches its peers on a VIP's network. The rules of
 * dip_tables.h apply.
 */
#ifndef SSI_DIP_NETS_H
#define SSI_DIP_NETS_H

#include "dip_tables.h"

#ifdef __cplusplus
extern "C" {
#endif

/*
 * Sets the MAC of a peer or of this node; NULL removes it. `tunnel` means that the peer is behind a router.
 * Returns -ENOSPC if the MAC does not fit into the hash index.
 */
int dip_peer_set_mac(struct dip_table_pointers *m, unsigned int vip, uint16_t node, const uint8_t mac[6],
		     bool tunnel);
int dip_peer_get_mac(const struct dip_table_pointers *m, unsigned int vip, uint16_t node, uint8_t mac[6]);

/* Set the tunnel's tokens from and for a node; NULL removes them. `flags` are DIP_TOKEN_*. */
int dip_token_set_in(struct dip_table_pointers *m, uint16_t node, const uint8_t token[6]);
void dip_token_set_out(struct dip_table_pointers *m, uint16_t node, const uint8_t token[6], uint8_t flags);

/* Replaces this node's IPv4 addresses (network byte order). Returns the number of those that do not fit. */
size_t dip_own_addrs_set(struct dip_table_pointers *m, const uint32_t *addrs, size_t n);

void dip_vip_set_own_addr_tunnel_and_mss(struct dip_table_pointers *m, unsigned int vip,
					 const union dip_addr *own, uint32_t tunnel_ifindex, uint16_t mss);

#ifdef __cplusplus
}
#endif
#endif
