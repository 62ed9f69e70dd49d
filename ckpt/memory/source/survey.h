/* SPDX-License-Identifier: GPL-2.0 */
/* Examines a running application before a migration: what the tracker would handle, and what the freeze would. */
#ifndef SSI_CKPT_MEMORY_SURVEY_H
#define SSI_CKPT_MEMORY_SURVEY_H

#include <jansson.h>
#include <stdint.h>
#include <sys/types.h>

#include "userland/lib/proto/messages/message.h"

/* The kinds of memory that lengthen the freeze with their size. The first three are compared, and the others copied. */
enum survey_cause {
	SURVEY_DESCRIPTOR, /* segments that a descriptor can write */
	SURVEY_WORKERS,	   /* the pages that worker processes have not inherited */
	SURVEY_CROWDED,	   /* segments whose page tables would take too much memory */
	SURVEY_PROCESSES,
	SURVEY_MAPPINGS,
	SURVEY_SEGMENTS,
	SURVEY_NO_TRACKER, /* shared memory of an application that takes CRIU's own path */
	SURVEY_DELETED,	   /* deleted files that are still open */
	SURVEY_CAUSES
};

struct memory_survey {
	bool pays;	 /* this node can track writes, and the application gains from it */
	uint64_t total;	 /* includes the shared memory that no process has touched */
	uint64_t frozen; /* the sum of `bytes` without the deleted files, with a share for compared memory */
	uint64_t bytes[SURVEY_CAUSES];
	struct footprint footprint;
	uint64_t growth; /* the part of the footprint that is shared now, but not after a restore */
};

/*
 * Call both during a snapshot of the fds of `pids`. `ipc_init` is as for shm_segment_init_dev_shm_and_device_ids().
 * `has_alternative` means that CRIU can pre-copy the memory instead. `others` are the processes that are not workers
 * (workers/workers.h), in the same order. It is `pids` itself if there are too few workers to start the tracker for.
 */
struct memory_survey memory_survey(const pid_t *pids, const pid_t *others, pid_t ipc_init,
				   bool has_alternative);
struct footprint memory_survey_footprint(const pid_t *pids, pid_t ipc_init);
/* Adds a note for each cause that matters, and for the growth. `notes` may be NULL. */
void memory_survey_add_notes(const struct memory_survey *s, json_t *notes);

#endif
