/* SPDX-License-Identifier: GPL-2.0 */
/* Reads and writes the job queue's entries in the replicated table; see apps/job_key.h. */
#ifndef SSI_JOB_ENTRY_H
#define SSI_JOB_ENTRY_H

#include "queue.h"
#include "userland/netd/apps/job_key.h"

struct kddm_set *job_entry_get_table(struct netd *n);
/* Returns false if `obj` is NULL or is not a job. */
bool job_entry_parse(const struct kddm_object *obj, struct queued_job *job);
/* Adds a write that requires the entry to have the job's version. */
int job_entry_add_write_to_batch(struct netd *n, struct kddm_batch *b, const struct queued_job *job);
/* Returns true if the entry is obsolete, because the `apps` table has the job. */
bool job_entry_has_started(struct netd *n, const struct queued_job *job);

#endif
