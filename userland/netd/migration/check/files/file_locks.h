/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Checks that this node could acquire an incoming application's file locks while the application still
 * holds them on the source.
 */
#ifndef SSI_MIGRATION_FILE_LOCKS_H
#define SSI_MIGRATION_FILE_LOCKS_H

#include <jansson.h>

/* Mark a checkpoint's files to show that the process that held their locks has exited. */
void move_locks_mark_holder_exited(json_t *files);
/*
 * `file` is an entry of ckpt_list_target_requirements(). Returns why its locks cannot be acquired and sets *remedy, or returns
 * NULL. May block on a network file system.
 */
const char *move_locks_refusal_reason(const char *path, json_t *file, const char **remedy);
/*
 * Removes the files from a ckpt_list_target_requirements() list whose check would break another program's lease, and adds a note
 * for each.
 */
void move_locks_omit_leased_from_requirements(json_t *files, json_t *notes);

#endif
