/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Loops over the entries of a directory, without "." and "..". The directory is closed however the loop is left.
 * One that cannot be read has no entries, so use readdir() where that difference matters.
 */
#ifndef SSI_DIRS_H
#define SSI_DIRS_H

#include <fcntl.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"

struct dir_entry {
	DIR *stream;
	int dir; /* the fd of the directory */
	char *name;
	unsigned char type; /* DT_REG and so on */
	int number;	    /* the number with which the name begins, or -1 */
};

static inline bool dir_next(struct dir_entry *e, bool numbers_only)
{
	for (struct dirent *d; e->stream && (d = readdir(e->stream));) {
		e->dir = dirfd(e->stream);
		e->name = d->d_name;
		e->type = d->d_type;
		e->number = *e->name >= '0' && *e->name <= '9' ? atoi(e->name) : -1;
		if (numbers_only ? e->number >= 0 : strcmp(e->name, ".") && strcmp(e->name, ".."))
			return true;
	}
	return false;
}

static inline void dir_end(struct dir_entry *e)
{
	close_dir(&e->stream);
}

/* Does not follow a symbolic link in the last component. */
static inline DIR *dir_open_at(int at, const char *name)
{
	const int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	return fd < 0 ? nullptr : (DIR *)must(fdopendir(fd));
}

static inline DIR *dir_open_proc(pid_t pid, const char *name)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/%s", pid, name);
	return opendir(path);
}

#define dir_loop(e, opened, numbers_only) \
	for (_cleanup_(dir_end) struct dir_entry e = {opened}; dir_next(&e, numbers_only);)

/* Each loop declares the entry `e`. `opened` is a DIR * or NULL. */
#define dir_each(e, opened)	 dir_loop(e, opened, false)
#define proc_each_process(e)	 dir_loop(e, opendir("/proc"), true)
#define proc_each_thread(e, pid) dir_loop(e, dir_open_proc(pid, "task"), true)
#define proc_each_fd(e, pid)	 dir_loop(e, dir_open_proc(pid, "fd"), true)

#endif
