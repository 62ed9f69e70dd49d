/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Gives the tunnel its secrets. Each direction between two nodes is separate, and its sender decides. It repeats one
 * call over the daemons' TLS connection, which states all that the receiver needs:
 *
 *   1. The token that identifies the sender's frames (<ssi/dip.h>).
 *   2. If the path needs it (tunnel_path.h), an ESP key. The sender then sends an encrypted probe.
 *   3. Once a probe has arrived, that plaintext must be refused, with a new token that is never sent in plaintext.
 *
 * The tokens and keys are in the kernel, so the tunnel works without netd. A key is never installed twice: a new netd,
 * or one that misses its key, offers another. Event loop thread only.
 */
#ifndef SSI_TUNNEL_PEERS_H
#define SSI_TUNNEL_PEERS_H

#include <jansson.h>

#include "tunnel_path.h"

/* Returns 0 or -errno. */
int tunnel_peers_start(struct datapath *dp);
void tunnel_peers_stop(struct datapath *dp);
/* Call after any change of the VIPs or nodes. Without a device, all secrets are discarded. */
void tunnel_peers_update(struct datapath *dp, bool has_device);
/* Returns false while the VIP's packets for a node would need encryption that does not work. */
bool tunnel_peers_may_carry(const struct datapath *dp, const struct vip *v, const struct node_info *node,
			    const struct link_entry *link);
/* Returns true if ESP is in use with any node. */
bool tunnel_peers_any_encrypted(const struct datapath *dp);
void tunnel_peers_append_status_problems(const struct datapath *dp, json_t *list);

#endif
