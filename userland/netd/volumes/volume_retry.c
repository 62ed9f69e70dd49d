// SPDX-License-Identifier: GPL-2.0
/*
 * Slows down and ends the cycles in which each step succeeds, but a fault keeps returning. The counts are in memory, so
 * a reboot after the repair of a machine allows new attempts, as `netctl volume retry` does.
 */
#include <sys/param.h>

#include "volumes_int.h"

#define FORGET_MS (3600 * 1000) /* without a further setback */
#define FIRST_MS  1000

static const struct {
	enum volume_step step; /* would begin the next cycle */
	unsigned int limit, max_delay_s;
	const char *problem;
} kinds[SETBACKS] = {
	[SETBACK_DISK] = {VOLUME_ATTACH, 3, 30, "the disk fails repeatedly"},
	[SETBACK_REBUILD] = {VOLUME_CREATE, 6, 30, "the copy has to be rebuilt repeatedly"},
	[SETBACK_LINK] = {VOLUME_PAIR, 8, 600,
			  "the replication stalls repeatedly; check the network's MTU and the mirror's disk"},
	[SETBACK_HANDSHAKE] = {VOLUME_PAIR, 100, 15, "the mirror does not complete a handshake"},
	[SETBACK_FSCK] = {VOLUME_TRY_MOUNT, 5, 60, "ext4 finds new errors after each repair"},
	[SETBACK_WATCHER] = {VOLUME_WATCH, 10, 60,
			     "the copy's watcher exits repeatedly; see `journalctl -u netd`"},
	[SETBACK_SCAN] = {VOLUME_COMPARE, 6, 600,
			  "the verification fails repeatedly; see `journalctl -u netd`"},
	[SETBACK_SURVEY] = {VOLUME_SURVEY, 6, 600,
			    "the search for unreadable blocks fails repeatedly; see `journalctl -u netd`"},
};

void volume_count_setback(struct volume_local_copy *l, enum volume_setback kind)
{
	l->setbacks[kind].count++;
	l->setbacks[kind].at_ms = uv_now(l->netd->loop);
}

void volume_forget_setbacks(struct volume_local_copy *l, const struct volume_table_record *v)
{
	const bool is_requested = v && v->retries != l->retries;

	for (int kind = 0; kind < SETBACKS; kind++)
		if (is_requested || (l->setbacks[kind].count < kinds[kind].limit &&
				     uv_now(l->netd->loop) - l->setbacks[kind].at_ms > FORGET_MS))
			l->setbacks[kind].count = 0;
	if (is_requested) {
		l->retries = v->retries;
		l->survey.state = SURVEY_NONE;
		l->failures = l->retry_ms = l->delay_ms = 0;
	}
	l->obstacle = nullptr;
	l->has_given_up = false;
}

bool volume_must_back_off(struct volume_local_copy *l, enum volume_step step)
{
	for (int kind = 0; kind < SETBACKS; kind++) {
		const unsigned int count = kinds[kind].step == step ? l->setbacks[kind].count : 0;
		const uint64_t delay_ms =
			count ? MIN(FIRST_MS << 2 * MIN(count - 1, 8), kinds[kind].max_delay_s * 1000LL) : 0;

		if (count < kinds[kind].limit && uv_now(l->netd->loop) - l->setbacks[kind].at_ms >= delay_ms)
			continue;
		l->has_given_up |= count >= kinds[kind].limit;
		if (count > 1)
			l->obstacle = kinds[kind].problem;
		return true;
	}
	return false;
}
