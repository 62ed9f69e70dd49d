/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The socket hooks are normally attached while a VIP exists. An application that is away from its home needs them without a
 * VIP too, because its localhost clients find it by its port claims.
 */
#ifndef SSI_NETD_SOCKET_TRACKING_H
#define SSI_NETD_SOCKET_TRACKING_H

struct datapath;

/* Does such an application run on this node, or is any application migrating here? */
bool datapath_needs_socket_tracking(const struct datapath *dp);
/* Attaches the hooks if that is so. `dp` may be NULL. */
void datapath_track_sockets(struct datapath *dp);

#endif
