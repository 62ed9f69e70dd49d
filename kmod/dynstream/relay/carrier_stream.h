/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A stream attached to a carrier: its local end and the in-flight data of both directions. All functions
 * require the carrier's lock.
 */
#ifndef DYNSTREAM_CARRIER_STREAM_H
#define DYNSTREAM_CARRIER_STREAM_H

#include <linux/hrtimer.h>
#include <linux/list.h>

#include "carrier_end.h"
#include "carrier_ring.h"
#include "carrier_watch.h"

struct carrier;

struct stream {
	struct hlist_node by_number;
	struct list_head due;	/* on the carrier's `due` list (under due_lock), or empty */
	struct list_head queue; /* on the carrier's `speaking` or `halted` list, or empty */
	struct carrier *carrier;
	u64 number;
	enum ssi_carrier_state state;
	u64 handle; /* valid in state SUSPENDED */
	unsigned int flags;
	enum end_kind kind;
	struct watch end;     /* has a file only in state FLOWS */
	struct hrtimer retry; /* queued while the stream waits for a locked pipe */
	unsigned int retries; /* since the pipe was last found unlocked */
	struct ring out, in;
	u64 sent; /* offset in `out` of the next byte to send */
	u64 told; /* offset in `in` that the last TAKEN frame acknowledged */
};

/*
 * Add a stream to the carrier. Returns it or an ERR_PTR(). All functions here use the error codes of
 * ssi/carrier.h.
 */
struct stream *stream_attach(struct carrier *c, const struct ssi_carrier_stream *arg);
/* Returns NULL if no such stream is attached. */
struct stream *stream_find(struct carrier *c, u64 number);
void stream_free(struct stream *s);
/* Fill in *arg, except for the buffer addresses. */
void stream_query(const struct stream *s, struct ssi_carrier_stream *arg);
/* Copy the stream's buffered data to the user addresses in *arg. */
int stream_copy_out(const struct stream *s, const struct ssi_carrier_stream *arg);
/* The stream must be in state FLOWS. */
void stream_suspend(struct stream *s, u64 handle);
int stream_wake(struct stream *s, const struct ssi_carrier_handle *arg);

/*
 * Process a received frame for this stream. Returns false if the stream has halted, in which case the frame
 * goes to the holder.
 */
bool stream_take(struct stream *s, u8 kind, const void *payload, size_t len);
/* Read from and write to the local end of a stream from the `due` list. */
void stream_serve(struct stream *s);
/*
 * Build frames for the first stream on the `speaking` list and return their length. `room` must be at least
 * STREAM_TX_MIN.
 */
size_t stream_build_frames(struct stream *s, u8 *to, size_t room);
#define STREAM_TX_MIN (2 * sizeof(struct ssi_carrier_frame) + sizeof(__be64) + 1)

#endif
