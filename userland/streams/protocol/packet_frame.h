/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The frames on a link that contain one loopback packet each. `hops` is less than 128; see frame.h.
 *   be32 length of the rest | u8 hops | u8 length, origin | u8 length, home | packet
 */
#ifndef SSI_STREAMS_PACKET_FRAME_H
#define SSI_STREAMS_PACKET_FRAME_H

#include <stddef.h>
#include <stdint.h>

#include "userland/lib/proto/relay/streams.h"
#include "userland/streams/protocol/packet.h"

#define PACKET_FRAME_MAX (4 + 3 + 2 * STREAMS_NODE_MAX + PACKET_MAX)

struct packet_frame {
	uint8_t hops;
	char origin[STREAMS_NODE_MAX]; /* the sender's node; "" means the node that sent the frame */
	char home[STREAMS_NODE_MAX];   /* UDP: the node whose localhost it belongs to; "" for TCP */
	const char *data;
	size_t len;
};

/* Parse the frame at the start of `buf`. Return its length, 0 if it is incomplete, or -EPROTO. */
int packet_frame_read(const char *buf, size_t len, struct packet_frame *out);
/* Serialize a frame into `to`, which must hold PACKET_FRAME_MAX bytes. Return its length. */
size_t packet_frame_write(char *to, const struct packet_frame *f);

#endif
