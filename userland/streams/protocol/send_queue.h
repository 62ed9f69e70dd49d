/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The packets that wait for a link. Small packets overtake the large ones of other flows, so that a bulk transfer does not
 * delay them. The packets of one flow stay in order. This code does no I/O.
 */
#ifndef SSI_STREAMS_SEND_QUEUE_H
#define SSI_STREAMS_SEND_QUEUE_H

#include "userland/streams/protocol/flow.h"
#include "userland/streams/protocol/packet_frame.h"

#define SEND_QUEUE_ROOM	 (4 << 20) /* of each part; more than one connection has in flight */
#define SEND_QUEUE_SMALL 2048
#define SEND_QUEUE_FLOWS 252 /* one more than a prime */

/* Both parts consist of whole frames. Send from `large` only while `small` is empty. */
struct send_queue {
	struct bytes small, large;
	uint64_t large_added;		      /* all bytes that were ever added to `large` */
	uint64_t flow_ends[SEND_QUEUE_FLOWS]; /* that count after each flow's latest packet in `large` */
};

/* The packet is dropped if its part is full. */
void send_queue_add(struct send_queue *q, const struct packet_frame *f);

#endif
