/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A VXLAN device that carries an Ethernet frame to the node with its destination MAC. It has no address and
 * neither learns nor floods. Oversized packets are fragmented, locally or on the path. Functions return
 * -errno on failure, as in rtnl.h.
 */
#ifndef SSI_TUNNEL_H
#define SSI_TUNNEL_H

#include "userland/netd/system/net/rtnl.h"

#define TUNNEL_DEVICE	"ssi-front"
#define TUNNEL_PORT	7948
#define TUNNEL_OVERHEAD 50 /* bytes: IPv4, UDP, VXLAN, Ethernet */

/*
 * Creates the device if needed and returns its ifindex. A new device is down. Returns -EOPNOTSUPP if the
 * kernel lacks VXLAN.
 */
int tunnel_make(struct rtnl *r);
/* Adds an FDB entry that sends frames for `mac` to `ipv4` (network byte order). */
int tunnel_peer(struct rtnl *r, int index, const uint8_t mac[6], uint32_t ipv4);

struct tunnel_route {
	int ifindex;
	bool has_gateway;
};

/* Looks up the first hop of the packets to `ipv4`. After a failure, *route is zero. */
int tunnel_route_get(struct rtnl *r, uint32_t ipv4, struct tunnel_route *route);
/* Deletes the device and its keys. Returns 1, or 0 if it did not exist. */
int tunnel_remove(struct rtnl *r);

#endif
