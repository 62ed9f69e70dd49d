/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Proxy sockets: listening sockets on an application's current node that represent those of its home node.
 * They appear at the same paths in the application's mount namespace (ckpt/external/home_names.h). Each
 * connection is relayed to the home node and connected to whichever program listens on that path at the time
 * (call.h).
 */
#ifndef SSI_STREAMS_PROXY_LISTENER_H
#define SSI_STREAMS_PROXY_LISTENER_H

#include <jansson.h>

#include "userland/lib/proto/relay/streams.h"

/*
 * Handle STREAMS_STANDS_IN. The caller keeps ownership of sock; -1 only asks whether a proxy socket is
 * needed. Return 0, -EALREADY if `home` is this node, or another -errno.
 */
int proxy_listener_take(const char *app, const char *home, const struct streams_name *name, int sock);
/*
 * Close the proxy sockets that are not in `names`, the home node's current list of listeners
 * (ckpt/external/home_list.h). Connections to them are then refused.
 */
void proxy_listeners_only(const char *app, const json_t *names);
/* Accept all pending connections before a dump, so that they are migrated. */
void proxy_listeners_accept(const char *app);
/*
 * Remove the proxy sockets of an application that no longer runs here, or of all applications if app is
 * NULL.
 */
void proxy_listeners_forget(const char *app);
/* STREAMS_NEEDS_PROXY. */
int proxy_listener_needed(const char *app, const struct streams_name *name);

/* The strongest claim that a local application has to a path of this node. */
enum proxy_use {
	PROXY_UNUSED,
	PROXY_COVERS,	/* the path or its directory is a mount point */
	PROXY_CONNECTS, /* in the mode auto, the application connects to the socket at the path */
};

enum proxy_use proxy_listeners_use(const struct streams_name *name);
/* May an application need this path, or a path below it, as a mount point? */
bool proxy_listeners_need(const char *path);
/* A socket that was kept for a migrated server has been closed, so its clients need proxy sockets. */
void proxy_listeners_server_gone(const struct streams_name *name);

#endif
