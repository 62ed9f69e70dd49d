/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Data directories (ssi-run --data), which migrate with the processes. Checkpoints, and migrations with a
 * supervisor of release 0.2, contain them as archives. They are passed as NULL-terminated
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

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "ckpt/error.h"

int ckpt_data_pack(const char *images, char *const *dirs, char error[CKPT_ERROR_MAX]);
int ckpt_data_unpack(const char *images, char *const *dirs, char error[CKPT_ERROR_MAX]);
int ckpt_data_sync(char *const *dirs);

/*
 * Incremental pack and unpack for pre-copy. On the source, ckpt_data_pack_round() writes the files that changed
 * since the previous iteration to `images`, together with a full listing, and keeps its state in `base`.
 * The processes are running except in the last iteration (`frozen`). On the target, ckpt_data_apply_round()
 * applies each iteration on top of the previous ones and removes files that are no longer listed.
 */
int ckpt_data_pack_round(const char *images, const char *base, char *const *dirs, bool first, bool frozen,
			 char error[CKPT_ERROR_MAX]);
int ckpt_data_apply_round(const char *images, char *const *dirs, bool first, bool frozen,
			  char error[CKPT_ERROR_MAX]);

/* A mark in the images says that the staging copies are filled by a stream (datastream/stream.h) instead. */
int ckpt_data_mark_streamed(const char *images, char error[CKPT_ERROR_MAX]);
bool ckpt_data_is_streamed(const char *images);

/*
 * Returns the directories as the processes see them, with root-owned symlinks resolved, followed by the place
 * of the application's volume, whose files migrate too. The result is valid until the next call.
 */
char *const *ckpt_data_resolve_path(char *const *dirs);
/* Writes the resolved paths to the image directory, for ckpt_names_check(). */
#define CKPT_DATA_NAMES "data.names"
int ckpt_data_save_paths(const char *images, char *const *dirs, char error[CKPT_ERROR_MAX]);

/*
 * Archives the application's private /dev/shm during the freeze, and extracts it into a fresh one on the
 * target. CRIU treats its files as ordinary existing files.
 */
#define CKPT_SHM "/dev/shm"
int ckpt_shm_pack(const char *images, char error[CKPT_ERROR_MAX]);
int ckpt_shm_unpack(const char *images, char error[CKPT_ERROR_MAX]);

#endif
