/* SPDX-License-Identifier: GPL-2.0 */
/* Lets a client connect directly to a server on the same node, although each has its own mount namespace. */
#ifndef SSI_STREAMS_NATIVE_H
#define SSI_STREAMS_NATIVE_H

struct name_server;

/* Return a detached mount of the socket file of a local application, or -errno. */
int native_mount(const struct name_server *server);

#endif
