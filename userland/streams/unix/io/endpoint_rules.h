/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The states of a proxy endpoint and their transitions during a migration. This code does no I/O.
 *   For the migrations of the local program:   MADE -> FLOWS <-> STILL -> OVER
 *   For the migrations of the remote program:  TAKEN -> FLOWS <-> LENT -> OVER
 */
#ifndef SSI_STREAMS_ENDPOINT_RULES_H
#define SSI_STREAMS_ENDPOINT_RULES_H

#include "userland/lib/proto/relay/streams.h"

enum endpoint_state {
	ENDPOINT_TAKEN, /* holds the socket of an application that is frozen here, and may resume here */
	ENDPOINT_FLOWS,
	ENDPOINT_LENT,	/* the remote application is being restored here, onto the endpoint's socket */
	ENDPOINT_MADE,	/* the local application is being restored */
	ENDPOINT_STILL, /* the local application is frozen, and its images contain the endpoint */
	ENDPOINT_OVER,
};

/* Does an endpoint in this state relay data? */
static inline bool endpoint_flows(enum endpoint_state s)
{
	return s == ENDPOINT_FLOWS;
}

/* Is an endpoint in this state waiting for the outcome of a migration? */
static inline bool endpoint_undecided(enum endpoint_state s)
{
	return !endpoint_flows(s) && s != ENDPOINT_OVER;
}

/* Return the next state. op is STREAMS_STAYS, _WENT, _RUNS or _UNDONE. */
enum endpoint_state endpoint_after(enum endpoint_state s, enum streams_op op);

#endif
