/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_RUN_WRITTEN_INT_H
#define SSI_RUN_WRITTEN_INT_H

#include <sys/stat.h>

#include "userland/run/app/written/written.h"

/* places.c: all paths are those of the node. */

enum place {
	PLACE_UNDECLARED,
	PLACE_TEMPORARY, /* in /tmp or /var/tmp; see ckpt/files/created.h */
	PLACE_OTHER,	 /* the file migrates in another way, or is dispensable */
};

/* Resolves the symbolic links in the known directories again. `images` is NULL to keep the previous value. */
void places_refresh(const char *images);
enum place place_of(const char *path);
enum place place_of_directory(const char *path);
bool place_has_images(const char *path);

/* watch.c */

/*
 * The delay spares the application a wakeup for each file. By then, most files have their final name or are gone. A node
 * that fails within the delay has no record of the file.
 */
constexpr int WATCH_DELAY_MS = 10;
constexpr int WATCH_BATCH_MAX = 1024; /* events before the supervisor attends to other work */

struct watch;
/* Gives `w` a fanotify group, unless it has one. */
void watch_open_group(struct watch *w);
void watch_begin(void);
/* Call when the processes have ended. */
void watch_end(void);
/* Passes all pending events to the record. */
void watch_drain(void);
/* Returns the network or FUSE mount that contains `path`, or NULL. Any access to such a path can hang. */
const char *watch_remote_mount(const char *path);
/* Returns true if the file's ctime is within this run. */
bool watch_has_changed(const struct stat *st);

/* names.c is called only by watch.c. */

struct procfs_mount;
void names_begin(void);
void names_end(void);
void names_drain(void);
void names_forget_mounts(void);
void names_add_mount(const struct procfs_mount *mount);

/* written.c */

/* `fd` is a file that the application has written, and `path` its last known name. */
void record_file(const char *path, int fd, const struct stat *st);
/* Makes every file below `path` count. */
void record_directory(const char *path);
/* Makes the directory of `path` count even while it is empty. */
void record_removal(const char *path);
/* Call after a series of the above. */
void record_changed(void);

#endif
