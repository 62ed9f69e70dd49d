/* SPDX-License-Identifier: GPL-2.0 */
/* The parts of ckpt_find_blockers() that examine locks, inotify watches, mounts and links. */
#ifndef SSI_CKPT_FILE_CHECKS_H
#define SSI_CKPT_FILE_CHECKS_H

#include "ckpt/proc/refusal.h"

/*
 * locks.c. check_refuse_file_lease() refuses an fd with a lease. target_require_file_locks_acquirable() adds the fd's locks to `file`, an
 * entry of ckpt_list_target_requirements(), or NULL if the file is not listed.
 */
void check_refuse_file_lease(struct migration_check *c, const struct ckpt_process_fd *f);

void target_require_file_locks_acquirable(json_t *file, const struct ckpt_process_fd *f);

/*
 * watches.c. check_for_each_watched_file() calls fn for each file that the inotify or fanotify fd watches. The path
 * of a directory ends with a slash. check_is_watching_deleted_tmpfs_file() considers only a tmpfs, where CRIU needs a path.
 */
void check_for_each_watched_file(const struct ckpt_process_fd *f, void (*fn)(void *arg, const char *path),
				 void *arg);
bool check_is_watching_deleted_tmpfs_file(const struct ckpt_process_fd *f);
bool check_is_watching_own_socket(const pid_t *pids, const struct ckpt_process_fd *f);

/* mounts.c */
void check_app_mounts_migratable(struct migration_check *c);

/* links.c. check_deleted_file_link_remap_safe() checks a single file; `arg` is the struct migration_check. */
void check_all_deleted_files_link_remap_safe(struct migration_check *c);

void check_deleted_file_link_remap_safe(void *arg, const struct ckpt_used_file *f);

#endif
