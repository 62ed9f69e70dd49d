/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A link is the one connection to the ssi-streams of another node. It carries all localhost packets, and the frames of
 * the node's carrier. It never blocks: as on a physical link, packets are dropped when its queue is full.
 */
#ifndef SSI_STREAMS_LINK_H
#define SSI_STREAMS_LINK_H

#include <stdint.h>

#include "userland/streams/protocol/packet_frame.h"

struct carrier;
struct link;
struct wire;

/* Queue a packet for links_turn(). */
void link_send(const char *node, const struct packet_frame *f);
/* Call fn for each node with an open link that has carried packets. */
void links_each_open(void (*fn)(const char *node, void *arg), void *arg);
/* Replace the link's stream in the next turn, without losing a packet. */
void link_renew(const char *node);
/* Process the input that the last turn has left. */
int64_t links_read_turn(int64_t now_ms);
/* Has anything been queued since links_turn()? */
bool links_are_woken(void);
/*
 * Send what is queued, with one write for each link, or ask netd for a stream. This may schedule endpoints. Return the
 * time of the next call.
 */
int64_t links_turn(int64_t now_ms);
/*
 * Accept a stream that the ssi-streams on `node` has opened. This takes ownership of fd. Return 0 or
 * -errno.
 */
int link_take(const char *node, int fd);
/* Return the time by loop_now() at which the present stream to the node was opened, or INT64_MAX if there is none. */
int64_t link_open_since_ms(const char *node);

/* ---- for the carrier ---- */

/* Give the link to a node its carrier, or none. A link is never freed. */
struct link *link_set_carrier(const char *node, struct carrier *c);
/* The carrier has frames for links_turn(). */
void link_wake(struct link *l);
/* Has the other node shown that it accepts a carrier's frames? */
bool link_takes_frames(const struct link *l);
/* Return the present wire, or NULL. */
struct wire *link_wire(struct link *l);
/* Call wire_lend() for the present wire. */
int link_lend(struct link *l);

#endif
