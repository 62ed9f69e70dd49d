// SPDX-License-Identifier: GPL-2.0
/*
 * Finds the files in use by following the links in /proc. The paths and inode numbers in `maps` are not
 * used because they are misleading on btrfs, on overlayfs and in mount namespaces.
 */
#include "file_users.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "userland/netd/system/loop/behind.h"
#include "userland/lib/util/cleanup.h"

struct reader {
	file_users_fn *fn;
	void *arg;
};

static DIR *open_dir(int at, const char *name)
{
	_close_ int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *d = fd < 0 ? nullptr : fdopendir(fd);

	if (d)
		take_fd(fd);
	return d;
}

/* Returns true if the process or fd disappeared during the scan, so that it uses nothing. */
static bool is_gone(int err)
{
	return err == ENOENT || err == ESRCH;
}

/*
 * Returns false if access is denied. A user's FUSE mount denies statx() even to root, but the link is
 * readable in that case.
 */
static bool read_link(const struct reader *r, int dir, const char *name)
{
	struct statx sx;
	char c;

	if (statx(dir, name, AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT, STATX_INO, &sx) == 0)
		r->fn(r->arg, makedev(sx.stx_dev_major, sx.stx_dev_minor), sx.stx_ino);
	else if (errno == EPERM || errno == ENOMEM)
		return false;
	else if (errno == EACCES)
		return readlinkat(dir, name, &c, 1) >= 0;
	return true;
}

static bool read_links(const struct reader *r, int process, const char *name)
{
	_closedir_ DIR *d = open_dir(process, name);
	struct dirent *e;
	bool known = true;

	if (!d)
		return is_gone(errno);
	while (known && (errno = 0, e = readdir(d)))
		known = *e->d_name == '.' || read_link(r, dirfd(d), e->d_name);
	return known && (!errno || is_gone(errno));
}

/*
 * Opens the /proc directory of a live thread of the process, because a leader that has exited shows no
 * files. Returns -ENOENT if all threads have exited or it is a kernel thread.
 */
static int open_process(int proc, const char *pid)
{
	char tasks[NAME_MAX + 8], c;
	_closedir_ DIR *d = nullptr;
	struct dirent *e;

	snprintf(tasks, sizeof(tasks), "%s/task", pid);
	d = open_dir(proc, tasks);
	if (!d)
		return -errno;
	while ((e = readdir(d))) {
		_close_ int fd = openat(proc, *e->d_name == '.' ? pid : e->d_name, O_PATH | O_CLOEXEC);

		if ((fd >= 0 && readlinkat(fd, "exe", &c, 1) >= 0) || !is_gone(errno))
			return fd < 0 ? -errno : take_fd(fd);
	}
	return -ENOENT;
}

static bool read_process(const struct reader *r, int proc, const char *pid)
{
	_close_ int process = open_process(proc, pid);

	if (process < 0)
		return is_gone(-process);
	return read_link(r, process, "exe") && read_links(r, process, "fd") &&
	       read_links(r, process, "map_files");
}

bool file_users_each(file_users_fn *fn, void *arg)
{
	_low_priority_ struct low_priority behind = low_priority_begin();
	const struct reader r = {.fn = fn, .arg = arg};
	_closedir_ DIR *d = open_dir(AT_FDCWD, "/proc");
	struct dirent *e;
	bool known = d;

	while (known && (e = readdir(d)))
		known = *e->d_name < '0' || *e->d_name > '9' || read_process(&r, dirfd(d), e->d_name);
	return known;
}
