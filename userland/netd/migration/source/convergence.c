// SPDX-License-Identifier: GPL-2.0
/*
 * Stop criterion for pre-copy. Each iteration has a fixed cost, about that of dumping and sending a few
 * megabytes.
 */
#include "convergence.h"

#define SHORT_MS     100 /* a last iteration of this length is not worth a throttle */
#define FLOOR_FACTOR 3	 /* the freeze also describes, forks and fills each worker that it compares */

enum enough move_precopy_check_convergence(uint64_t memory, const uint64_t *sent, unsigned int n)
{
	if ((n ? sent[n - 1] : memory) <= CONVERGED_MAX)
		return ENOUGH_SMALL;
	if (n > 1 && sent[n - 1] > sent[n - 2] / 4 * 3)
		return ENOUGH_STEADY;
	return n < ROUNDS_MAX ? ENOUGH_NOT : ENOUGH_LIMIT;
}

bool move_precopy_is_at_floor(uint64_t changes, uint64_t fixed, uint64_t rate)
{
	return changes <= fixed * FLOOR_FACTOR && (!rate || changes <= rate);
}

unsigned int move_precopy_next_cpu_throttle(unsigned int percent, unsigned int n, uint64_t ms,
					    uint32_t max_pause_ms)
{
	const bool fits = ms <= SHORT_MS && (!max_pause_ms || ms <= max_pause_ms / 2);

	return fits || n >= ROUNDS_THROTTLED_MAX ? 0 : (percent ?: 100) / 2;
}

uint64_t move_precopy_predict_next_bytes(const uint64_t *sent, unsigned int n)
{
	if (n < 2)
		return 0; /* pre-copy ends after one iteration only if that was small */
	return sent[n - 1];
}

const char *move_precopy_stop_reason_name(enum enough e)
{
	static const char *const names[] = {"", "small", "steady", "limit"};

	return names[e];
}
