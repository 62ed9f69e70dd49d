/* SPDX-License-Identifier: GPL-2.0 */
/* The entries of the job queue and the order in which they start. These functions do no I/O. */
#ifndef SSI_QUEUE_H
#define SSI_QUEUE_H

#include "userland/netd/placement/planner/plan.h"

#define QUEUE_TEXT_SIZE 256

struct queued_job {
	/* These are stored as one line of text. Later releases may only change the text of `cmd`. */
	uint64_t order; /* log index of the submission; 0 while that is the entry's version */
	uint32_t node;	/* the node that has been reserved for it; 0 while it waits */
	uint32_t pin;	/* --node, or 0 */
	uint32_t uid;
	uint64_t since_ms;
	struct app_rules rules; /* cpus, memory, and nodes unless the list is very long */
	char cmd[QUEUE_TEXT_SIZE];

	char name[64];
	uint32_t owner;	  /* the node of its ssi-run */
	uint64_t version; /* of the entry */
};

/* Truncates the command as needed, and returns the length. */
size_t job_queue_serialize_job(const struct queued_job *job, char text[QUEUE_TEXT_SIZE]);
/* Fills in the stored fields. Returns false if `text` is malformed. */
bool job_queue_parse_job(const char *text, struct queued_job *job);
/* Compares two jobs by their place in the queue, as for qsort(). */
int job_queue_compare_order(const void *a, const void *b);
void job_queue_sort(struct queued_job *jobs, size_t n);
/* Returns true if the job could start on the node once other jobs have exited. */
bool job_queue_job_could_ever_fit_node(const struct queued_job *job, const struct placement_node *node);

/*
 * Returns the first of the sorted jobs that `owner` may start now, or NULL. No job overtakes an earlier one
 * on a node that the earlier one could use, so small jobs cannot starve a large one. Afterwards `p` includes
 * the jobs' reservations, and only the nodes on which the result may start are open.
 */
const struct queued_job *job_queue_next_startable_job(struct placement_snapshot *p,
						      const struct queued_job *jobs, size_t n,
						      uint32_t owner);

#endif
