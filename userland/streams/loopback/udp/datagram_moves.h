/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Queues the datagrams sent to an application's loopback UDP sockets while it migrates to or from this
 * node. See splitting.h.
 */
#ifndef SSI_STREAMS_DATAGRAM_MOVES_H
#define SSI_STREAMS_DATAGRAM_MOVES_H

#include <jansson.h>

#include "userland/lib/proto/relay/streams.h"

/*
 * Register one UDP socket. op is STREAMS_PART or STREAMS_MEET, and entry is an item of that request's file
 * without an "other" key. Datagrams for sockets beyond the limit are lost.
 */
void datagrams_part(const char *app, enum streams_op op, json_t *entry);
/*
 * On the source node, append the sockets that may be waiting for a reply from the application. netd does not
 * know clients, so the target could not route replies to them. The application's sockets must be frozen
 * already, or a new client could be missed.
 */
void datagrams_list_peers(const char *app, json_t *list);
/*
 * Apply the outcome of a migration. op is STREAMS_STAYS, _WENT, _RUNS or _UNDONE. node is the target node
 * for _WENT, or NULL if unknown.
 */
void datagrams_over(const char *app, enum streams_op op, const char *node);
/* The application has exited, on any node. */
void datagrams_ended(const char *app);

#endif
