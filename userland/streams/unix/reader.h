/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds out how much of the delivered data a program has read. A wakeup for each read would double the cost of a small
 * message, so an endpoint first waits for a short timer or for much data, and only then for each read.
 */
#ifndef SSI_STREAMS_READER_H
#define SSI_STREAMS_READER_H

#include <stdint.h>

constexpr uint64_t READER_PROMPT_BYTES = 16 << 10;

struct endpoint;

/* Call before any thread starts. Return 0 or -errno. */
int readers_begin(void);
/* Advance h->in.read if it is time to look, and arrange the next look. */
void reader_follow(struct endpoint *h);
/* Look at a socket now. */
void reader_look(struct endpoint *h);
/* The endpoint is about to send data, which can take an acknowledgement along. */
void reader_look_before_reply(struct endpoint *h);
void reader_forget(struct endpoint *h);
/* Return the time of the next call. */
int64_t readers_turn(int64_t now_ms);

#endif
