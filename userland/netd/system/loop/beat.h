/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Periodic callbacks on a shared tick, so that an idle netd wakes up once for all of them. The membership
 * code, which wakes up anyway, drives the tick (member_loop.c). Event loop thread only.
 */
#ifndef SSI_BEAT_H
#define SSI_BEAT_H

#include <stdint.h>

/*
 * The approximate tick. It is up to twice as long in an idle cluster, unless a beat is as short as this. A
 * callback may be one tick late or BEAT_MS / 2 early.
 */
#define BEAT_MS 100

/* Allocated by the caller, who sets the first three fields. */
struct beat {
	unsigned int every_ms;
	void (*due)(void *arg); /* may call beat_stop() on any beat */
	void *arg;
	struct beat *next;
	uint64_t last_ms;
};

void beat_start(struct beat *b);
/* Safe to call on a beat that is not running. */
void beat_stop(struct beat *b);
/* Returns the shortest interval of the running beats, or UINT_MAX. */
unsigned int beat_shortest_ms(void);
/* Runs all callbacks that are due. */
void beat(uint64_t now_ms);

#endif
