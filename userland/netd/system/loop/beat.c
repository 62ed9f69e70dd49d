// SPDX-License-Identifier: GPL-2.0
#include <limits.h>
#include <stddef.h>
#include <sys/param.h>

#include "beat.h"

static struct beat *beats, *following; /* `following` is the next entry that beat() visits */

void beat_start(struct beat *b)
{
	b->last_ms = 0;
	b->next = beats;
	beats = b;
}

void beat_stop(struct beat *b)
{
	struct beat **at = &beats;

	while (*at && *at != b)
		at = &(*at)->next;
	if (!*at)
		return;
	*at = b->next;
	if (following == b)
		following = b->next;
}

unsigned int beat_shortest_ms(void)
{
	unsigned int ms = UINT_MAX;

	for (const struct beat *b = beats; b; b = b->next)
		ms = MIN(ms, b->every_ms);
	return ms;
}

void beat(uint64_t now_ms)
{
	for (struct beat *b = beats; b; b = following) {
		following = b->next;
		if (b->last_ms && now_ms - b->last_ms + BEAT_MS / 2 < b->every_ms)
			continue;
		b->last_ms = now_ms;
		b->due(b->arg);
	}
}
