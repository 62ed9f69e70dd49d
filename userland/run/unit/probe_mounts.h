/* SPDX-License-Identifier: GPL-2.0 */
/* Derives the rules of lib/kernel/sandbox.h from the differences between the mounts of the probe and of the node. */
#ifndef SSI_RUN_UNIT_PROBE_MOUNTS_H
#define SSI_RUN_UNIT_PROBE_MOUNTS_H

#include <jansson.h>
#include <sys/types.h>

#define PROBE_CREDENTIALS "/run/credentials"

/*
 * `settings` has the probe's properties, and `writable` is an array of paths, or NULL. Sets *text, to NULL if there is no
 * difference. Returns 0, -EXDEV if the sandbox covers a writable path, or -errno.
 */
int probe_read_mounts(pid_t probe, json_t *settings, json_t *writable, bool has_credentials, char **text);

#endif
