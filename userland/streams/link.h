/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A link is a stream to the ssi-streams of another node. One link per node carries the packets of all split
 * connections. It never blocks: as on a physical link, packets are dropped when its buffer is full.
 */
#ifndef SSI_STREAMS_LINK_H
#define SSI_STREAMS_LINK_H

#include <stdint.h>

#include "userland/streams/protocol/packet_frame.h"

/* Queue a packet for links_flush(). If the link is down, ask netd to connect it. */
void link_send(const char *node, const struct packet_frame *f);
void links_flush(void);
void links_each_open(void (*fn)(const char *node, void *arg), void *arg);
/* Replace the link's stream in the next turn, without losing a packet. */
void link_renew(const char *node);
/* Reconnect links and close their old streams. The main loop calls this; it returns the time of the next call. */
int64_t links_turn(int64_t now_ms);
/*
 * Accept a stream that the ssi-streams on `node` has opened. This takes ownership of fd. Return 0 or
 * -errno.
 */
int link_take(const char *node, int fd);
/* Return the time by loop_now() at which the present stream to the node was opened, or INT64_MAX if there is none. */
int64_t link_open_since_ms(const char *node);

#endif
