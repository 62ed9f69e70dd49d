/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides whether the tunnel leaves the network on which a VIP's clients' packets arrive. It then shows them to
 * further hosts, and must be encrypted. Event loop thread only.
 */
#ifndef SSI_TUNNEL_PATH_H
#define SSI_TUNNEL_PATH_H

#include "userland/netd/datapath/director/director_entries.h"
#include "userland/netd/system/vip/tunnel.h"
#include "userland/netd/tables/engine/nodes.h"

#define TUNNEL_ESP_REMEDY                                                                           \
	"load the module esp4 on all nodes and allow ESP (IP protocol 50) between them, or accept " \
	"unencrypted "                                                                              \
	"client packets on that path with `netctl set tunnel plaintext`"

/* Returns true if the administrator has turned encryption off. */
bool tunnel_is_set_to_plaintext(const struct datapath *dp);
/* For a node that is reached through the tunnel. Returns 1, 0, or -1 if the answer depends on a missing route. */
int tunnel_path_leaves(const struct vip *v, const struct link_entry *link, const struct tunnel_route *route);
/* Returns true if this node would need ESP for a VIP that is not exposed yet, as far as it can tell alone. */
bool tunnel_path_would_need_esp(struct datapath *dp, struct vip *candidate);
/* Loads ESP in a worker thread. `done` is not called if the data path stops meanwhile. */
void tunnel_load_esp(struct datapath *dp, void (*done)(void *arg, bool has_esp), void *arg);

#endif
