/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The two directions of a connection, as one held half sees them. A byte has a number, from the first that ever went this way; the end
 * of a direction counts as one more, so that it is acknowledged like a byte. What was sent is kept until it has gone on from the
 * other half, so a carrier may break at any moment, and either half may go to another node. Pure: nothing here touches a descriptor.
 */
#ifndef SSI_STREAMS_FLOW_H
#define SSI_STREAMS_FLOW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define FLOW_WINDOW    (64 << 10)  /* so much is on its way, at most */
#define FLOW_WAITS_MAX (256 << 10) /* ... from the kernel of the other node: offload.h */

struct bytes {
	char *data;
	size_t len, size;
};

void bytes_add(struct bytes *b, const void *data, size_t len);
void bytes_drop(struct bytes *b, size_t len);
void bytes_free(struct bytes *b);

/* From the program at this half's other end to the other half. */
struct flow_out {
	uint64_t base; /* number of the first byte in `kept` */
	struct bytes kept;
	size_t sent;	/* of those, by the present carrier */
	bool end;	/* no more will come */
	bool end_sent;	/* by the present carrier */
	bool end_taken; /* the program there knows */
	bool closed;	/* nobody reads there */
	bool messages;	/* these are in it: messages.h */
};

/* ... and back. */
struct flow_in {
	uint64_t base; /* number of the first byte in `waits`; those before have gone on */
	struct bytes waits;
	uint64_t told;	  /* what the other half knows of that */
	bool end;	  /* no more will come */
	bool end_gone;	  /* the program here knows */
	bool closed;	  /* it does not read any more */
	bool closed_told; /* by the present carrier */
	bool messages;
};

/* ---- out ---- */

/* How much may be read from the program now. */
size_t flow_out_room(const struct flow_out *o);
void flow_out_add(struct flow_out *o, const void *data, size_t len);
/* What may be sent now, and is taken for sent: its length, at most `max`. */
size_t flow_out_next(struct flow_out *o, const char **data, size_t max);
/* Is it time to say that this was all? Then it is taken for said. */
bool flow_out_ends(struct flow_out *o);
/* So much has gone on from the other half. 0, or -EPROTO: that cannot be. */
int flow_out_gone(struct flow_out *o, uint64_t upto);
/* A new carrier, or a new other half, which has all before `have`: it begins there. The same errors. */
int flow_out_resume(struct flow_out *o, uint64_t have);
/* Nobody reads there any more. */
void flow_out_close(struct flow_out *o);
/* All that was to be said has been. */
bool flow_out_over(const struct flow_out *o);

/* ---- in ---- */

/* The number of the next byte that is expected. */
uint64_t flow_in_have(const struct flow_in *i);
/* What came by a carrier. 0, or -EPROTO: after the end, or more than may be on its way. */
int flow_in_add(struct flow_in *i, const void *data, size_t len);
int flow_in_end(struct flow_in *i);
/* So much went on to the program; the end, too, once nothing waits. */
void flow_in_gone(struct flow_in *i, size_t len);
bool flow_in_ends(const struct flow_in *i);
void flow_in_close(struct flow_in *i);
/* What the other half is to be told, if it is worth a frame: then that is taken for told. */
bool flow_in_tell(struct flow_in *i, uint64_t *upto);
bool flow_in_over(const struct flow_in *i);

/* A new carrier: what was said by the last one may not have arrived. */
void flow_anew(struct flow_out *o, struct flow_in *i);

#endif
