/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Defers the connection attempts to the port of a TCP listener while it migrates to or from this node. The
 * SYN is dropped, and at the end of the migration its sender gets an ACK that it cannot accept. Linux answers
 * that by repeating its first SYN at once, so the attempt is routed again by the usual rules.
 */
#ifndef SSI_STREAMS_LISTENER_MOVES_H
#define SSI_STREAMS_LISTENER_MOVES_H

#include "userland/lib/bpf/network/loopback.h"
#include "userland/lib/proto/relay/streams.h"

/* Register a listener. op is STREAMS_PART or STREAMS_MEET, and `port` is in host byte order. */
void listener_moves_begin(const char *app, enum streams_op op, uint16_t port);
/* Apply the outcome of a migration. op is STREAMS_STAYS, _WENT, _RUNS or _UNDONE. */
void listener_moves_over(const char *app, enum streams_op op);
bool listener_moves_any(void);
/*
 * Must this SYN be deferred? That includes one for a listener that has just left, because the client's node
 * may have looked it up before.
 */
bool listener_moves_affect(const struct loopback_pair *syn);
/* Defer a SYN of a client on `node`, or on this node if that is NULL. */
void listener_moves_defer(const struct loopback_pair *syn, const char *node);

#endif
