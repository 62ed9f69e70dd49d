/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Admits this node's jobs. The queue is replicated (apps/job_key.h), so it needs no leader and survives
 * elections. Each node admits the jobs that were submitted on it, by writing the chosen node to the job's
 * entry, and then tells the job's ssi-run to start the program there. The entry reserves the CPUs and memory
 * until the `apps` table has the job. Every admission also rewrites one shared entry on condition of its
 * version, so no two admissions are based on the same free capacity.
 */
#ifndef SSI_ADMISSION_H
#define SSI_ADMISSION_H

#include <stddef.h>

struct netd;

int job_admission_init(struct netd *n);
/* Checks the job's entry against its supervisor in the next pass. */
void job_admission_schedule_recheck(const char *name);
/* These return the number of entries in the queue, and of those that were submitted on this node. */
size_t job_admission_count_queued(void);
size_t job_admission_count_submitted_here(void);

#endif
