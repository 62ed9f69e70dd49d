/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Buffering and acknowledgement for both directions of a relayed connection, as seen by one proxy endpoint.
 * As in TCP, bytes have sequence numbers, starting at 0, and end of file takes one number so that it is
 * acknowledged too. Sent data is kept until the remote program has read it. A carrier may therefore
 * break at any time, and either endpoint may migrate. This code does no I/O.
 */
#ifndef SSI_STREAMS_FLOW_H
#define SSI_STREAMS_FLOW_H

#include <stddef.h>
#include <stdint.h>

#define FLOW_WINDOW (256 << 10) /* maximum unacknowledged bytes; a socket's default buffer fits */

struct bytes {
	char *data;
	size_t len;
	size_t dropped, size; /* the allocation starts `dropped` bytes before `data` */
};

/* Return the space for `len` more bytes. The caller adds to b->len what it has stored there. */
char *bytes_reserve(struct bytes *b, size_t len);
void bytes_add(struct bytes *b, const void *data, size_t len);
void bytes_drop(struct bytes *b, size_t len);
void bytes_free(struct bytes *b);

/* The direction from the local program to the peer endpoint. */
struct flow_out {
	uint64_t base; /* sequence number of the first byte in `kept` */
	struct bytes kept;
	struct bytes authors; /* see authors.h */
	uint64_t urgent;      /* the sequence number after the latest urgent byte, or 0 */
	size_t sent;	      /* bytes of `kept` sent on the current carrier */
	bool end;	      /* end of file was read from the local program */
	bool has_jumped; /* the next data does not follow what was sent last, so the peer must learn its position */
	bool end_sent;	/* end of file was sent on the current carrier */
	bool end_taken; /* end of file was delivered to the remote program */
	bool closed;	/* the remote program no longer reads */
	bool messages;	/* the data consists of messages; see messages.h */
	bool sends_all; /* `kept` is sent even if it exceeds the window */
};

/* The direction from the peer endpoint to the local program. */
struct flow_in {
	uint64_t base; /* sequence number of the first byte in `waits`; earlier ones are delivered */
	struct bytes waits;
	struct bytes authors; /* of the data from `read` on; see authors.h */
	uint64_t read;	      /* the program has read the bytes before this sequence number */
	uint64_t urgent;      /* as in struct flow_out */
	uint64_t repeated;    /* the next bytes from the carrier that are here already */
	uint64_t told;	      /* last sequence number acknowledged to the peer */
	bool end;	      /* end of file was received */
	bool end_gone;	      /* end of file was delivered to the local program */
	bool closed;	      /* the local program no longer reads */
	bool closed_told;     /* `closed` was reported on the current carrier */
	bool messages;
	bool takes_all; /* the peer has `sends_all` */
};

/* ---- out ---- */

/* Return the number of bytes that may be read from the program now. */
size_t flow_out_room(const struct flow_out *o);
void flow_out_add(struct flow_out *o, const void *data, size_t len);
/* Return true if the position of the next data must be announced now, and store it in *from. */
bool flow_out_next_start(struct flow_out *o, uint64_t *from);
/* Get the next data to send, mark it as sent, and return its length, at most `max`. */
size_t flow_out_next(struct flow_out *o, const char **data, size_t max);
/* Return true if end of file should be sent now, and mark it as sent. */
bool flow_out_ends(struct flow_out *o);
/*
 * Process the peer's acknowledgement of everything before `upto`. Return 0, or -EPROTO if it is out of
 * range.
 */
int flow_out_acked(struct flow_out *o, uint64_t upto);
/*
 * Resume sending at `have` after the carrier or the peer endpoint has changed. Return 0, or -EPROTO if it
 * is out of range.
 */
int flow_out_resume(struct flow_out *o, uint64_t have);
/* The remote program no longer reads, so discard the buffered data. */
void flow_out_close(struct flow_out *o);
/* Return the sequence number that follows the buffered data. */
uint64_t flow_out_have(const struct flow_out *o);
/* Is this direction finished? */
bool flow_out_over(const struct flow_out *o);

/* ---- in ---- */

/* Return the next expected sequence number. */
uint64_t flow_in_have(const struct flow_in *i);
/* The carrier's data continues at `from`. Return false if earlier data would be missing. */
bool flow_in_resume(struct flow_in *i, uint64_t from);
/* Add data received from a carrier. Return 0, or -EPROTO for data after end of file or beyond the window. */
int flow_in_add(struct flow_in *i, const void *data, size_t len);
void flow_in_end(struct flow_in *i);
/* Mark len bytes as delivered to the program. flow_in_ends() then says whether end of file is next. */
void flow_in_delivered(struct flow_in *i, size_t len);
bool flow_in_ends(const struct flow_in *i);
void flow_in_close(struct flow_in *i);
/* If an acknowledgement is due, store it in *upto, mark it as sent, and return true. */
bool flow_in_next_ack(struct flow_in *i, uint64_t *upto);
bool flow_in_over(const struct flow_in *i);

/* Reset the per-carrier state, because frames sent on the previous carrier may have been lost. */
void flow_reset_carrier(struct flow_out *o, struct flow_in *i);

#endif
