/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps the datagrams for a migrating socket in order. Its source node forwards the older ones only after the socket runs
 * on the target. The target therefore holds those that come by another way, until the source reports the end of its queue.
 * A node that learns the new location likewise holds its datagrams, until a probe has followed the earlier ones.
 */
#ifndef SSI_STREAMS_UDP_ARRIVAL_H
#define SSI_STREAMS_UDP_ARRIVAL_H

#include "userland/streams/loopback/udp/place.h"

/* Return true if the datagram for this socket has been queued. */
bool udp_arrival_holds(struct place *p, const struct packet_frame *f, bool by_lo);
/* The socket runs on this node again. Call this before place_settle(). */
void udp_arrival_begin(struct place *p);
/* The socket has been seen on `node`. Call this before the entry is changed. */
void udp_arrival_elsewhere(struct place *p, const char *node);
/* `node` reports that the socket has left it. */
void udp_arrival_left(struct place *p, const char *node);
/* `node` has sent PROBE_FORWARDED. If that ends a search for the socket, it is on that node. This may free the entry. */
void udp_arrival_followed(struct place *p, const char *node);
/* Stop waiting for the source, and route the datagrams that were held. This may free the entry. */
void udp_arrival_release(struct place *p);
/* Return the time of the next call. */
int64_t udp_arrivals_turn(int64_t now_ms);
/* Must local datagrams still pass through ssi-streams? */
bool udp_arrivals_any(void);

#endif
