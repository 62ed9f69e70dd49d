/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Counts the bytes that a group of streams sends, and limits their total rate. It is shared between the event loop
 * and the threads that relay the streams.
 */
#ifndef SSI_PACE_H
#define SSI_PACE_H

#include <stddef.h>
#include <stdint.h>

struct pace;

/* `rate` is in bytes per second, and 0 means no limit. */
struct pace *pace_limiter_new(uint64_t rate);
/* These three accept NULL. */
struct pace *pace_limiter_ref(struct pace *p);
void pace_limiter_unref(struct pace *p);
/* Ends the limit, also for the threads that are waiting. */
void pace_remove_rate_limit(struct pace *p);

/* Waits until `bytes` may be sent. */
void pace_wait_to_send(struct pace *p, size_t bytes);
uint64_t pace_get_bytes_sent(struct pace *p);

#endif
