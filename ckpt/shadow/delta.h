/* SPDX-License-Identifier: GPL-2.0 */
/*
 * CRIU writes all memory that the tracker does not handle into the images of every round, although little of it changes. The
 * link therefore replaces each page that the previous round's image stream contained with its position in that stream.
 */
#ifndef SSI_SHADOW_DELTA_H
#define SSI_SHADOW_DELTA_H

#include "ckpt/shadow/frames.h"

/* The encoder keeps only a hash of each page. */
struct delta_encoder;

struct delta_encoder *delta_encoder_new(void);
void delta_encoder_free(struct delta_encoder *e);
/* Appends the LINK_ENDING and LINK_REPEAT frames for the images in `dir`. After an error, the encoder is unusable. */
int delta_encode(struct delta_encoder *e, const char *dir, struct link_queue *frames,
		 char error[CKPT_ERROR_MAX]);

/* A decoded image stream. All blocks but the last have LINK_PAYLOAD_MAX bytes. */
struct delta_stream {
	struct link_frame **block;
	uint64_t bytes;
};

/* Appends the content of a frame, and returns its length. Returns -EPROTO if `previous` lacks the repeated bytes. */
int delta_decode(struct delta_stream *s, const struct delta_stream *previous, const struct link_frame *f);
/* These leave the stream empty. */
void delta_stream_move(struct link_queue *to, struct delta_stream *s);
void delta_stream_clear(struct delta_stream *s);

#endif
