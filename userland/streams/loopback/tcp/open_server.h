/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps a client from using two servers on one localhost port at the same time. While it has an open
 * connection to a server on another node, its new connections go there too. A client is identified by its
 * cgroup, so all processes of an application count as one.
 */
#ifndef SSI_STREAMS_OPEN_SERVER_H
#define SSI_STREAMS_OPEN_SERVER_H

#include "userland/streams/loopback/tcp/split.h"

/* Call after an end of the connection has changed its place. */
void open_server_note(struct split_conn *c);
/* Return the node of the server to which the sender of this SYN is already connected, or NULL. */
const char *open_server_node(const struct loopback_pair *syn);

#endif
