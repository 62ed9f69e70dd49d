// SPDX-License-Identifier: GPL-2.0
#include "director_plan.h"

#include <ssi/dip_steer.h>

/*
 * Returns the node with suitability `fit`, other than `but`, that has the fewest VIPs, or 0 if there is
 * none.
 */
static uint16_t least_loaded(const struct director_seat *s, const uint8_t *load, enum director_fit fit,
			     uint16_t but)
{
	uint64_t best_rank = 0;
	uint16_t best = 0;

	for (uint16_t node = 1; node < DIRECTOR_NODES; node++) {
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

static uint16_t successor(const struct director_seat *s, const uint8_t *load)
{
	uint16_t good = least_loaded(s, load, FIT_GOOD, 0);

	if (good)
		return good;
	return s->fit[s->holder] == FIT_DRAINED ? s->holder : least_loaded(s, load, FIT_DRAINED, 0);
}

/* Lower is better. A drained node that reaches the clients is preferred to one that does not. */
static unsigned int handicap(const struct director_seat *s, uint16_t node)
{
	unsigned int role = s->role[node];

	return (role >= SERVE_BACKEND ? role : 0) << 2 | (s->fit[node] == FIT_DRAINED) << 1 |
	       (role == SERVE_UNPROVEN && node != s->holder);
}

/* Returns the best node other than `but`. Among equals, the director and then `nominee` are preferred. */
static uint16_t replace(const struct director_seat *s, const uint8_t *load, uint16_t nominee, uint16_t but)
{
	uint64_t best_rank = UINT64_MAX;
	uint16_t best = nominee;

	if (!nominee || s->role[nominee] == SERVE_ALL)
		return nominee;
	for (uint16_t node = 1; node < DIRECTOR_NODES; node++) {
		uint64_t rank;

		if (s->fit[node] == FIT_NONE || (s->fit[node] == FIT_AWAY && node != s->holder) ||
		    node == but)
			continue;
		rank = (uint64_t)(handicap(s, node) << 2 | (node != s->holder) << 1 | (node != nominee))
			       << 56 |
		       (uint64_t)load[node] << 48 | dip_hash64(s->seed + node) >> 16;
		if (rank < best_rank) {
			best = node;
			best_rank = rank;
		}
	}
	return best;
}

static void apply_roles(struct director_seat *seats, size_t n, uint8_t *load)
{
	for (struct director_seat *s = seats; s < seats + n; s++) {
		load[s->next] -= !s->is_tied;
		s->next = replace(s, load, s->next, 0);
		load[s->next] += !s->is_tied;
		s->backup = replace(s, load, s->backup, s->holder);
		if (s->role[s->backup] >= SERVE_BACKEND)
			s->backup = 0;
	}
}

void director_plan(struct director_seat *seats, size_t n)
{
	struct director_seat *s, *end = seats + n;
	uint8_t load[DIRECTOR_NODES] = {0};
	bool is_any_tied = false;

	for (s = seats; s < end; s++) {
		s->next = s->fit[s->holder] >= FIT_AWAY ? s->holder : 0;
		s->is_tied &= s->next != 0;
		is_any_tied |= s->is_tied;
		load[s->next] += !s->is_tied;
	}
	for (s = seats; s < end; s++) {
		if (s->next)
			continue;
		s->next = successor(s, load);
		load[s->next]++;
	}
	for (s = seats; s < end; s++) {
		uint16_t other = least_loaded(s, load, FIT_GOOD, s->next);

		if (s->is_tied || (s->is_slow && is_any_tied) || !other || load[s->next] < load[other] + 2)
			continue;
		load[s->next]--;
		load[other]++;
		s->next = other;
	}
	for (s = seats; s < end; s++)
		s->backup = least_loaded(s, load, FIT_GOOD, s->holder)
				    ?: least_loaded(s, load, FIT_DRAINED, s->holder);
	apply_roles(seats, n, load);
}
