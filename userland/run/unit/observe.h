/* SPDX-License-Identifier: GPL-2.0 */
/* Finds the files that a running server uses. */
#ifndef SSI_RUN_UNIT_OBSERVE_H
#define SSI_RUN_UNIT_OBSERVE_H

#include <jansson.h>

/*
 * `cgroup` is relative to the cgroup2 mount. Returns NULL if it has no process, or else these sets of the form
 * {PATH: true}. The first two leave out temporary directories, logs and caches.
 *
 *   written  the directories of the files that are open for writing
 *   cwd      the working directories
 *   named    the paths in the command lines
 *   users    not paths, but the UIDs of the processes
 */
json_t *unit_observe_processes(const char *cgroup);
/* Adds each absolute path in the text to the set. */
void unit_collect_paths(json_t *set, const char *text);
/* Returns the first directory of the set that contains the path, or NULL. */
const char *unit_containing_dir(json_t *set, const char *path);

#endif
