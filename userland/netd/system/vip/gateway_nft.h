/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The nftables tables `ip netssi` and `ip6 netssi`, for a node that is the gateway of containers or other
 * clients. Their packets for a VIP leave with the node's address as the source. Two things need a rule:
 *
 * - If this node serves the port, the packet returns through ingress, where conntrack would take it for a
 *   second connection and change its source port. That pass is not tracked. The server's replies then match
 *   the client's connection, whichever node sends them. The node's own programs use the same addresses, but
 *   must stay tracked for firewalls that accept by `ct state`. Their packets are recognised by the TTL, which,
 *   unlike a mark, survives the hold queue and a director.
 * - IPv6 masquerading prefers the destination as the source if it is an address of the interface, as a VIP
 *   is. Forwarded IPv6 packets for a VIP therefore get the node's address before the host's own rules run.
 *
 * Event loop thread only.
 */
#ifndef SSI_GATEWAY_NFT_H
#define SSI_GATEWAY_NFT_H

#include <stddef.h>

#include "userland/netd/system/net/ipaddr.h"

#define GATEWAY_TABLE "netssi"

struct gateway_pair {
	struct ipaddr own, vip;
};

/* Replaces the tables atomically. A family without a pair has none. Returns 0 or -errno. */
int gateway_nft_set(const struct gateway_pair *pairs, size_t n);
/* Returns the number of pairs in the tables, which is 0 after `nft flush ruleset`, or -errno. */
int gateway_nft_count(void);

#endif
