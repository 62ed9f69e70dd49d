/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The event loop's worker threads have netd's real-time priority because they write the replicated log.
 * Long-running jobs drop to SCHED_OTHER for the current scope with:
 *
 *	_behind_ struct behind b = behind_begin();
 */
#ifndef SSI_BEHIND_H
#define SSI_BEHIND_H

#include <sched.h>

#include "userland/lib/cleanup.h"

struct behind {
	int policy; /* negative if unknown */
	struct sched_param usual;
};

static inline struct behind behind_begin(void)
{
	struct behind b = {.policy = sched_getscheduler(0)};
	const struct sched_param none = {0};

	if (b.policy >= 0 && sched_getparam(0, &b.usual) == 0)
		sched_setscheduler(0, SCHED_OTHER, &none);
	return b;
}

static inline void behind_end(struct behind *b)
{
	if (b->policy >= 0)
		sched_setscheduler(0, b->policy, &b->usual);
}

#define _behind_ _cleanup_(behind_end)

#endif
