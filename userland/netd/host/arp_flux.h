/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Linux answers ARP for a local IPv4 address on every interface ("ARP flux"). If a node has a second
 * interface on the VIP's segment, a client can learn that interface's MAC, and its packets then bypass the
 * steering programs. A blackhole rule for the VIP on each such interface prevents the reply. Unlike
 * arp_ignore, the rule affects no other address.
 *
 * An interface is known to be on the same segment if it has an address in the VIP's subnet, or if the two
 * interfaces use the same device through macvlan or ipvlan. IPv6 needs no rules, because only the interface
 * that has the address answers neighbour solicitations. Both functions return 0 or -errno.
 */
#ifndef SSI_ARP_FLUX_H
#define SSI_ARP_FLUX_H

#include "rtnl.h"

/* Adds the rules for a VIP that is exposed on `link`. */
int arp_flux_block(struct rtnl *r, const struct ipaddr *vip, const struct rtnl_link *link);
/* Removes all rules of a VIP. */
int arp_flux_unblock(struct rtnl *r, const struct ipaddr *vip);

#endif
