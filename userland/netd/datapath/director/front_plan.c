// SPDX-License-Identifier: GPL-2.0
#include "front_plan.h"

#include <stdbool.h>

#include <ssi/dip_steer.h>

/*
 * Returns the node with suitability `fit`, other than `but`, that has the fewest VIPs, or 0 if there is
 * none.
 */
static uint16_t least_loaded(const struct front_seat *s, const uint8_t *load, enum front_fit fit,
			     uint16_t but)
{
	uint64_t best_rank = 0;
	uint16_t best = 0;

	for (uint16_t node = 1; node < FRONT_NODES; node++) {
		uint64_t rank;

		if (s->fit[node] != fit || node == but)
			continue;
		rank = (uint64_t)load[node] << 56 | dip_hash64(s->seed + node) >> 8;
		if (!best || rank < best_rank) {
			best = node;
			best_rank = rank;
		}
	}
	return best;
}

static uint16_t successor(const struct front_seat *s, const uint8_t *load)
{
	uint16_t good = least_loaded(s, load, FIT_GOOD, 0);

	if (good)
		return good;
	return s->fit[s->holder] == FIT_DRAINED ? s->holder : least_loaded(s, load, FIT_DRAINED, 0);
}

void front_plan(struct front_seat *seats, size_t n)
{
	struct front_seat *s, *end = seats + n;
	uint8_t load[FRONT_NODES] = {0};

	for (s = seats; s < end; s++) {
		s->next = s->fit[s->holder] >= FIT_AWAY ? s->holder : 0;
		load[s->next]++;
	}
	for (s = seats; s < end; s++) {
		if (s->next)
			continue;
		s->next = successor(s, load);
		load[s->next]++;
	}
	for (s = seats; s < end; s++) {
		uint16_t other = least_loaded(s, load, FIT_GOOD, s->next);

		if (!other || load[s->next] < load[other] + 2)
			continue;
		load[s->next]--;
		load[other]++;
		s->next = other;
	}
	for (s = seats; s < end; s++)
		s->deputy = least_loaded(s, load, FIT_GOOD, s->holder)
				    ?: least_loaded(s, load, FIT_DRAINED, s->holder);
}
