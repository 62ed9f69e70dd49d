/* SPDX-License-Identifier: GPL-2.0 */
/* Decides when to stop pre-copy. The size of the last iteration predicts the size of the next. */
#ifndef SSI_MIGRATION_CONVERGENCE_H
#define SSI_MIGRATION_CONVERGENCE_H

#include <stdint.h>

#define ROUNDS_MAX	     8
#define ROUNDS_THROTTLED_MAX 16		  /* beyond ROUNDS_MAX, each iteration needs a stronger throttle */
#define CONVERGED_MAX	     (4ULL << 20) /* bytes */

enum enough {
	ENOUGH_NOT,    /* run another iteration */
	ENOUGH_SMALL,  /* the rest takes no longer to send than an iteration takes to start */
	ENOUGH_STEADY, /* the application dirties memory as fast as it is sent */
	ENOUGH_LIMIT,  /* ROUNDS_MAX was reached */
};

/*
 * `memory` is the application's size in bytes before the first iteration. `sent` holds the bytes sent by
 * each of the `n` iterations so far (at most ROUNDS_THROTTLED_MAX).
 */
enum enough move_precopy_check_convergence(uint64_t memory, const uint64_t *sent, unsigned int n);
/*
 * Every iteration and the freeze compare all pages of the worker processes, which takes as long as sending `fixed` bytes.
 * Returns true if the work for these processes outweighs the `changes` that are left, so another iteration gains little.
 * That assumes a fast network, so the changes must take at most a second at `rate` bytes per second, unless that is 0.
 */
bool move_precopy_is_at_floor(uint64_t changes, uint64_t fixed, uint64_t rate);
/*
 * Call after ENOUGH_STEADY or ENOUGH_LIMIT. Returns the percentage of its usual CPU time that the application
 * gets in another iteration, or 0 to end pre-copy. `percent` is the current throttle or 0, `ms` the duration of
 * iteration `n`, and `max_pause_ms` the user's limit or 0.
 */
unsigned int move_precopy_next_cpu_throttle(unsigned int percent, unsigned int n, uint64_t ms,
					    uint32_t max_pause_ms);
/* Returns the expected size of the next iteration. */
uint64_t move_precopy_predict_next_bytes(const uint64_t *sent, unsigned int n);
const char *move_precopy_stop_reason_name(enum enough e);

#endif
