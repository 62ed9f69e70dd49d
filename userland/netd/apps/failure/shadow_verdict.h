/* SPDX-License-Identifier: GPL-2.0 */
/* Decides whether a shadow can resume. The takeover and every report of a shadow's state use this one decision. */
#ifndef SSI_SHADOW_VERDICT_H
#define SSI_SHADOW_VERDICT_H

#include <stdint.h>

struct netd;
struct shadow_record;

#define SHADOW_AGE_UNKNOWN (-1)

enum shadow_fitness {
	SHADOW_USABLE,
	SHADOW_INCOMPLETE, /* no node has a complete round */
	SHADOW_TOO_OLD,
	SHADOW_OBSOLETE,
	/* The round has failed its latest check. A takeover still tries it, because the cause may have ended since. */
	SHADOW_BLOCKED,
};

struct shadow_verdict {
	enum shadow_fitness fitness;
	const char *why; /* NULL if the shadow is usable; may point into the record */
};

/*
 * `age_ms` is the present age of the round of `v->usable`. While the application runs, the verdict is that of a
 * takeover after a node failure at this moment.
 */
struct shadow_verdict shadow_judge(struct netd *n, const struct shadow_record *v, int64_t age_ms);

#endif
