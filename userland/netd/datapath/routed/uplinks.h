/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The interfaces of a routed VIP. Like every VIP, it has one interface on which local, tunnelled and queued packets
 * arrive. If no single NIC can be that interface, because the node must outlive the loss of each, it is the
 * dummy device UPLINKS_ANCHOR. The further uplinks have only the data path's hooks and a routing rule.
 * Event loop thread only.
 */
#ifndef SSI_UPLINKS_H
#define SSI_UPLINKS_H

#include "userland/netd/datapath/vips/vips.h"

#define UPLINKS_ANCHOR "ssi-routed"

struct vip_failure_reason;

/*
 * Selects the VIP's interface and this node's address. Unless the VIP is in use, a missing dummy device is only
 * described. Returns 0 or -errno, with `why` filled in.
 */
int uplinks_find_link(struct datapath *dp, const struct vip *v, struct rtnl_link *link, struct ipaddr *own,
		      struct vip_failure_reason *why);
/* Updates v->uplinks and v->segment for v->link and the mode. */
void uplinks_update(struct datapath *dp, struct vip *v);
/* Forgets the further uplinks and restores their settings. The caller detaches the hooks. */
void uplinks_release(struct datapath *dp, struct vip *v);
/* Returns true for the VIP's interface and its further uplinks. */
bool vip_uses_interface(const struct vip *v, int ifindex);
/* Returns the smallest MTU of the interfaces on which tunnelled packets travel. */
uint32_t uplinks_mtu(const struct vip *v);
/* Returns 1 if the dummy device was deleted, 0 if it did not exist, or -errno. */
int uplinks_remove_anchor(struct rtnl *r);

#endif
