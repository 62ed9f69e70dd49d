/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds and creates the files of named pipes. A path is resolved without symlinks in the mount namespace of the process `pid`,
 * or in the node's if that is 0. `modes` is a JSON array with [mode, user, group] for each component of the path.
 */
#ifndef SSI_STREAMS_PIPE_PATH_H
#define SSI_STREAMS_PIPE_PATH_H

#include <jansson.h>
#include <stdint.h>
#include <sys/types.h>

/* The birth time tells a file from a removed one that had its inode. */
struct pipe_file {
	uint64_t device, inode, born;
};

/* The result is zero unless fd is a pipe. */
struct pipe_file pipe_file_of(int fd);

static inline bool pipe_file_equals(struct pipe_file a, struct pipe_file b)
{
	return a.inode && a.device == b.device && a.inode == b.inode && a.born == b.born;
}

/* Return an O_PATH descriptor, or a negative number. */
int pipe_path_open(pid_t pid, const char *path);
bool pipe_path_leads_to(pid_t pid, const char *path, struct pipe_file file);
/* Return the modes of a path, or NULL. */
json_t *pipe_path_modes(pid_t pid, const char *path);

/* The directory of the last path that has been examined, which the next one probably has too. It starts as zero. */
struct pipe_dir {
	pid_t pid;
	char *path;
	int fd;
	json_t *modes;
};

void pipe_dir_close(struct pipe_dir *d);
/* Return the modes of a path if it leads to the file, and otherwise NULL. */
json_t *pipe_path_examine(struct pipe_dir *d, pid_t pid, const char *path, struct pipe_file file);

/* Do the node and the process have the same directory for this path? */
bool pipe_path_is_nodes(pid_t pid, const char *path);
/* Is the process's directory for this path one of those that stand in for the home's (ckpt/external/home_names.h)? */
bool pipe_path_is_covered(pid_t pid, const char *path);
/* May other nodes provide this path, which the application `reader` uses? */
bool pipe_path_can_be_offered(const char *path, const char *reader);
/*
 * Create the pipe, and its missing directories on behalf of `app`. An existing pipe must have the right owner. Return an O_PATH
 * descriptor, or a negative number.
 */
int pipe_path_make(pid_t pid, const char *path, json_t *modes, const char *app, bool *is_new);
void pipe_path_set_mode(int file, json_t *modes);
bool pipe_path_same_owner(json_t *modes, json_t *others);
void pipe_path_remove(pid_t pid, const char *path, struct pipe_file file);

#endif
