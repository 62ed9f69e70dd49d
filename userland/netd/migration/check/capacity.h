/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Counts this node's memory for the applications that arrive by migration or from a checkpoint. An arrival is admitted
 * if it fits beside the rest of all earlier ones. It is then watched until its processes are restored, because the
 * application and other programs can grow. Runs on the event loop thread.
 */
#ifndef SSI_CAPACITY_H
#define SSI_CAPACITY_H

#include <jansson.h>
#include <stdint.h>
#include <uv.h>

#include "userland/lib/proto/messages/message.h"

/* In bytes. */
struct memory_need {
	uint64_t app;	 /* in the application's cgroup */
	uint64_t staged; /* images and data directories in a tmpfs, which count only for the node */
};

/* The source sets `untracked` to `dumped` unless it uses the memory stream; see move_footprint(). */
static inline struct memory_need capacity_need(struct footprint f)
{
	return (struct memory_need){f.resident, f.untracked + f.deleted + f.tmpfs_data};
}

/* Embedded in the operation's context. The caller sets the first four members. */
struct arrival {
	const char *app; /* borrowed */
	struct memory_need need;
	/* Must discard the copy. `blocker` is borrowed. The arrival has ended before this call. */
	void (*abort)(void *arg, json_t *blocker);
	void *arg;
	struct arrival *next;
	uint64_t shmem_before;
};

/* Adds a blocker if the need does not fit, and a note if it fits only with swap. `desc` is the supervisor's hello. */
void capacity_check(struct memory_need need, json_t *desc, json_t *refusals, json_t *notes);
/* Returns an error if the need does not fit on this node, or NULL. */
json_t *capacity_refuse(struct memory_need need);
/* Reserves a need that has just passed the check, and starts to watch. */
void capacity_begin_arrival(uv_loop_t *loop, struct arrival *a);
/* Does nothing if the arrival has not begun or has already ended. */
void capacity_end_arrival(struct arrival *a);

#endif
