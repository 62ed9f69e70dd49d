/* SPDX-License-Identifier: GPL-2.0 */
/* A stream that is attached to a carrier: its end, and what is on its way in both directions. All under the carrier's lock. */
#ifndef DYNSTREAM_CARRIER_STREAM_H
#define DYNSTREAM_CARRIER_STREAM_H

#include <linux/list.h>

#include "carrier_end.h"
#include "carrier_ring.h"
#include "carrier_watch.h"

struct carrier;

struct stream {
	struct hlist_node by_number;
	struct list_head due;	/* in the carrier's `due`, under its due_lock; or empty */
	struct list_head queue; /* in its `speaking` or `halted`; or empty */
	struct carrier *carrier;
	u64 number;
	enum ssi_carrier_state state;
	u64 handle; /* SUSPENDED */
	unsigned int flags;
	enum end_kind kind;
	struct watch end; /* has a file while the stream FLOWS */
	struct ring out, in;
	u64 sent; /* out: the next byte for the wire */
	u64 told; /* in: the last TAKEN */
};

/* Adds one to the carrier, or an ERR_PTR(). Errors as ssi/carrier.h has them, for all of these. */
struct stream *stream_attach(struct carrier *c, const struct ssi_carrier_stream *arg);
/* NULL: none. */
struct stream *stream_find(struct carrier *c, u64 number);
void stream_free(struct stream *s);
/* Fills in all but the addresses. */
void stream_query(const struct stream *s, struct ssi_carrier_stream *arg);
/* What it keeps goes to the addresses. */
int stream_copy_out(const struct stream *s, const struct ssi_carrier_stream *arg);
/* It FLOWS. */
void stream_suspend(struct stream *s, u64 handle);
int stream_wake(struct stream *s, const struct ssi_carrier_handle *arg);

/* A frame with its number has come. False: that is the holder's, and the stream has halted. */
bool stream_take(struct stream *s, u8 kind, const void *payload, size_t len);
/* It was due: reads and writes its end. */
void stream_serve(struct stream *s);
/* It is the first of `speaking`: writes frames, and returns their length. room: at least STREAM_SPEECH_MIN. */
size_t stream_speak(struct stream *s, u8 *to, size_t room);
#define STREAM_SPEECH_MIN (2 * sizeof(struct ssi_carrier_frame) + sizeof(__be64) + 1)

#endif
