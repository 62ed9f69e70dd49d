/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The messages on the link that control a channel (bpf/loopback/loopback_channel.h). They have the form of a packet, which a
 * node without channels ignores. This code does no I/O.
 */
#ifndef SSI_STREAMS_CHANNEL_MESSAGE_H
#define SSI_STREAMS_CHANNEL_MESSAGE_H

#include "bpf/loopback/loopback_channel.h"
#include "userland/streams/protocol/packet.h"

#define CHANNEL_COPY_MAX    (PACKET_IP + LOOPBACK_CHANNEL_MAX)
#define CHANNEL_MESSAGE_MAX (PACKET_SHORT + CHANNEL_COPY_MAX)

enum channel_message_kind {
	/* from the sending node */
	CHANNEL_OPEN,
	CHANNEL_ASK,  /* requests CHANNEL_ACK */
	CHANNEL_COPY, /* repeats the datagram `number` */
	CHANNEL_CLOSE,
	/* from the receiving node */
	CHANNEL_GRANT, /* assigns the slot and the first number */
	CHANNEL_ACK,   /* the datagrams before `number` have been delivered */
	CHANNEL_STOP,  /* refuses CHANNEL_OPEN, or requests the copies and CHANNEL_CLOSE */
};

struct channel_message {
	enum channel_message_kind kind;
	struct loopback_end at; /* the receiving socket */
	uint32_t id;		/* chosen by the sending node */
	uint16_t slot;		/* on the receiving node */
	uint16_t number;
	const char *copy; /* a packet of at most CHANNEL_COPY_MAX bytes */
	size_t copy_len;
};

/* Return 0, or -EPROTO if the packet is no such message. */
int channel_message_read(const char *data, size_t len, struct channel_message *out);
/* Return the length of the packet. */
size_t channel_message_write(const struct channel_message *m, char out[CHANNEL_MESSAGE_MAX]);

/* Compare two numbers of datagrams, which wrap around. */
static inline bool channel_is_before(uint16_t a, uint16_t b)
{
	return (int16_t)(uint16_t)(a - b) < 0;
}

#endif
