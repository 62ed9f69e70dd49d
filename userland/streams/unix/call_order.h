/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A backlog is first in, first out, so the calls of this node must reach a server in the order of their connect(), even if
 * they are repeated. A carrier and the server's node keep that order. A call is therefore sent only where the previous one is.
 */
#ifndef SSI_STREAMS_CALL_ORDER_H
#define SSI_STREAMS_CALL_ORDER_H

struct app;
struct endpoint;
struct streams_name;

/* Append a new call for a listening socket. */
void call_order_add(struct endpoint *h);
void call_order_remove(struct endpoint *h);
/* Return false if the call must wait. Otherwise it may have been redirected to the node of the previous one. */
bool call_order_admits(struct endpoint *h);
/* Does another node have a call for this socket that it has not answered? */
bool call_order_has_unanswered(const char *server, const struct streams_name *name);
/* Iterate over the calls for a socket that no node has. `after` is NULL at first. */
struct endpoint *call_order_next_waiting(const char *server, const struct streams_name *name,
					 struct endpoint *after);
/*
 * The server's socket is now on this node, where new clients connect to it directly.
 * Send the waiting calls there at once, because netd names the node only after the migration.
 */
void call_order_arrives(const char *server, const struct streams_name *name);
/* The same for all sockets of the server. */
void call_order_runs(const struct app *server);
/* The call has been sent, answered or abandoned. Schedule the one that waits for it. */
void call_order_advance(struct endpoint *h);

#endif
