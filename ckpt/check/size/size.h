/* SPDX-License-Identifier: GPL-2.0 */
/* Counts what the freeze of a migration depends on. netd estimates the freeze from these numbers. */
#ifndef SSI_CKPT_SIZE_H
#define SSI_CKPT_SIZE_H

#include <jansson.h>
#include <sys/types.h>

/*
 * Returns {"processes", "threads", "mappings", "descriptors", "connections", "timeout_ms"}. "descriptors" excludes the
 * connections, and "timeout_ms" is the shortest of theirs, or 0. check_data.h adds the fields for data directories.
 */
json_t *ckpt_count_app_resources(const pid_t *pids);

#endif
