/* SPDX-License-Identifier: GPL-2.0 */
/* The source's part in counting the target's memory; see check/capacity.h. */
#ifndef SSI_MOVE_FOOTPRINT_H
#define SSI_MOVE_FOOTPRINT_H

#include "userland/lib/proto/message.h"
#include "userland/netd/apps/steps.h"

struct move_source;

struct move_target_memory {
	bool is_sampled;     /* the target is of release 0.4, so the source checks it */
	uint64_t available;  /* according to that sample */
	uint64_t tmpfs_data; /* the bytes of the data directories that the target keeps in memory */
};

/* `streams` tells whether the memory stream may be used. */
struct footprint move_footprint(const struct move_source *s, bool streams);
/* Asks a target of release 0.4 for its load. */
extern const struct operation_step source_sample_target;
/* Returns the blockers that follow from that sample. Call when the path of the memory is decided. */
json_t *move_footprint_check_sample(const struct move_source *s);

#endif
