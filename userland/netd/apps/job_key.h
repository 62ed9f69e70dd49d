/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A job that has not started yet is the entry "job/NAME" of the replicated table `conf`.
 * Its owner is the node of its ssi-run, so it disappears when that node fails.
 * placement/jobs/queue.h describes the value.
 */
#ifndef SSI_JOB_KEY_H
#define SSI_JOB_KEY_H

#include <stdio.h>
#include <string.h>

#include "userland/netd/netd.h"

#define JOB_NAME_LEN (APP_NAME_MAX - sizeof(JOB_PREFIX)) /* the table's keys are as long as names */

struct queued_job_table_key {
	char text[sizeof(JOB_PREFIX) + APP_NAME_MAX];
	size_t len;
};

static inline struct queued_job_table_key queued_job_make_table_key(const char *name)
{
	struct queued_job_table_key key;

	key.len = (size_t)snprintf(key.text, sizeof(key.text), JOB_PREFIX "%.*s", APP_NAME_MAX, name);
	return key;
}

/* Returns NULL if there is no such entry. */
static inline const struct kddm_object *queued_job_find_table_entry(struct netd *n, const char *name)
{
	const struct queued_job_table_key key = queued_job_make_table_key(name);

	return kddm_find_object(kddm_find_set_by_id(n->kddm, OBJECT_CONF), key.text, key.len);
}

#endif
