/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A VXLAN device of the kernel's that takes an Ethernet frame to the node with its destination MAC. It has no address, learns
 * nothing and floods nothing. What does not fit is fragmented, here or on the way. 0 or -errno, as in rtnl.h.
 */
#ifndef SSI_TUNNEL_H
#define SSI_TUNNEL_H

#include "rtnl.h"

#define TUNNEL_DEVICE	"ssi-front"
#define TUNNEL_PORT	7948
#define TUNNEL_OVERHEAD 50 /* bytes: IPv4, UDP, VXLAN, Ethernet */

/* Its index; one that is new is down. -EOPNOTSUPP: the kernel has no VXLAN. */
int tunnel_make(struct rtnl *r);
/* Frames to `mac` go to `ipv4` (network order). */
int tunnel_peer(struct rtnl *r, int index, const uint8_t mac[6], uint32_t ipv4);
/* 1: it was there. */
int tunnel_remove(struct rtnl *r);

#endif
