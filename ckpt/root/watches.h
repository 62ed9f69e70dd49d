/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds the files that programs watch with inotify in an image's overlay. CRIU normally gets their paths
 * from file handles, which an overlay cannot decode. It then searches a list of paths for the inode number,
 * and this module supplies that list.
 */
#ifndef SSI_CKPT_ROOT_WATCHES_H
#define SSI_CKPT_ROOT_WATCHES_H

#include <jansson.h>
#include <stdbool.h>
#include <sys/types.h>

/* Returns true if the kernel's device number `device` is that of the overlay in which `pid` runs. */
bool root_is_overlay(pid_t pid, unsigned int device);
/*
 * Returns a new array of the watched paths, or NULL if the processes watch nothing in the overlay. `pids` is
 * 0-terminated. Sets *complete to false if a file has no path or if the list is too long for CRIU.
 */
json_t *root_watched(const pid_t *pids, bool *complete);

#endif
