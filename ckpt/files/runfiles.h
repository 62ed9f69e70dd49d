/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Runtime files: files and named pipes that a program created and that migrate with it. See
 * runfiles.c.
 */
#ifndef SSI_CKPT_RUNFILES_H
#define SSI_CKPT_RUNFILES_H

#include <fcntl.h>
#include <jansson.h>
#include <stdint.h>
#include <sys/stat.h>

#include "ckpt/error.h"
#include "ckpt/files/created.h"
#include "ckpt/proc/files.h"
#include "ckpt/proc/refusal.h"

/* These file names are part of the released checkpoint format. */
#define RUNFILES_FILE	  "belongings"		 /* in the image directory: {PATH: attributes} */
#define RUNFILES_CONTENTS RUNFILES_FILE ".data"	 /* concatenated file contents */
#define RUNFILES_NAMES	  RUNFILES_FILE ".names" /* files renamed on the target; see paths.c */
#define RUNFILES_LOST	  RUNFILES_FILE ".lost"	 /* the first path that the target could not provide */

/* Each round of a shadow copies all runtime files in its freeze. */
#define RUNFILES_SHADOW_BYTES (16 << 20)
#define RUNFILES_SHADOW_FILES 4096

/*
 * If `path` is below a node-local temporary directory such as /run/ or /tmp/, returns the rest of the path.
 * Otherwise returns NULL.
 */
const char *runtime_file_strip_tmp_dir_prefix(const char *path);

/*
 * Returns true if the file is on a node-local file system. A file on shared storage already exists on the
 * target and must not be removed.
 */
bool runtime_file_is_on_local_fs(int fd);

/*
 * The supervisor does not see the directories that cover the node's in /run (external/home_names.h). Until it passes 0,
 * runtime_file_open_parent() finds them through the application's PID 1.
 */
void runtime_files_look_through(pid_t init);
/* Works like safe_path_above(). */
int runtime_file_open_parent(const char *path, const char **last);

/* Stats `path` and its parent directory. Rejects user-owned symlinks and a final "..". */
bool runtime_file_stat_with_parent(const char *path, struct stat *in, struct stat *st);

/*
 * Calls fn, top down, for each directory between the temporary directory and `path`. `in` is the stat of
 * its parent and `st` its own.
 */
typedef void runfiles_dir_fn(void *arg, const char *dir, const struct stat *in, const struct stat *st);
void runtime_file_for_each_parent_dir(const char *path, runfiles_dir_fn *fn, void *arg);

/* Returns true if only root can replace entries in the directory. */
static inline bool runtime_dir_is_root_only(const struct stat *in)
{
	return in->st_uid == 0 && !(in->st_mode & (S_IWGRP | S_IWOTH));
}

/* Returns true if only a privileged process can have put the file there. `in` describes its parent. */
bool runtime_file_is_placed_by_root(const char *path, const struct stat *in);
/*
 * Returns true if a copy of another user's file could reveal it. An unprivileged application can rename a private
 * directory that it may not read, and prepare a directory of its own under that name on the target.
 */
bool runtime_file_may_be_secret(const char *path, const struct stat *in);

/* An extended attribute of the directories that were created for an application on this node. It has its name. */
#define RUNFILES_MADE_DIR "trusted.netssi.directory"
/* This empty one marks the counterpart of a directory that the source of a migration has kept. */
#define RUNFILES_KEPT_DIR "trusted.netssi.kept"
/* This empty one marks a directory that stands in for one of the home (external/home_place.c). */
#define RUNFILES_COVER_DIR "trusted.netssi.cover"
/* Returns true if the directory has RUNFILES_MADE_DIR with this name. */
bool runtime_dir_is_marked_for(int dir, const char *app);
/* Creates a directory as a restore does, unless it exists. */
void runtime_files_create_dir_if_missing(const char *app, const char *path, mode_t mode, uid_t uid,
					 gid_t gid);

/* Creates a symlink as a restore does. Returns 0 or an errno. */
int runtime_files_create_symlink(int above, const char *last, const char *text, uid_t uid, gid_t gid);

