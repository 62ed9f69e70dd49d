/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The states of a proxy endpoint and their transitions during a migration. This code does no I/O.
 *   On the home node:           TAKEN -> HOME <-> LENT -> OVER
 *   On the application's node:  MADE -> APP <-> STILL -> OVER
 */
#ifndef SSI_STREAMS_HALF_RULES_H
#define SSI_STREAMS_HALF_RULES_H

#include <stdbool.h>

#include "userland/lib/streams.h"

enum half_state {
	HALF_TAKEN, /* holds the original socket; the application is frozen and may resume here */
	HALF_HOME,  /* the application runs elsewhere; relay through its original socket */
	HALF_LENT,  /* the application is being restored here and has its socket back */
	HALF_MADE,  /* represents the remote program; the application is being restored here */
	HALF_APP,   /* represents the remote program; the application runs here */
	HALF_STILL, /* represents the remote program; the application is frozen and may resume here */
	HALF_OVER,
};

/* Does an endpoint in this state relay data? */
static inline bool half_flows(enum half_state s)
{
	return s == HALF_HOME || s == HALF_APP;
}

/* Is an endpoint in this state waiting for the outcome of a migration? */
static inline bool half_undecided(enum half_state s)
{
	return !half_flows(s) && s != HALF_OVER;
}

/* Return the next state. op is STREAMS_STAYS, _WENT, _RUNS or _UNDONE. */
enum half_state half_after(enum half_state s, enum streams_op op);

#endif
