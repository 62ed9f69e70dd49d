/* SPDX-License-Identifier: GPL-2.0 */
/* Limits repeated work to 1/50 of a CPU. Unused time is saved for a while, so a short series of runs is not delayed. */
#ifndef SSI_CPU_BUDGET_H
#define SSI_CPU_BUDGET_H

#include <sys/param.h>

#include "userland/lib/util/clock.h"

static inline int64_t cpu_budget_begin(void)
{
	return clock_read_ns(CLOCK_THREAD_CPUTIME_ID);
}

/* Returns the earliest time of the next run. `earliest_ms` is the previous result, and `began` that of cpu_budget_begin(). */
static inline int64_t cpu_budget_charge(int64_t earliest_ms, int64_t now_ms, int64_t began)
{
	constexpr int64_t DIVISOR = 50;
	constexpr int64_t SAVED_MS = 10000;
	constexpr int64_t PAUSE_MAX_MS = 5000;
	const int64_t cost_ms = DIVISOR * (cpu_budget_begin() - began) / 1000000;

	return MIN(MAX(earliest_ms, now_ms - SAVED_MS) + cost_ms, now_ms + PAUSE_MAX_MS);
}

#endif
