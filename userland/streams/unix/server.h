/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The named UNIX sockets to which an application has relayed connections, and the nodes of their servers. In
 * the mode auto, several nodes may serve one path. New connections go where the open ones lead, so that the
 * application never uses two of these servers at the same time.
 */
#ifndef SSI_STREAMS_SERVER_H
#define SSI_STREAMS_SERVER_H

#include <sys/socket.h>

#include "userland/lib/proto/relay/streams.h"

struct endpoint;

/* Record that the connection leads to the socket `name` on h->node. `owner` is the server's identity. */
void server_attach(struct endpoint *h, const struct streams_name *name, const struct ucred *owner);
/* The same for the application's own socket `sock`. Do nothing unless it is a client of a path. */
void server_attach_socket(struct endpoint *h, int sock);
/* The same for a restored connection that servers_load() has announced. `h` may be NULL. */
void server_attach_restored(struct endpoint *h);
void server_detach(struct endpoint *h);
/* Return the node to which the application's open connections to `name` lead, or NULL if there are none. */
const char *server_node(const char *app, const struct streams_name *name);

/*
 * Return the node through which the application reaches the server `name` on `node` after it has left this
 * node. A server with the same home may leave as well, and only the home node keeps its socket for good.
 */
const char *server_lasting_node(const char *app, const char *node, const struct streams_name *name);
/* STREAMS_SERVERS_SAVE and STREAMS_SERVERS_LOAD. Return 0 or -errno; -ENOENT if there is nothing to save. */
int servers_save(const char *app, int file);
int servers_load(const char *app, int file);
/* Discard what servers_load() has read, because the restore has ended. */
void servers_unload(const char *app);

#endif
