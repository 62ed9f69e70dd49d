/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Data directories (ssi-run --data), which migrate with the processes. They are passed as NULL-terminated
 * lists of absolute paths. data_place.c describes the files created next to DIR.
 *
 *   source, frozen      pack     archives everything into the image directory
 *   target              unpack   extracts into a staging copy next to DIR
 *                       swap     swaps in all copies or none, and marks them unsettled
 *                       sync     flushes them to disk before the program runs
 *     told to resume    settle   clears the mark
 *     resumed           arrived  drops the old DIR, but keeps this node's own data as DIR.before
 *     rolled back       undo     puts the old DIR back
 *     before swap       forget   drops the copy
 *   source, migrated    leave    renames DIR to DIR.moved and leaves a dangling symlink to
 *                                "NODE:DIR"; skipped if the inode of DIR has changed; then deletes
 *                                the record of lib/appfiles/data_departure.h
 *                       forget   drops the DIR.moved of an earlier migration
 *   migrated again      point    updates such symlinks to name the new node
 *   afterwards          remove   deletes what the other steps renamed to DIR.netssi-N; may be slow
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
int ckpt_data_swap(char *const *dirs, char error[CKPT_ERROR_MAX]);
int ckpt_data_sync(char *const *dirs);
void ckpt_data_settle(char *const *dirs);
void ckpt_data_arrived(char *const *dirs);
void ckpt_data_undo(char *const *dirs);
void ckpt_data_forget(char *const *dirs);
int ckpt_data_leave(char *const *dirs, const ino_t *inodes, const char *node);
void ckpt_data_point(char *const *dirs, const char *node);
void ckpt_data_remove(char *const *dirs);

/*
 * Incremental pack and unpack for pre-copy. On the source, ckpt_data_round() writes the files that changed
 * since the previous iteration to `images`, together with a full listing, and keeps its state in `base`.
 * The processes are running except in the last iteration (`frozen`). On the target, ckpt_data_apply_round()
 * applies each iteration on top of the previous ones and removes files that are no longer listed.
 */
int ckpt_data_round(const char *images, const char *base, char *const *dirs, bool first, bool frozen,
		    char error[CKPT_ERROR_MAX]);
int ckpt_data_apply_round(const char *images, char *const *dirs, bool first, bool frozen,
			  char error[CKPT_ERROR_MAX]);

/* Returns true if a migration was interrupted between swap and settle. */
bool ckpt_data_unsettled(const char *dir);
/* Returns true if DIR is a symlink made by ckpt_data_leave(), and stores the node that it names. */
bool ckpt_data_migrated_to(const char *dir, char *node, size_t size);
/*
 * Returns the directories as the processes see them, with root-owned symlinks resolved. The result is valid
 * until the next call.
 */
char *const *ckpt_data_real(char *const *dirs);
/* Writes the resolved paths to the image directory, for ckpt_names_check(). */
#define CKPT_DATA_NAMES "data.names"
int ckpt_data_name(const char *images, char *const *dirs, char error[CKPT_ERROR_MAX]);

/*
 * Archives the application's private /dev/shm during the freeze, and extracts it into a fresh one on the
 * target. CRIU treats its files as ordinary existing files.
 */
#define CKPT_SHM "/dev/shm"
int ckpt_shm_pack(const char *images, char error[CKPT_ERROR_MAX]);
int ckpt_shm_unpack(const char *images, char error[CKPT_ERROR_MAX]);

#endif
