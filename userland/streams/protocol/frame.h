/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The frames of a carrier, which share a link with those of packet_frame.h:
 *   be32 length of the rest | u8 kind | be64 connection ID | payload
 *
 * An endpoint that gets a carrier sends HELLO with the sequence number that it needs next. Its peer answers with START and
 * the data from there on. START names its position, so the greetings of both ends may cross or be repeated. A node without
 * the peer answers with MOVED, RECALL, UNKNOWN or GONE; see unix/route.h.
 */
#ifndef SSI_STREAMS_FRAME_H
#define SSI_STREAMS_FRAME_H

#include <stddef.h>
#include <stdint.h>

#include "userland/lib/proto/relay/streams.h"

#define FRAME_HEAD 13
#define FRAME_DATA (32 << 10) /* maximum payload bytes */

/* The highest bit distinguishes the kind from the hops of a packet. The dynstream module knows DATA_IS and TAKEN. */
enum frame_kind {
	FRAME_HELLO = 0x81, /* greeting; `name` is the sender's application, if it is known */
	FRAME_START,	    /* be64: the sequence number of the following data */
	FRAME_CALL,	    /* greeting and struct caller: like HELLO, but creates the endpoint if needed */
	FRAME_DATA_IS,	    /* payload data */
	FRAME_END,	    /* end of file */
	FRAME_TAKEN,	    /* be64: acknowledges the data that the program has read */
	FRAME_CLOSED,	    /* the program no longer reads */
	FRAME_QUIESCE,	/* the application is about to migrate to the receiver's node: consume no more data */
	FRAME_QUIESCED, /* be64: the first sequence number that is still queued in the sender's socket */
	FRAME_CONSUME, /* the sender's kernel acknowledges rarely, so data must not wait for that in a socket */
	FRAME_AUTHOR, /* be64: the UID and GID that wrote the following data */
	FRAME_MOVED, /* greeting: the peer, of the application `server`, is on the node `name` with `epoch` */
	FRAME_RECALL,  /* greeting: repeat the call to the application `name` */
	FRAME_UNKNOWN, /* greeting: the node knows nothing about the peer of the endpoint with `epoch` */
	FRAME_GONE,    /* greeting: the endpoint with `epoch` has no peer anywhere */
	FRAME_PROBE,   /* the first frame on a link; it also reveals that the other end has vanished */
	FRAME_RESET, /* like CLOSED, but the program has left data unread, or has not accepted the connection */
	FRAME_SHUT,   /* the program accepts no more data, but may still read what it has */
	FRAME_URGENT, /* be64: the sequence number after the latest urgent byte (MSG_OOB) */
	FRAME_KINDS
};

struct frame {
	enum frame_kind kind;
	uint64_t number, value; /* value is the be64 payload, if the kind has one */
	const char *data;
	size_t len;
};

struct greeting {
	uint64_t epoch;	  /* of an endpoint; each dump increases it */
	uint64_t have;	  /* HELLO: the next expected sequence number */
	bool side;	  /* of the receiving endpoint */
	bool asks;	  /* HELLO: the receiver must answer with its own */
	bool is_directed; /* CALL: netd has just named this node for the server */
	char name[STREAMS_APP_MAX];
	char server[STREAMS_APP_MAX]; /* CALL: the application that listens, or "" for any program of the node */
};

#define GREETING_SIZE (18 + 2 * STREAMS_APP_MAX)

void greeting_write(char to[GREETING_SIZE], const struct greeting *g);
/* Parse the start of a payload. Return 0 or -EPROTO. */
int greeting_read(const char *data, size_t len, struct greeting *out);
/* Names are sent to netd in JSON, so they must be printable ASCII. */
bool frame_is_name(const char name[STREAMS_APP_MAX]);

/* Does the input of a link begin with one of these frames, and not with a packet? */
bool frame_is_of_carrier(const char *buf, size_t len);
/* Return the length of the first frames of either format that fit into `most` bytes. `buf` has only whole frames. */
size_t frame_span(const char *buf, size_t len, size_t most);
/* Parse the frame at the start of `buf`. Return its length, 0 if it is incomplete, or -EPROTO. */
int frame_read(const char *buf, size_t len, struct frame *out);
/* Serialize a frame into `to`, which must hold FRAME_HEAD + 8 + f->len bytes. Return its length. */
size_t frame_write(char *to, const struct frame *f);

#endif
