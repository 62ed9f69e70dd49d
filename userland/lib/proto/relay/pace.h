/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Counts the bytes that a group of streams sends, and limits their total rate. It is shared between netd's event loop,
 * the threads that relay the streams, and the lanes in the tracker.
 */
#ifndef SSI_PACE_H
#define SSI_PACE_H

#include <stddef.h>
#include <stdint.h>

struct pace;

/* `rate` is in bytes per second, and 0 means no limit. */
struct pace *pace_limiter_new(uint64_t rate);
/* Another process opens the limiter by this borrowed fd. It is -1 if netd had no fd left. */
int pace_limiter_fd(const struct pace *p);
struct pace *pace_limiter_open(int fd); /* takes over the fd */
/* These three accept NULL. */
struct pace *pace_limiter_ref(struct pace *p);
void pace_limiter_unref(struct pace *p);
/* Ends the limit, also for the threads that are waiting. */
void pace_remove_rate_limit(struct pace *p);

/* Returns how many of these bytes to send at once, so that the other streams do not wait long. */
size_t pace_slice(const struct pace *p, size_t bytes);
/* Waits until `bytes` may be sent. */
void pace_wait_to_send(struct pace *p, size_t bytes);
uint64_t pace_get_bytes_sent(struct pace *p);

#endif
