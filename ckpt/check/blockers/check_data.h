/* SPDX-License-Identifier: GPL-2.0 */
/* Examines the content of the data directories before a migration or a checkpoint. */
#ifndef SSI_CKPT_CHECK_DATA_H
#define SSI_CKPT_CHECK_DATA_H

#include <jansson.h>
#include <sys/types.h>

/*
 * Returns the additions to the fields of `reply`, that of a `check` request. `data` has the directories as the
 * application names them. "refusals" and "notes" receive what a copy would lose. "size" receives the work of a freeze: "data_files"
 * and "data_bytes" for archives, and "data_walked" and "data_compared" for the stream. "files" receives these
 * requirements on the target:
 *
 *   "#DIR"   {"bytes","inodes","xattrs","acls"}  the space and the file system features that DIR needs
 *            {"top_entries"}                     the entries to rename if DIR is a mount point there
 *            {"linked_with"?}                    a directory with which DIR has files in common
 *   "#@PATH" {"link","checksum"}                 the node's own files that a symlink leads to (linked_files.h)
 */
json_t *ckpt_check_data_dirs_migratable(const pid_t *pids, char *const *data, json_t *reply);

#endif
