/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Loads an image's program files into the target's page cache before the freeze. Each mount of an image
 * begins with an empty cache, so CRIU and the resumed program would otherwise wait for their decompression.
 */
#ifndef SSI_CKPT_ROOT_CACHE_H
#define SSI_CKPT_ROOT_CACHE_H

#include <jansson.h>
#include <sys/types.h>

/*
 * Returns a new object whose keys are the image's files that the processes execute, or NULL if there is no
 * image. `pids` is 0-terminated.
 */
json_t *rootfs_list_executed_files(const pid_t *pids);
/* Call this after rootfs_mount_data_independent_parts(). `files` may be NULL. Errors are ignored. */
void rootfs_load_files_into_page_cache(json_t *files);

#endif
