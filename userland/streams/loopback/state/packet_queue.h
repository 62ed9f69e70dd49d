/* SPDX-License-Identifier: GPL-2.0 */
/* Queues packets until the location of their receiver is known. */
#ifndef SSI_STREAMS_PACKET_QUEUE_H
#define SSI_STREAMS_PACKET_QUEUE_H

#include "userland/streams/protocol/packet_frame.h"

#define PACKET_QUEUE_MAX 256

struct waiting;

struct packet_queue {
	struct waiting *first, **last; /* last points to the tail link; NULL if nothing was queued yet */
	unsigned int n;
};

/* Queue a copy of the packet, or drop it if the queue is full. by_lo means that it was sent on this node. */
void packet_queue_keep(struct packet_queue *q, const struct packet_frame *f, bool by_lo);
/* Pass all queued packets to fn, which may queue them again. If fn is NULL, drop them. */
void packet_queue_release(struct packet_queue *q, void (*fn)(const struct packet_frame *f, bool by_lo));

#endif
