/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Proxy sockets: sockets on an application's current node that represent the servers of its home. They appear at the same
 * paths in the application's mount namespace (ckpt/external/home_names.h). Each connection is relayed to the application or
 * node that serves the path at the time (call.h).
 */
#ifndef SSI_STREAMS_PROXY_LISTENER_H
#define SSI_STREAMS_PROXY_LISTENER_H

#include "userland/lib/proto/relay/streams.h"

/*
 * Handle STREAMS_STANDS_IN. The caller keeps ownership of sock; -1 only asks whether a proxy socket is
 * needed. Return 0, -EALREADY if `home` is this node, or another -errno.
 */
int proxy_listener_take(const char *app, const char *home, const struct streams_name *name, int sock);
/* The same for an alias (names/aliases.h), which lasts until the second call. `app` may be "". Return NULL on failure. */
struct proxy_listener *proxy_listener_open_alias(const char *app, const char *home,
						 const struct streams_name *name, int sock);
void proxy_listener_close_alias(struct proxy_listener *s);
/* The same for a socket that has replaced the application's own file. It lasts until the supervisors have placed theirs. */
void proxy_listener_open_interim(const char *app, const char *home, const struct streams_name *name,
				 int sock);
/* Handle STREAMS_PLACE and STREAMS_PLACED. */
int proxy_listener_place(const char *app, const char *home, const struct streams_name *name, int *mount);
void proxy_listeners_placed(const char *app);
/* Close the proxy sockets that no longer have a server, so that connections to them are refused. */
void proxy_listeners_update(void);
/* Resume reading the datagram sockets that were paused for lack of buffer space. Return true if there were any. */
bool proxy_listeners_resume(void);
/* Does a proxy socket take the datagrams for this name? */
bool proxy_listeners_receive(const char *home, const struct streams_name *name);
/* The path is about to lead to `sock`, which gets the datagrams of the proxy sockets first (dgram/inlet_seal.h). */
void proxy_listeners_seal(const char *home, const struct streams_name *name, int sock);
/* The path has changed for all applications that do not need a mount, so the seals can end. */
void proxy_listeners_published(const char *home, const struct streams_name *name);
/* Close or unseal those sockets. Return the time of the next call. */
int64_t proxy_listeners_turn(int64_t now_ms);
/* Accept all pending connections and datagrams before a dump, so that they are migrated. */
void proxy_listeners_accept(const char *app);
/* Accept the pending connections to a name whose server arrives. */
void proxy_listeners_accept_for(const char *home, const struct streams_name *name);
/*
 * Remove the proxy sockets of an application that no longer runs here, or of all applications if app is
 * NULL.
 */
void proxy_listeners_forget(const char *app);

/* A server with this home has a socket here, which the home's applications may reach without their proxy sockets. */
void proxy_listeners_expose(const char *home, const struct streams_name *name);
/* May an application still connect to that socket directly? */
bool proxy_listeners_are_exposed(const char *home, const struct streams_name *name);
/* May an application need this path, or a path below it, as a mount point? */
bool proxy_listeners_need(const char *path);

#endif
