/* SPDX-License-Identifier: GPL-2.0 */
/* The parts of ckpt_find_blockers() that examine locks, inotify watches, mounts and links. */
#ifndef SSI_CKPT_FILE_CHECKS_H
#define SSI_CKPT_FILE_CHECKS_H

#include "ckpt/proc/refusal.h"

/*
 * locks.c. check_lease() refuses an fd with a lease. check_add_locks() adds the fd's locks to `file`, an
 * entry of ckpt_list_needed_files(), or NULL if the file is not listed.
 */
void check_lease(struct check *c, const struct ckpt_fd *f);

void check_add_locks(json_t *file, const struct ckpt_fd *f);

/*
 * watches.c. check_for_each_watched_file() calls fn for each file that the inotify or fanotify fd watches. The path
 * of a directory ends with a slash. watches_deleted_file() considers only a tmpfs, where CRIU needs a path.
 */
void check_for_each_watched_file(const struct ckpt_fd *f, void (*fn)(void *arg, const char *path), void *arg);
bool watches_deleted_file(const struct ckpt_fd *f);

/* mounts.c */
void check_app_mounts(struct check *c);

/* links.c. check_link() checks a single file; `arg` is the struct check. */
void check_links(struct check *c);

void check_link(void *arg, const struct ckpt_file *f);

#endif
