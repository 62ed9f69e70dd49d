/* SPDX-License-Identifier: GPL-2.0 */
/* The entries of ckpt_list_target_requirements() for the files that the processes use. */
#ifndef SSI_CKPT_NEEDS_FILES_H
#define SSI_CKPT_NEEDS_FILES_H

#include <jansson.h>
#include <sys/types.h>

#define DIGEST_BYTES 112 /* that netd may add to the entry of a read-only file */

/* Returns a new list. `addresses` adds the addresses and remedies that only the check needs. */
json_t *target_list_used_files(const pid_t *pids, char *const *data, bool addresses);
void target_require_image(json_t *files);

#endif
