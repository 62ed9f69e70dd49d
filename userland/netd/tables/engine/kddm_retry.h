/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Retry timing for requests that are repeated until they succeed, for example during an election, after a
 * lost reply or after a concurrent update. retry_step() tells when the next attempt is due and when to give
 * up. Time is a parameter, in milliseconds of a monotonic clock.
 *
 *	struct retry r = {.until_ms = now + 20000};
 *	...
 *	switch (retry_step(&r, 300, now)) {	(for example on every tick)
 *	case RETRY_TRY: send_request(); break;
 *	case RETRY_GIVE_UP: report_error(); break;
 *	case RETRY_WAIT: break;
 *	}
 *
 * For changes to the replicated tables, use kddm_write.h, which includes retries.
 */
#ifndef SSI_KDDM_RETRY_H
#define SSI_KDDM_RETRY_H

#include <stdint.h>

struct retry {
	uint64_t until_ms; /* deadline; 0: none */
	uint64_t tried_ms; /* time of the last attempt; 0: none yet, or after retry_now() */
};

enum retry_step { RETRY_WAIT, RETRY_TRY, RETRY_GIVE_UP };

/* Attempts are at least `every_ms` apart. RETRY_TRY means that the caller must make one now. */
static inline enum retry_step retry_step(struct retry *r, unsigned int every_ms, uint64_t now_ms)
{
	if (r->until_ms && now_ms >= r->until_ms)
		return RETRY_GIVE_UP;
	if (r->tried_ms && now_ms - r->tried_ms < every_ms)
		return RETRY_WAIT;
	r->tried_ms = now_ms;
	return RETRY_TRY;
}

/* Make the next retry_step() try immediately, for example after the leader or the link to it has changed. */
static inline void retry_now(struct retry *r)
{
	r->tried_ms = 0;
}

#endif
