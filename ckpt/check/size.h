/* SPDX-License-Identifier: GPL-2.0 */
/* Counts what the downtime of a migration depends on. netd estimates the downtime from these numbers. */
#ifndef SSI_CKPT_SIZE_H
#define SSI_CKPT_SIZE_H

#include <jansson.h>
#include <sys/types.h>

/*
 * Returns {"processes", "threads", "mappings", "descriptors", "connections", "data_files", "data_bytes"}.
 * "descriptors" excludes the connections, and "data_bytes" is the size of the recently changed files in the
 * directories `data`.
 */
json_t *ckpt_size(const pid_t *pids, char *const *data);

#endif
