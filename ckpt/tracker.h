/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The tracker copies the large mappings of a running application to the target, in rounds, so that the freeze
 * includes only the last changes. It is a process of its own outside the application's namespaces, and it may be
 * killed at any time. PID lists hold host PIDs and are 0-terminated.
 *
 * In the freeze, the tracker serves the dump worker over a socket:
 *
 *   worker                      tracker
 *   CRIU stops the processes    examines the children that CRIU offers (workers/offer.h)
 *   TRACKER_FROZEN              writes the plan (plan.h), and replies
 *   memory_tracker_await_reply()
 *   CRIU dumps the rest         sends the last round, and describes the worker processes
 *   TRACKER_DUMPED              sends what CRIU's code in the processes has changed, and replies
 *   memory_tracker_await_reply() returns once the target has everything
 */
#ifndef SSI_CKPT_TRACKER_H
#define SSI_CKPT_TRACKER_H

#include <stdint.h>
#include <sys/types.h>

#include "ckpt/error.h"
#include "ckpt/memory/source/tracker_hooks.h"

/* ---- in the tracker; the functions return 0, or -errno with a message in `error` ---- */

struct memory_tracker_round_stats {
	uint64_t bytes;	     /* sent in this round */
	uint64_t left;	     /* changed during this round */
	uint64_t untracked;  /* the memory that is left to CRIU, and a share for compared memory */
	bool comparison_due; /* a comparison that is needed only once exceeds that of the workers */
	unsigned int lanes;
};

/* Call first for a shadow. The stream is then one-way, and the tracker serves any number of dumps. */
void memory_tracker_serve_shadow(bool target_overcommits);
/* Shadow: waits between the rounds, and meanwhile frees the memory of the processes that exit. */
void memory_tracker_idle(int until_readable);
/* Call after a failure. Returns true if the tracker can continue, which needs a shadow. */
bool memory_tracker_recover(void);
/* `flags_reader` is the result of task_flags_reader() in the supervisor, whose fds a worker does not have. */
void memory_tracker_start(int stream, pid_t ipc_init, unsigned int flags_reader,
			  const struct memory_tracker_hooks *hooks);
int memory_tracker_run_precopy_round(struct memory_tracker_round_stats *result, char error[CKPT_ERROR_MAX]);
/* Runs one round without a result. The next function reports a failure. */
void memory_tracker_catch_up(int until_readable);
/*
 * Runs rounds until the freeze, and then serves `worker`. With `verify`, the target compares every page in the
 * freeze.
 */
int memory_tracker_run_rounds_and_serve_dump(int worker, const char *images, bool verify,
					     char error[CKPT_ERROR_MAX]);

/* ---- in the dump worker; `tracker` may be -1 ---- */

enum tracker_news { TRACKER_FROZEN = 'F', TRACKER_DUMPED = 'D' };

struct memory_tracker_byte_totals {
	uint64_t compared; /* the bytes that the last round has read */
	uint64_t before,
		frozen; /* the bytes sent since the last memory_tracker_run_precopy_round(), before and in the freeze */
};

/* Call before CRIU starts. `flags_reader` is 0 if there is no tracker. */
void memory_tracker_pass_flags_reader_to_criu(unsigned int flags_reader);
void memory_tracker_notify_dump_phase(int tracker, enum tracker_news news);
/* Returns 0, or -errno with a message in `error`. -EAGAIN means that another attempt may succeed. */
int memory_tracker_await_reply(int tracker, struct memory_tracker_byte_totals *totals,
			       char error[CKPT_ERROR_MAX]);

#endif
