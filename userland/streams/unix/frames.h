/* SPDX-License-Identifier: GPL-2.0 */
/* Turns the state of proxy endpoints into frames, and frames into changes of that state. */
#ifndef SSI_STREAMS_FRAMES_H
#define SSI_STREAMS_FRAMES_H

#include "userland/streams/unix/carrier.h"

/* Queue a frame without data for the peer of a bound endpoint. */
void frames_tell(const struct endpoint *h, enum frame_kind kind, uint64_t value);
/* Queue an endpoint's pending output. If the buffer fills up, the rest follows when the endpoint is next scheduled. */
void frames_fill(struct endpoint *h);
bool frames_have_room(const struct carrier *c);
/* Return 0, or -errno if the carrier must be reset. */
int frames_take(struct carrier *c, const struct frame *f);

#endif
