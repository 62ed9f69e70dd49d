/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Changes interface settings while a VIP needs them. The changes are recorded in NETD_RUN_DIR/undo, so that
 * a later netd or `netd --cleanup` can revert them.
 */
#ifndef SSI_UNDO_H
#define SSI_UNDO_H

#include "rtnl.h"

/*
 * Enables accept_local, because packets from a local process to a local VIP arrive with this node's own
 * source address. Returns 0 or -errno.
 */
int undo_accept_local(const struct rtnl_link *link);
/* Returns true if netd, and not the administrator, has enabled it. */
bool undo_has_enabled_accept_local(const struct rtnl_link *link);
/*
 * Keeps a VIP out of the ARP requests of these interfaces, and reverts that for all others. A request with the VIP as its
 * sender would make the neighbours send the VIP's packets to that interface, which does not steer them.
 */
void undo_arp_announce(struct rtnl *r, const int *indexes, size_t n);
/* Enables promiscuous mode. */
int undo_promisc(struct rtnl *r, const struct rtnl_link *link);
/* Disables large receive offload. */
int undo_no_lro(const struct rtnl_link *link);
/* Reverts undo_no_lro(). */
void undo_restore_lro(const struct rtnl_link *link);
/* Revert the recorded changes of one interface, or of all. */
void undo_link(struct rtnl *r, int index);
void undo_all(struct rtnl *r);

#endif
