/* SPDX-License-Identifier: GPL-2.0 */
/*
 * An index of the job queue, so that choosing the next job does not cost more in a long queue. Only the first
 * waiting job that could use a node may start there (queue_next_job()), so the index remembers that job's position
 * for each node. These functions do no I/O.
 */
#ifndef SSI_BACKLOG_H
#define SSI_BACKLOG_H

#include <sys/queue.h>

#include "queue.h"

TAILQ_HEAD(backlog_list, backlog_entry);

struct backlog {
	size_t size; /* the number of jobs; the other members are private */
	void *names;
	struct backlog_list waiting, admitted;
	bool unsorted;
	struct backlog_cursor *cursors;
	size_t n_cursors, cursors_size;
};

void backlog_init(struct backlog *b);
void backlog_clear(struct backlog *b);
/* Adds a copy of the job, or replaces the job of that name. */
void backlog_put(struct backlog *b, const struct queued_job *job);
void backlog_remove(struct backlog *b, const char *name);

/*
 * Returns the sorted jobs on which the result of queue_next_job() depends, without those for which `skip` is true.
 * The caller frees the array.
 */
struct queued_job *backlog_front_jobs(struct backlog *b, const struct plan *p,
				      bool (*skip)(const struct queued_job *job), size_t *n);
/* Call when `skip` may have changed its answer for a waiting job, or a node its name. */
void backlog_rewind(struct backlog *b);

#endif
