/* SPDX-License-Identifier: GPL-2.0 */
/*
 * An index of the job queue, so that choosing the next job does not cost more in a long queue. Only the first
 * waiting job that could use a node may start there (job_queue_next_startable_job()), so the index remembers that job's position
 * for each node. These functions do no I/O.
 */
#ifndef SSI_BACKLOG_H
#define SSI_BACKLOG_H

#include <sys/queue.h>

#include "queue.h"

TAILQ_HEAD(backlog_list, backlog_entry);

struct job_index {
	size_t size; /* the number of jobs; the other members are private */
	void *names;
	struct backlog_list waiting, admitted;
	bool unsorted;
	struct backlog_cursor *cursors;
	size_t n_cursors, cursors_size;
};

void job_index_init(struct job_index *b);
void job_index_clear(struct job_index *b);
/* Adds a copy of the job, or replaces the job of that name. */
void job_index_put(struct job_index *b, const struct queued_job *job);
void job_index_remove(struct job_index *b, const char *name);

/*
 * Returns the sorted jobs on which the result of job_queue_next_startable_job() depends, without those for which `skip` is true.
 * The caller frees the array.
 */
struct queued_job *job_index_list_start_candidates(struct job_index *b, const struct placement_snapshot *p,
						   bool (*skip)(const struct queued_job *job), size_t *n);
/* Call when `skip` may have changed its answer for a waiting job, or a node its name. */
void job_index_reset_cursors(struct job_index *b);

#endif