/* Returns the file's birth time in ns, or -1 if the file system does not report it. */
static inline int64_t runtime_file_birth_time_ns(int fd)
{
	struct statx sx;

	return statx(fd, "", AT_EMPTY_PATH, STATX_BTIME, &sx) == 0 && sx.stx_mask & STATX_BTIME
		       ? sx.stx_btime.tv_sec * 1000000000 + sx.stx_btime.tv_nsec
		       : -1;
}

/* Returns true if a file that the application has named was also created or restored since `since_ns`. */
bool runtime_file_is_younger(int fd, int64_t since_ns);
/* Returns true if this run or an earlier one has created the file. Any other listed file is copied and not removed. */
bool runtime_file_is_own(int fd, const char *path, const struct created_tmp_file_list *c);

/*
 * Checks whether `path` is a runtime file: a file or named pipe in a temporary directory that the application has
 * created, or that `user` owns and that is listed or was created since the application arrived. `st` describes the file that the process has open, and `in`
 * receives the parent directory. Returns an O_PATH fd, or -1 if it is not a runtime file.
 */
int runtime_file_open_if_eligible(const char *path, const struct stat *st, uid_t user,
				  const struct created_tmp_file_list *created, struct stat *in);

/*
 * In a ckpt_list_target_requirements() list, removes "made" from the files that processes other than `pids` also use
 * (runfiles_in_use.c).
 */
void runtime_files_exclude_used_by_others(json_t *files, const pid_t *pids);

/*
 * Returns true if the file is named after the process's PID in its own namespace, optionally followed by
 * .1, .2, and so on.
 */
bool runtime_file_is_named_after_pid(const char *path, pid_t pid);

/*
 * State for saving the runtime files of frozen processes to the image directory. It costs nothing if there
 * are none. All pointers are borrowed except `list`, `linked` and `created`, which runtime_files_finish_saving() releases.
 * runtime_files_finish_saving() returns 0, or -errno with a message in `error`; if `error` is NULL, it only cleans up.
 */
struct runtime_files_save_state {
	char *const *data; /* data directories, which are migrated separately */
	const char *images;
	json_t *staging; /* see runfiles_stream.h; may be NULL */
	bool shadow;
	json_t *list;
	json_t *linked; /* the first saved path of each inode with several names */
	struct created_tmp_file_list created;
	int contents; /* fd of RUNFILES_CONTENTS, or -1 */
	off_t bytes;
	char wrong[256]; /* error message, or "" */
};
void runtime_files_add_open_file(struct runtime_files_save_state *b, const struct ckpt_used_file *f);
/* Call after runtime_files_add_open_file() has seen every open file. Adds notes to `c` for the files that stay behind. */
void runtime_files_add_closed_files(struct runtime_files_save_state *b, struct migration_check *c);
int runtime_files_finish_saving(struct runtime_files_save_state *b, char error[CKPT_ERROR_MAX]);

/*
 * runfiles_closed.c: calls fn for each entry of b->created that can migrate and is not in b->list yet. `fd`
 * is an O_PATH fd, `in` describes the parent directory, and f->user is 0 if the file is the application's. fn returns NULL, or the reason why the file
 * stays.
 */
typedef const char *runfiles_created_fn(struct runtime_files_save_state *b, const struct ckpt_used_file *f,
					int fd, const struct stat *in);
void runtime_files_for_each_unsaved_created_file(struct runtime_files_save_state *b,
						 struct migration_check *c, runfiles_created_fn *fn);
/*
 * Before the freeze, adds the same notes to `c`. Returns {PATH: entry} for all listed files that would
 * migrate, with the entries "+PATH" and ">PATH" of ckpt_list_target_requirements(). The caller frees it.
 */
json_t *runtime_files_list_migratable_closed_files(struct migration_check *c);

/* On the target, returns the first path that ckpt_create_target_runtime_files() could not provide, for free(), or NULL. */
char *runtime_files_read_lost_path(const char *images);

#endif
