/* SPDX-License-Identifier: GPL-2.0 */
/* Pre-copy on the source: sends memory to the target in iterations while the application runs. */
#ifndef SSI_MOVE_ROUNDS_H
#define SSI_MOVE_ROUNDS_H

#include <stdbool.h>
#include <stdint.h>

#include "move_bulk.h"
#include "userland/netd/netd.h"

struct move_sent {
	unsigned int rounds;
	unsigned int image_rounds; /* those that have left a directory of images */
	uint64_t bytes;
	uint64_t left;	 /* expected size of the next iteration */
	const char *end; /* why pre-copy stopped; a static string */
	bool momentary;	 /* it failed because of the application's state at that moment */
};

/*
 * Called once. `error` is NULL or a one-line message that is valid only during the call. After an error the
 * target has abandoned the migration.
 */
typedef void move_rounds_done_fn(void *arg, const struct move_sent *sent, const char *error);
/*
 * `memory` is the application's size in bytes, or 0 to pre-copy only its --data directories. `data` is true
 * if it has any, and `memory_stream` if the tracker runs. This node must own the record of migration `id`, in which each iteration is published.
 */
void move_rounds_run(struct netd *n, const char *app, uint64_t id, uint32_t dst, struct move_bulk *bulk,
		     uint64_t memory, bool memory_stream, bool data, move_rounds_done_fn *done, void *arg);

#endif
