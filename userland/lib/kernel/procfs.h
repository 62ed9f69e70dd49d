/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Parsers for the per-process files in /proc: maps, mountinfo, stat and status. PID 0 means the calling
 * process. A process can exit at any time, so a file that cannot be opened reads as empty.
 */
#ifndef SSI_PROCFS_H
#define SSI_PROCFS_H

#include <stdint.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/* An open file that is read line by line. Declare it with _procfs_ to close it at the end of the scope. */
struct procfs {
	FILE *file;
	char *line; /* the current line, without its newline */
	size_t size;
};

struct procfs procfs_open(pid_t pid, const char *name);
void procfs_close(struct procfs *p);
#define _procfs_ __attribute__((cleanup(procfs_close)))

bool procfs_next_line(struct procfs *p);

/* A line of maps, or the first line of an smaps entry. `path` points into the line. */
struct procfs_map {
	uint64_t start, end, offset;
	char perms[5];	     /* for example "rw-s" */
	unsigned int device; /* major << 20 | minor */
	ino_t inode;
	char *path; /* "" for anonymous memory */
};

bool procfs_parse_map(char *line, struct procfs_map *map);
bool procfs_next_map(struct procfs *p, struct procfs_map *map);

static inline bool procfs_map_writes_file(const struct procfs_map *map)
{
	return map->perms[1] == 'w' && map->perms[3] == 's';
}

/* A line of mountinfo. The strings point into the line, and the paths are unescaped. */
struct procfs_mount {
	int id;
	unsigned int device; /* major << 20 | minor, the encoding that fdinfo uses */
	char *root;	     /* the directory of the file system that is mounted */
	char *path;	     /* the mount point */
	char *options;	     /* the per-mount options */
	char *type;
};

bool procfs_parse_mount(char *line, struct procfs_mount *mount);
bool procfs_next_mount(struct procfs *p, struct procfs_mount *mount);
/* Returns the `device` of the mount `id`, or 0. */
unsigned int procfs_mount_device(pid_t pid, uint64_t id);

/* The fields of stat that netssi uses. Times are in clock ticks. */
struct procfs_stat {
	char comm[64];
	char state;
	pid_t parent;
	uint64_t user_ticks, system_ticks;
	uint64_t start_ticks; /* since boot */
	unsigned int threads;
	uint64_t resident_pages;
	uint64_t start_data; /* the address of the initialised data */
};

bool procfs_parse_stat(const char *text, struct procfs_stat *out);
/* For a process that does not exist, `state` is 'X' and all other fields are zero. */
struct procfs_stat procfs_stat(pid_t pid);

#define PROCFS_LAST_COLUMN (-1)
/* Returns the number in a column (0 is the first) of the status line "KEY:", or `missing`. */
int64_t procfs_status(pid_t pid, const char *key, int column, int64_t missing);

/* Reads a resource limit. Unlike prlimit(), this needs no CAP_SYS_RESOURCE for another user's process. */
bool procfs_limit(pid_t pid, int resource, struct rlimit *out);

#ifdef __cplusplus
}
#endif
#endif
