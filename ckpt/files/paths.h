/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Path handling for open files, which CRIU reopens by name as root on the target. `images` is the image
 * directory, `data` lists the data directories, and PID lists are 0-terminated. Functions that return int
 * return 0, or -errno with a message in `error` if they have that parameter.
 */
#ifndef SSI_CKPT_NAMES_H
#define SSI_CKPT_NAMES_H

#include <jansson.h>
#include <sys/types.h>

#include "ckpt/error.h"

/* ---- source ------------------------------------------------------------------------------------------ */

/*
 * Before the freeze, writes the list of logs, PID files, lock files and their directories to the image
 * directory.
 */
#define CKPT_LOGS_FILE "logs"
int ckpt_save_log_pid_and_lock_file_list(const pid_t *pids, char *const *data, const char *images);
/*
 * Called during the freeze, before CRIU dumps. Saves the owners of the open files, and the runtime files
 * (see below), to the image directory. Returns -EPERM if CRIU, as root, would create a link in a directory
 * that a user can tamper with. `staging` is as in struct ckpt_job.
 */
int ckpt_save_file_owners_and_runtime_files(const pid_t *pids, char *const *data, const char *images,
					    json_t *staging, bool shadow, char error[CKPT_ERROR_MAX]);
/*
 * Removes link_remap.N files below `data`. CRIU creates these temporary hard links for open files that were
 * unlinked but have other links. If CRIU is killed they remain and make the next dump fail.
 */
void ckpt_remove_criu_link_remap_files(const pid_t *pids, char *const *data);

/* ---- target ------------------------------------------------------------------------------------------ */

/*
 * Protection against symlink attacks: a user with write access to a directory can plant a symlink to any
 * file on the node at any time.
 *
 * ckpt_resolve_file_paths_in_images() runs before the restore. It replaces the paths in the images with symlink-free ones,
 * and translates paths that differ on this node because of `data` or `program` (job.h). ckpt_set_mounts_nosymfollow()
 * disables symlink resolution in the application's mount namespace until the processes resume.
 * ckpt_verify_restored_open_files() checks that the restored, still stopped processes have the expected files with the
 * expected owners.
 */
int ckpt_resolve_file_paths_in_images(const char *images, char *const *data, json_t *program,
				      char error[CKPT_ERROR_MAX]);
/* Replaces each allocated path of a NULL-terminated list in the same way. */
int ckpt_translate_path_list_for_target(const char *images, char *const *data, json_t *program, char **paths,
					char error[CKPT_ERROR_MAX]);
int ckpt_set_mounts_nosymfollow(bool on);
int ckpt_verify_restored_open_files(const pid_t *pids, const char *images, char error[CKPT_ERROR_MAX]);
/* Checks that every file lock in the images can be acquired here, or returns -ENOLCK. CRIU would block. */
int ckpt_check_file_locks_available(const char *images, char error[CKPT_ERROR_MAX]);

/*
 * Runtime files are files and named pipes that the program created in /run, /tmp and similar
 * directories (runfiles.c). ckpt_save_file_owners_and_runtime_files() saves them with the images.
 *
 * ckpt_create_target_runtime_files() creates the missing ones on the target, and made_files_undo() in
 * lib/appfiles/made_files.h reverts that. It returns -EEXIST if another program uses a path or, before
 * creating anything, -EFBIG if the files to overwrite are too large to back up. ckpt_remove_source_runtime_files() removes the
 * migrated files from the source after the processes have exited.
 */
int ckpt_create_target_runtime_files(const char *images, bool is_takeover, char error[CKPT_ERROR_MAX]);
void ckpt_remove_source_runtime_files(const char *images, const char *app, const char *home);
/*
 * CRIU unlinks whatever is at a UNIX socket's path before binding it (unix_paths.c).
 * ckpt_reserve_unix_socket_paths() checks that the paths are unused and reserves them. ckpt_remove_leftover_unix_socket_files()
 * removes the leftover socket files.
 */
int ckpt_reserve_unix_socket_paths(const char *images, char error[CKPT_ERROR_MAX]);
void ckpt_remove_leftover_unix_socket_files(const char *images);

#endif
