/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Data directories (ssi-run --data), which migrate with the processes. Checkpoints
 * contain them as archives. They are passed as NULL-terminated
 * lists of absolute paths. lib/appfiles/data_place.h has the steps that swap them into place.
 *
 *   source, frozen      pack     archives everything into the image directory
 *   target              unpack   extracts into a staging copy next to DIR
 *                       sync     flushes the swapped directories to disk before the switchover
 *
 * Functions that return int return 0 or -errno.
 */
#ifndef SSI_CKPT_DATA_H
#define SSI_CKPT_DATA_H

#include <stddef.h>
#include <sys/types.h>

#include "ckpt/error.h"

int data_dirs_archive_to_images(const char *images, char *const *dirs, char error[CKPT_ERROR_MAX]);
int data_dirs_extract_to_staging(const char *images, char *const *dirs, char error[CKPT_ERROR_MAX]);
int data_dirs_sync_to_disk(char *const *dirs);

/*
 * Incremental pack and unpack for pre-copy. On the source, data_dirs_archive_precopy_round() writes the files that changed
 * since the previous iteration to `images`, together with a full listing, and keeps its state in `base`.
 * The processes are running except in the last iteration (`frozen`). On the target, data_dirs_apply_precopy_round()
 * applies each iteration on top of the previous ones and removes files that are no longer listed.
 */
int data_dirs_archive_precopy_round(const char *images, const char *base, char *const *dirs, bool first,
				    bool frozen, char error[CKPT_ERROR_MAX]);
int data_dirs_apply_precopy_round(const char *images, char *const *dirs, bool first, bool frozen,
				  char error[CKPT_ERROR_MAX]);

/* A mark in the images says that the staging copies are filled by a stream (datastream/stream.h) instead. */
int data_dirs_write_stream_marker_to_images(const char *images, char error[CKPT_ERROR_MAX]);
bool data_dirs_images_have_stream_marker(const char *images);

/* Returns `dir` with root-owned symlinks resolved. The caller frees the result. */
char *data_dir_resolve_root_owned_symlinks(const char *dir);
/*
 * Returns the directories as the processes see them, with root-owned symlinks resolved, followed by the place
 * of the application's volume, whose files migrate too. The result is valid until the next call.
 */
char *const *data_dirs_resolve_symlinks(char *const *dirs);
/* Writes the resolved paths to the image directory, for ckpt_resolve_file_paths_in_images(). */
#define CKPT_DATA_NAMES "data.names"
int data_dirs_save_resolved_paths(const char *images, char *const *dirs, char error[CKPT_ERROR_MAX]);

/*
 * Archives the application's private /dev/shm during the freeze, and extracts it into a fresh one on the
 * target. CRIU treats its files as ordinary existing files.
 */
#define CKPT_SHM "/dev/shm"
int dev_shm_archive_to_images(const char *images, char error[CKPT_ERROR_MAX]);
int dev_shm_extract_from_images(const char *images, char error[CKPT_ERROR_MAX]);

#endif
