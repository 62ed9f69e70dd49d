/* SPDX-License-Identifier: GPL-2.0 */
/* Safe path resolution for root, for paths that unprivileged users can influence. */
#ifndef SSI_SAFE_PATH_H
#define SSI_SAFE_PATH_H

#include <limits.h>
#include <sys/types.h>

/*
 * Checks that only root controls how this absolute path resolves. Every component, including the last one
 * and all symlink targets, must be owned by root. No directory may be writable by others unless it is
 * sticky (like /tmp), where users cannot replace root's entries. A path that passes can safely be reopened
 * by name.
 *
 * Returns 0, -EPERM if the path is unsafe, or another -errno such as -ENOENT. `at` receives the offending
 * component's path.
 */
int safe_path(const char *path, char at[PATH_MAX]);

/*
 * Open a directory below user-writable locations, following only symlinks owned by root. The fd stays valid
 * even if a user replaces the path later. Return an O_PATH fd or -errno (-ELOOP if a user's symlink is in
 * the path). `make` creates missing directories. safe_path_above() opens the parent directory of `path` and
 * points *last to the final component.
 */
int safe_path_open(const char *dir, bool make);
int safe_path_above(const char *path, const char **last, bool make);
/*
 * Like safe_path_above(), but also follows symlinks owned by `user`. The directory must be owned by `user`,
 * so root does nothing there that the user could not do.
 */
int safe_path_above_of(const char *path, const char **last, uid_t user);
/* Creates a directory and its parents. An existing one keeps its owner and mode. Returns 0 or -errno. */
int safe_path_make_owned(const char *path, mode_t mode, uid_t uid, gid_t gid);

#endif
