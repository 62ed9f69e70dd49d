/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The memory stream (ckpt/memory/format/stream.h) of an application with large mappings. It is opened before pre-copy, and
 * makes the target start its CRIU, which receives the pages. Other applications use CRIU's pre-dumps instead.
 */
#ifndef SSI_MIGRATION_MEMORY_STREAM_H
#define SSI_MIGRATION_MEMORY_STREAM_H

#include "userland/lib/proto/relay/lane_set.h"
#include "userland/netd/apps/operations/steps.h"

struct move_source;
struct prepare_reply;

struct move_memory_lanes {
	unsigned int wanted;
	unsigned int used;	/* as the tracker reports */
	struct lane_set opened; /* until the tracker starts */
};

/* Returns true if the stream is used. */
bool move_memory_wants_stream(const struct move_source *s);
/* Likewise, whatever the size of the application. */
bool move_memory_permits_stream(const struct move_source *s);
/* Decides on the stream, and takes the number of lanes from the target's answer to the dry run of "move-prepare". */
void move_memory_stream_decide_use(struct move_source *s, const struct prepare_reply *target);

/* Open the lanes and the stream, and hand them to the source's supervisor. */
extern const struct operation_step source_memory_lanes, source_memory_stream, source_memory_track;

/* Call after the first iteration. */
void move_memory_record_lanes(struct move_source *s, unsigned int used);

#endif
