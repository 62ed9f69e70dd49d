/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The event loop's worker threads have netd's real-time priority because they write the replicated log.
 * Long-running jobs drop to SCHED_OTHER for the current scope with:
 *
 *	_low_priority_ struct low_priority b = low_priority_begin();
 */
#ifndef SSI_BEHIND_H
#define SSI_BEHIND_H

#include <sched.h>

#include "userland/lib/util/cleanup.h"

struct low_priority {
	int policy; /* negative if unknown */
	struct sched_param usual;
};

static inline struct low_priority low_priority_begin(void)
{
	struct low_priority b = {.policy = sched_getscheduler(0)};
	const struct sched_param none = {0};

	if (b.policy >= 0 && sched_getparam(0, &b.usual) == 0)
		sched_setscheduler(0, SCHED_OTHER, &none);
	return b;
}

static inline void low_priority_end(struct low_priority *b)
{
	if (b->policy >= 0)
		sched_setscheduler(0, b->policy, &b->usual);
}

#define _low_priority_ _cleanup_(low_priority_end)

#endif
