// SPDX-License-Identifier: GPL-2.0
/* Preloaded into CRIU to correct what it concludes from two kinds of symbolic link. */
#include "ckpt/preload/files/links.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/preload/record.h"
#include "userland/lib/util/cleanup.h"

static int stat_plain(int dir, const char *path, struct stat64 *st, int flags)
{
	return (int)syscall(SYS_newfstatat, dir, path, st, flags);
}

static bool is_in_proc(int dir)
{
	struct statfs fs;

	return fstatfs(dir, &fs) == 0 && fs.f_type == PROC_SUPER_MAGIC;
}

/* The kernel has resolved the path, so it ends in a symbolic link only if the link itself is watched. */
int inotify_watched_symlink_open_flags(int dir, const char *path, int flags)
{
	struct stat64 st;

	if (flags != O_PATH || dir < 0 || *path == '/' || is_in_proc(dir))
		return flags;
	return stat_plain(dir, path, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISLNK(st.st_mode)
		       ? flags | O_NOFOLLOW
		       : flags;
}

static bool maps_sealed_memfd(int dir, const char *link)
{
	unsigned long start, end;
	_close_ int fd = -1;
	struct stat64 st;
	int seals;

	if (sscanf(link, "%lx-%lx", &start, &end) != 2 || !is_in_proc(dir) ||
	    stat_plain(dir, link, &st, 0) < 0 || !S_ISREG(st.st_mode) || st.st_nlink)
		return false;
	fd = (int)syscall(SYS_openat, dir, link, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	seals = fcntl(fd, F_GET_SEALS);
	return seals > 0 && seals & F_SEAL_WRITE;
}

/*
 * The mode of a link in map_files tells CRIU how to open the file for the restored mapping. A shared mapping
 * of a memfd that is open for writing would prevent CRIU from adding F_SEAL_WRITE again.
 */
EXPORTED int fstatat64(int dir, const char *restrict path, struct stat64 *restrict st, int flags)
{
	int result = stat_plain(dir, path, st, flags);

	if (result == 0 && S_ISLNK(st->st_mode) && st->st_mode & S_IWUSR && maps_sealed_memfd(dir, path))
		st->st_mode &= ~(mode_t)S_IWUSR;
	return result;
}
