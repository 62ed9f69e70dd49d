/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The states of a proxy endpoint and their transitions during a migration. This code does no I/O.
 *   On the home node:           TAKEN -> HOME <-> LENT -> OVER
 *   On the application's node:  MADE -> APP <-> STILL -> OVER
 */
#ifndef SSI_STREAMS_ENDPOINT_RULES_H
#define SSI_STREAMS_ENDPOINT_RULES_H

#include "userland/lib/proto/relay/streams.h"

enum endpoint_state {
	ENDPOINT_TAKEN, /* holds the original socket; the application is frozen and may resume here */
	ENDPOINT_HOME,	/* the application runs elsewhere; relay through its original socket */
	ENDPOINT_LENT,	/* the application is being restored here and has its socket back */
	ENDPOINT_MADE,	/* represents the remote program; the application is being restored here */
	ENDPOINT_APP,	/* represents the remote program; the application runs here */
	ENDPOINT_STILL, /* represents the remote program; the application is frozen and may resume here */
	ENDPOINT_OVER,
};

/* Does an endpoint in this state relay data? */
static inline bool endpoint_flows(enum endpoint_state s)
{
	return s == ENDPOINT_HOME || s == ENDPOINT_APP;
}

/* Is an endpoint in this state waiting for the outcome of a migration? */
static inline bool endpoint_undecided(enum endpoint_state s)
{
	return !endpoint_flows(s) && s != ENDPOINT_OVER;
}

/* Return the next state. op is STREAMS_STAYS, _WENT, _RUNS or _UNDONE. */
enum endpoint_state endpoint_after(enum endpoint_state s, enum streams_op op);

#endif
