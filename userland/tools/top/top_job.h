/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Run a netctl command in the background of `netctl top`, which displays its output. Only one runs at a
 * time.
 */
#ifndef SSI_TOP_JOB_H
#define SSI_TOP_JOB_H

/*
 * `words` is a NULL-terminated argument list without "netctl". Returns false if another job is running or
 * the start fails.
 */
bool top_job_start(const char *const *words);
/*
 * Return the job's last line of output, or "" if there is none yet. The string is valid until the next
 * call.
 */
const char *top_job_last_line(void);
/* Run a command to completion and return all its output. The caller frees it. */
char *top_job_output(const char *const *words);

#endif
