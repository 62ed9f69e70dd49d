/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The frames that two ssi-streams processes exchange on a carrier for the proxy endpoints of one
 * application:
 *   be32 length of the rest | u8 kind | be64 connection number | payload
 *
 * The home side, which runs the application's peer programs, starts with HOME, one HAVE per endpoint, and
 * LISTED. The other side answers each HAVE with HAVE or GONE. Data then flows in both directions.
 *
 * The home side can send CALL at any time to announce a client that connected after the application left,
 * and repeats it until the application has accepted the connection. In the other direction, CALL announces
 * a connection from the application to a socket on its home node, until the home side answers with HAVE or
 * GONE.
 */
#ifndef SSI_STREAMS_FRAME_H
#define SSI_STREAMS_FRAME_H

#include <stddef.h>
#include <stdint.h>

#define FRAME_HEAD 13
#define FRAME_DATA (32 << 10) /* maximum payload bytes */

enum frame_kind {
	FRAME_HOME =
		1,  /* number: the home instance's ID; be64: the carrier's serial number, which increases */
	FRAME_HAVE, /* be64: the next expected sequence number */
	FRAME_LISTED,
	FRAME_DATA_IS,	/* payload data */
	FRAME_END,	/* end of file */
	FRAME_TAKEN,	/* be64: acknowledges the data delivered to the program */
	FRAME_CLOSED,	/* the program no longer reads */
	FRAME_QUIESCE,	/* the application is about to migrate: flush and pause */
	FRAME_QUIESCED, /* reply to FRAME_QUIESCE: all data has been sent */
	FRAME_GONE,	/* the endpoint does not exist or is finished */
	FRAME_CALL,	/* struct caller: like HAVE at offset 0, but creates the endpoint if needed */
	FRAME_NAMES,	/* part of the socket list (names.h); number: bytes that still follow */
	FRAME_SERVES,	/* the application's own sockets (unix/announce.h); number: 0 */
	FRAME_KINDS
};

struct frame {
	enum frame_kind kind;
	uint64_t number, value; /* value is the be64 payload, if the kind has one */
	const char *data;
	size_t len;
};

/* Parse the frame at the start of `buf`. Return its length, 0 if it is incomplete, or -EPROTO. */
int frame_read(const char *buf, size_t len, struct frame *out);
/* Serialize a frame into `to`, which must hold FRAME_HEAD + 8 + f->len bytes. Return its length. */
size_t frame_write(char *to, const struct frame *f);

#endif
