/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A backlog is first in, first out, so the calls of this node must reach a server in the order of their connect(), even if
 * they are repeated. A carrier and the server's node keep that order. A call is therefore sent only where the previous one is.
 */
#ifndef SSI_STREAMS_CALL_ORDER_H
#define SSI_STREAMS_CALL_ORDER_H

struct endpoint;
struct streams_name;

/* Append a new call for a listening socket. */
void call_order_add(struct endpoint *h);
void call_order_remove(struct endpoint *h);
/* Return false if the call must wait for the previous one. Otherwise it may have been redirected to that one's node. */
bool call_order_admits(struct endpoint *h);
/* Iterate over the calls for a socket, or for all if `name` is NULL, that no node has. `after` is NULL at first. */
struct endpoint *call_order_next_waiting(const char *server, const struct streams_name *name,
					 struct endpoint *after);
/*
 * The server's socket, or all of them if `name` is NULL, is now on this node, where new clients connect to it directly.
 * Send the waiting calls there at once, because netd names the node only after the migration.
 */
void call_order_arrives(const char *server, const struct streams_name *name);
/* The call has been sent, answered or abandoned. Schedule the one that waits for it. */
void call_order_advance(struct endpoint *h);

#endif
