/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The job queue (`ssi-run --job`). Commands: job-submit, jobs.
 *
 * The queue is replicated (apps/job_key.h), so it needs no leader and survives elections. Each node admits
 * the jobs that were submitted on it, by writing the chosen node to the job's entry, and then tells the job's
 * ssi-run to start the program there. The entry reserves the CPUs and memory until the `apps` table has the
 * job. Every admission also rewrites one shared entry on condition of its version, so no two admissions are
 * based on the same free capacity.
 */
#ifndef SSI_JOBS_H
#define SSI_JOBS_H

struct netd;

int jobs_start(struct netd *n);
/* Call when a supervisor has sent its hello or has exited, because a waiting job depends on both. */
void jobs_supervisor_changed(struct netd *n, const char *name);

#endif
