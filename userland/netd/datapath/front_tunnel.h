/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Frames that are sent on to a node behind a router, or by one, go through a VXLAN device (host/tunnel.h), between the IPv4
 * addresses that the nodes have in the cluster. Answers take no tunnel. One thread: the loop.
 */
#ifndef SSI_FRONT_TUNNEL_H
#define SSI_FRONT_TUNNEL_H

#include "front_entries.h"

/* Is the node with this interface reached through the tunnel? */
bool front_tunnel_reaches(const struct vip *v, const struct link_entry *peer);
/* Makes the device where it is needed, else takes it away; writes the table's struct dip_net of all exposed addresses. */
void front_tunnel_apply(struct datapath *dp);

#endif
