/* SPDX-License-Identifier: GPL-2.0 */
/* Pre-copy on the source: sends memory and data to the target in iterations while the application runs. */
#ifndef SSI_MIGRATION_PRECOPY_H
#define SSI_MIGRATION_PRECOPY_H

#include <stdint.h>

#include "userland/lib/util/json/error_kind.h"

struct move_source;

struct move_precopy_stats {
	unsigned int rounds;
	uint64_t bytes;
	uint64_t left; /* expected size of the next iteration, without the stream of the data directories */
	uint64_t rate; /* bytes per second in the last iteration; 0 if it was small or limited by --bandwidth */
	const char *end;      /* why pre-copy stopped; a static string */
	bool momentary;	      /* it failed because of the application's state at that moment */
	enum error_kind kind; /* of the error */
};

/*
 * Called once. `error` is NULL or a one-line message that is valid only during the call. After an error the
 * target has abandoned the migration.
 */
typedef void move_rounds_done_fn(void *arg, const struct move_precopy_stats *sent, const char *error);
/*
 * `memory` is the size in bytes of the memory that CRIU pre-dumps, or 0. This node must own the migration's record, in
 * which each iteration is published. `done` is called with `s`.
 */
void move_precopy_run_rounds(struct move_source *s, uint64_t memory, move_rounds_done_fn *done);

#endif
