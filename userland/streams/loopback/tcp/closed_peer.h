/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps a connection whose peer has closed it in order from being reset. On one machine, the remaining socket stays in
 * CLOSE_WAIT until it sends something. Here, probes and restores make it send ACKs, although the peer's orphaned socket may
 * have expired or may have been lost with its node.
 */
#ifndef SSI_STREAMS_CLOSED_PEER_H
#define SSI_STREAMS_CLOSED_PEER_H

#include "userland/streams/loopback/tcp/split.h"

/*
 * Must this packet be withheld from its local receiver? It is then a reset that the program has not caused. If `origin` is
 * the sender's node, the sender is recorded as gone.
 */
bool closed_peer_withholds(const struct packet *p, const char *origin);
/* A local socket has sent p to an end that is gone. If its orphan would have acknowledged p, do so and return true. */
bool closed_peer_acknowledges(const struct packet *p);
/* Call after a migration has brought an end here. If its peer was here and has vanished, that is recorded as gone. */
void closed_peer_check(struct split_conn *c);

#endif
