// SPDX-License-Identifier: GPL-2.0
#include "director_follow_pace.h"

#include <sys/param.h>

constexpr uint64_t GROWTH = 4;

static uint64_t delay_of(const struct follow_pace *p, uint64_t now_ms)
{
	return p->delay_ms && now_ms - p->handover_ms < FOLLOW_FORGET_MS ? p->delay_ms : FOLLOW_SETTLE_MS;
}

enum follow_step follow_pace_step(struct follow_pace *p, struct follow_view is, uint64_t now_ms)
{
	if (is.director != p->seen.director && is.is_tied) {
		p->delay_ms = MIN(GROWTH * delay_of(p, now_ms), FOLLOW_LONGEST_MS);
		p->handover_ms = now_ms;
	}
	if (is.owner != p->seen.owner || is.director != p->seen.director || is.has_ports != p->seen.has_ports)
		p->since_ms = now_ms;
	p->seen = is;
	if (is.is_tied && is.owner == is.director)
		return FOLLOW_STAYS;
	if (is.is_tied && is.has_ports && now_ms - p->since_ms > FOLLOW_LONGEST_MS + FOLLOW_SETTLE_MS)
		return FOLLOW_UNTIES;
	return is.owner && now_ms - p->since_ms >= delay_of(p, now_ms) ? FOLLOW_TIES : FOLLOW_STAYS;
}

void follow_pace_note_migration(struct follow_pace *p, uint64_t now_ms)
{
	p->since_ms = now_ms;
	p->delay_ms = 0;
}
