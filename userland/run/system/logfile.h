/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Output log of a detached application: NAME.log, which is rotated to NAME.log.1 at its limit. A job's log is its result,
 * so it is on disk (lib/proto/formats/job_output.h), has a higher limit, and migrates whole.
 */
#ifndef SSI_RUN_LOGFILE_H
#define SSI_RUN_LOGFILE_H

#include <jansson.h>
#include <stddef.h>

#define LOGFILE_DIR	 "/run/netssi/log"
#define LOGFILE_JOB_LOSS "it has exceeded 32 MB, or the disk was full; make the job write to a file"

/* Call before the other functions. */
void logfile_set_job(bool is_job);
bool logfile_is_of_job(void);
const char *logfile_directory(void);
/* If `fresh` is set, discards the output of an earlier application with this name. */
int logfile_open(const char *name, int fresh);
/* Returns false if the log of a job is no longer complete. */
bool logfile_write(const char *data, size_t len);
/* Stores the exit status of a job. A negative `code` is a signal. */
void logfile_finish(int code);
const char *logfile_path(void);
size_t logfile_size(void);
/* Returns up to `max` of the last lines, oldest first, as an array of strings. */
json_t *logfile_lines(size_t max);
/* These pass the log to the target of a migration through a file. They return 0 or -errno. */
int logfile_export(int fd);
int logfile_import(int fd);

#endif
