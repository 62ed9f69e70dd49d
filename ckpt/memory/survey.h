/* SPDX-License-Identifier: GPL-2.0 */
/* Examines a running application before a migration: what the tracker would handle, and what the freeze would. */
#ifndef SSI_CKPT_MEMORY_SURVEY_H
#define SSI_CKPT_MEMORY_SURVEY_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* The kinds of memory that lengthen the freeze with their size. The first two are compared, and the others copied. */
enum survey_cause {
	SURVEY_DESCRIPTOR, /* segments that a descriptor can write */
	SURVEY_CROWDED,	   /* segments whose page tables would take too much memory */
	SURVEY_PROCESSES,
	SURVEY_MAPPINGS,
	SURVEY_SEGMENTS,
	SURVEY_NO_TRACKER, /* shared memory of an application that takes CRIU's own path */
	SURVEY_CAUSES
};

struct memory_freeze_bytes_estimate {
	bool pays;	 /* this node can track writes, and the application gains from it */
	uint64_t total;	 /* includes the shared memory that no process has touched */
	uint64_t frozen; /* the sum of `bytes`, with a share for compared memory */
	uint64_t bytes[SURVEY_CAUSES];
};

/*
 * Call during a snapshot of the fds of `pids`. `has_alternative` means that CRIU can pre-copy the memory instead.
 * `ipc_init` is as for shm_segment_init_dev_shm_and_device_ids(). `others` are the processes that are not workers (workers/workers.h); it is
 * `pids` itself if there are too few workers to start the tracker for.
 */
struct memory_freeze_bytes_estimate memory_freeze_bytes_estimate_compute(const pid_t *pids,
									 const pid_t *others, pid_t ipc_init,
									 bool has_alternative);
/* Adds a note for each cause that matters. `notes` may be NULL. */
void memory_freeze_bytes_estimate_add_notes(const struct memory_freeze_bytes_estimate *s, json_t *notes);

#endif
