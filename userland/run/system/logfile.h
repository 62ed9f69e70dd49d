/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Output log of a detached application: /run/netssi/log/NAME.log, which is rotated to NAME.log.1. Together
 * the files never exceed 2 * LOGFILE_MAX bytes.
 */
#ifndef SSI_RUN_LOGFILE_H
#define SSI_RUN_LOGFILE_H

#include <jansson.h>
#include <stddef.h>

#define LOGFILE_DIR "/run/netssi/log"
#define LOGFILE_MAX (1 << 20)

/* If `fresh` is set, discards the output of an earlier application with this name. */
int logfile_open(const char *name, int fresh);
void logfile_write(const char *data, size_t len);
const char *logfile_path(void);
/* Returns up to `max` of the last lines, oldest first, as an array of strings. */
json_t *logfile_lines(size_t max);
/*
 * Returns up to `max` of the last bytes, for migration, and their number in *len. The caller frees the
 * buffer.
 */
char *logfile_tail(size_t max, size_t *len);

#endif
