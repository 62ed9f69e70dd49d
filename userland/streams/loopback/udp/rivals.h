/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides whether two nodes have a UDP socket with the same home and address. bind() permits that with SO_REUSEADDR, and
 * for simultaneous calls. Replies can reach only one of the sockets, so the one that has sent first keeps the address.
 */
#ifndef SSI_STREAMS_RIVALS_H
#define SSI_STREAMS_RIVALS_H

#include "userland/streams/loopback/udp/place.h"
#include "userland/streams/protocol/datagram.h"

/* Does this node have a socket with this home and address that is not migrating? */
bool rivals_is_local(const char *home, const struct loopback_end *at);
/*
 * A datagram has come from another node than the one that `known` records for its sender. Ask both nodes, and then
 * pass the datagram to datagrams_admit() or datagrams_reject().
 */
void rivals_examine(const struct place *known, const struct packet_frame *f);
void rivals_probe_received(const struct packet_frame *f, const struct datagram_probe *probe);
/* Return the time of the next call. */
int64_t rivals_turn(int64_t now_ms);

#endif
