/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds the files that programs watch in an image's overlay, or in a data directory on an overlay. CRIU normally gets their paths
 * from file handles, which an overlay cannot decode. It then searches a list of paths for the inode number,
 * and this module supplies that list.
 */
#ifndef SSI_CKPT_ROOT_WATCHES_H
#define SSI_CKPT_ROOT_WATCHES_H

#include <jansson.h>
#include <sys/types.h>

/* Parses a line of fdinfo. Returns false unless it describes an inotify watch or a fanotify mark on an inode. */
bool fsnotify_parse_fdinfo_watch(const char *line, unsigned long long *inode, unsigned int *device);
/* Returns true if fsnotify_list_overlay_watch_paths() searches the overlay with the kernel's device number `device`. */
bool fsnotify_watch_search_covers_overlay(pid_t pid, char *const *data, unsigned int device);
/*
 * Returns a new array of the watched paths, or NULL if the processes watch nothing in these overlays. `pids` is
 * 0-terminated. Sets *complete to false if a file has no path or if the list is too long for CRIU.
 */
json_t *fsnotify_list_overlay_watch_paths(const pid_t *pids, char *const *data, bool *complete);

#endif
