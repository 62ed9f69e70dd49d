/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Frames forwarded to or from a node behind a router go through a VXLAN device (system/vip/tunnel.h), between the
 * nodes' own IPv4 addresses. Replies to clients bypass the tunnel. Event loop thread only.
 */
#ifndef SSI_DIRECTOR_TUNNEL_H
#define SSI_DIRECTOR_TUNNEL_H

#include "director_entries.h"

/* Returns true if the node with interface `peer` is reached through the tunnel. */
bool director_tunnel_reaches(const struct vip *v, const struct link_entry *peer);
/* Creates or removes the device as needed, and writes the struct dip_net of every exposed VIP. */
void director_tunnel_apply(struct datapath *dp);

#endif
