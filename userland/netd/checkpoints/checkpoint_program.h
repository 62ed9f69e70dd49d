/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A checkpoint contains copies of the application's executables and libraries (system/store/program_files.h),
 * because it may be restored after an upgrade or on another node. They are stored as DIR/N/program/DIGEST,
 * hard-linked to the previous version where possible. The manifest lists them under "program" as {"name"
 * (as in the CRIU images),"path","digest","size","mode","closed"}. Unlinked files are stored in the CRIU
 * images instead. Runs in worker threads.
 */
#ifndef SSI_CHECKPOINT_PROGRAM_H
#define SSI_CHECKPOINT_PROGRAM_H

#include <jansson.h>
#include <stdint.h>

#include "userland/netd/system/store/program_files.h"

#define CHECKPOINT_PROGRAM "program"

/*
 * Copy the files into the directory `images`. `before` is the path of the previous version, which need not
 * exist. Adds the bytes written to *bytes. Returns the manifest list, or NULL with errno set.
 */
json_t *checkpoint_binaries_save(const struct program_files *files, const char *images, const char *before,
				 uint64_t *bytes);
/*
 * checkpoint_binaries_list_required() converts a manifest's list for move_program_locate_files_on_target() and returns NULL if an
 * older manifest has none. checkpoint_binaries_map_changed_paths() returns {name: path} for the files that have a
 * different path on this node.
 */
json_t *checkpoint_binaries_list_required(json_t *program);
json_t *checkpoint_binaries_map_changed_paths(json_t *program, json_t *there);
/*
 * Copy files from a checkpoint version into this node's file store. `send` holds their indexes in the list
 * `program`. Returns 0, or -errno with *file set to the failing path (borrowed from the list).
 */
int checkpoint_binaries_copy_to_file_store(const char *version, json_t *program, json_t *send,
					   const char **file);

#endif
