/* SPDX-License-Identifier: GPL-2.0 */
/* The current time. Each function names its clock, because values of different clocks cannot be compared. */
#ifndef SSI_CLOCK_H
#define SSI_CLOCK_H

#include <stdint.h>
#include <time.h>

static inline int64_t clock_read_ns(clockid_t id)
{
	struct timespec ts;

	clock_gettime(id, &ts);
	return (int64_t)ts.tv_sec * 1000000000 + ts.tv_nsec;
}

/* Wall-clock time since the epoch. It is comparable between nodes, but it can jump. */
static inline int64_t realtime_ms(void)
{
	return clock_read_ns(CLOCK_REALTIME) / 1000000;
}

static inline int64_t monotonic_ns(void)
{
	return clock_read_ns(CLOCK_MONOTONIC);
}

static inline int64_t monotonic_ms(void)
{
	return monotonic_ns() / 1000000;
}

/* Monotonic time that includes the time during which the machine was suspended. */
static inline int64_t boottime_ms(void)
{
	return clock_read_ns(CLOCK_BOOTTIME) / 1000000;
}

#endif
