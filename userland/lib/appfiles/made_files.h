/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Undo log for files that a restore creates or overwrites on this node. If the restore fails, the files are
 * rolled back, even if a process was killed midway. Each change is logged before it is made, in the
 * root-owned image directory.
 */
#ifndef SSI_MADE_FILES_H
#define SSI_MADE_FILES_H

#include <sys/types.h>

#define MADE_FILES	    "made"     /* one JSON object per line: "name", "inode" and undo data */
#define MADE_FILES_WAS	    "made.was" /* concatenated original contents of overwritten files */
#define MADE_FILES_KEPT_MAX (64 << 20) /* size limit of MADE_FILES_WAS; images are kept in RAM */

/* Suffix for a closed runtime file whose name is taken by another program's file. */
#define MADE_CONFLICT ".migrated"
/* Begins the name of a directory that receives large runtime files; see ckpt/files/runfiles_stream.h. */
#define MADE_STAGING ".netssi-incoming-"

/*
 * Logs that `inode` is about to be linked as `name`. If `empty` is set, the rollback removes the file only
 * while it is still empty. `images` is a directory fd. Returns 0 or -errno.
 */
int made_files_add(int images, const char *name, ino_t inode, bool empty);
/*
 * Saves the contents of `fd`, which is open for reading, before the file is overwritten. Returns 0 or
 * -errno (-EFBIG if it is too large). On error the file must not be overwritten.
 */
int made_files_keep(int images, const char *name, int fd);

/*
 * Rolls back all logged changes, skipping files whose inode has changed since. Can be repeated after an
 * interruption.
 */
void made_files_undo(const char *images);
/* Commits the changes by deleting the undo log, once the application runs on this node. */
void made_files_forget(const char *images);

/* Removes the file or empty directory `name`, but only if it still has this inode. */
void made_files_remove(const char *name, ino_t inode, bool empty);
/*
 * Redirects the removals to the application's covers in /run, which other applications keep using (ckpt/external/home_names.h).
 * Takes ownership of `root`, which is HOME_NAMES_TMPFS in the application's mount namespace, or -1 to end that.
 */
void made_files_set_covers(int root);

#endif
