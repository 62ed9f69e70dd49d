/* SPDX-License-Identifier: GPL-2.0 */
/* Iterates over the files that processes use. See files.c. */
#ifndef SSI_CKPT_FILES_H
#define SSI_CKPT_FILES_H

#include <sys/stat.h>
#include <sys/types.h>

/* The suffix that /proc appends to the name of a file that was unlinked. */
#define DELETED " (deleted)"

struct ckpt_used_file {
	pid_t pid;
	int fd;		  /* -1 for a mapping, the working directory or the root */
	const char *name; /* path as shown in /proc */
	uid_t user;	  /* effective UID of the process */
	struct stat st;
};

/*
 * Calls fn for each file, directory and named pipe that the processes have open, have mapped, or use as
 * working or root directory. A file with several mappings may be reported more than once.
 */
void files_for_each_used_by_pids(const pid_t *pids, void (*fn)(void *arg, const struct ckpt_used_file *f),
				 void *arg);

/* Returns true for paths that the kernel or the supervisor provides on every node: /proc, /sys, /dev, a private /tmp. */
bool files_path_is_provided_on_every_node(const char *path);
/* Returns true if the path is below /var/log, even if /var/log is a symlink to another disk. */
bool files_path_is_under_var_log(const char *path);

/* If `path` is an absolute path ending in " (deleted)", strips that suffix and returns true. */
bool files_strip_deleted_suffix(char *path);
/* Returns true if `path` is one of `dirs` or is below one. */
bool files_path_is_in_data_dirs(char *const *dirs, const char *path);

/* Opens a path that /proc shows for the process. Returns a negative value on failure. */
int files_open_in_app_root(pid_t pid, const char *path, int flags);

#endif
