// SPDX-License-Identifier: GPL-2.0
#include "flood_rules.h"

#include <sys/param.h>

#define SMALL_MS    3000
#define LARGE_MS    30000
#define TO_DIRECTOR 2 /* consecutive trials; a single one may fail while a netd starts */
#define TO_SHARED   3

static unsigned int frames_for(unsigned int traffic, unsigned int failed_at)
{
	uint64_t frames = (uint64_t)traffic * 3 / 2;

	if (frames < failed_at)
		frames = failed_at;
	return frames < FLOOD_FEW ? FLOOD_FEW : frames > FLOOD_MOST ? FLOOD_MOST : (unsigned int)frames;
}

unsigned int flood_due(const struct flood_record *r, unsigned int failed_at, uint64_t now_ms)
{
	unsigned int frames = frames_for(r->traffic, failed_at);
	bool large_due = now_ms - r->large_ms >= LARGE_MS;

	/* Repeat at once, because clients are losing packets. If nothing arrived, the rate was not the cause. */
	if (r->against && !failed_at)
		return r->heard ? r->frames : FLOOD_FEW;
	if (r->trial_ms && now_ms - r->trial_ms < SMALL_MS)
		return 0;
	/* Small trials show when flooding resumes, and a large one follows the first that passes. */
	if (failed_at == FLOOD_FEW && !r->against && (r->frames <= FLOOD_FEW || large_due))
		return FLOOD_FEW;
	if (failed_at)
		return frames == FLOOD_FEW || r->against || large_due ? frames : 0;
	return large_due || frames > r->proven + r->proven / 4 ? frames : FLOOD_FEW;
}

bool flood_passed(unsigned int sent, unsigned int heard)
{
	return (uint64_t)heard * 5 >= (uint64_t)sent * 4;
}

bool flood_record_trial(struct flood_record *r, unsigned int failed_at, unsigned int frames, bool passed,
			uint64_t now_ms)
{
	r->frames = frames;
	r->trial_ms = now_ms;
	if (frames > FLOOD_FEW) {
		r->large_ms = now_ms;
		/* A trial can pass although it exceeds the switch's limit, which the clients' rate never does. */
		r->proven = passed ? MIN(frames, r->heard) : 0;
	}
	r->against = passed == (failed_at != 0) ? r->against + 1 : 0;
	if (r->against < (failed_at ? TO_SHARED : TO_DIRECTOR))
		return false;
	r->against = 0;
	return true;
}
