/* SPDX-License-Identifier: GPL-2.0 */
/*
 * libdrmaa runs each job as a child process, `ssi-run --job`, and asks netd about its state.
 *
 *   values.c    lists, job templates, exit statuses and constant information
 *   spawn.c     turns a template into a process
 *   session.c   the session's jobs: submission, control and waiting
 */
#ifndef SSI_DRMAA_INT_H
#define SSI_DRMAA_INT_H

#include <jansson.h>
#include <sys/types.h>

#pragma GCC visibility push(default)
#include "drmaa.h"
#pragma GCC visibility pop

#define CONTACT "netssi"
#define ABORTED 0x10000 /* the `stat` of a job that never ran; others are wait statuses */

struct drmaa_job_template_s {
	json_t *attributes; /* by name: a string, or an array of strings */
};

/* The caller's buffer for an error message. */
struct diagnosis {
	char *text;
	size_t len;
};

#define DIAGNOSIS ((struct diagnosis){error, error_len}) /* the last two parameters of most functions */

/* Writes the message and returns `code`. */
__attribute__((format(printf, 3, 4))) int fail(struct diagnosis d, int code, const char *fmt, ...);
#define fail_null(d)   fail(d, DRMAA_ERRNO_INVALID_ARGUMENT, "an argument is NULL")
#define fail_memory(d) fail(d, DRMAA_ERRNO_NO_MEMORY, "out of memory")
/* Returns a list of any of the three types, or NULL if out of memory. Steals the array `strings`. */
void *list_new(json_t *strings);

/* Submits the job `id` and returns once it is in the queue. `index` is its number in a bulk job, or 0. */
int spawn_job(json_t *attributes, const char *id, int index, pid_t *pid, struct diagnosis d);

#endif
