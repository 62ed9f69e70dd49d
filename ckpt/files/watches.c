// SPDX-License-Identifier: GPL-2.0
/*
 * Finds the files and directories that programs watch with inotify or fanotify. The kernel reports a file
 * handle for each, but CRIU needs the path.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "ckpt/files/file_checks.h"
#include "ckpt/proc/files.h"
#include "userland/lib/kernel/net/unix_path.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"

struct handle {
	struct file_handle head;
	unsigned char bytes[MAX_HANDLE_SZ];
};

/* Opens a directory on the file system with this device number. Returns the fd or -1. */
static int open_mount(unsigned int device)
{
	_procfs_ struct procfs mounts = procfs_open(0, "mountinfo");
	struct procfs_mount mount;
	int fd = -1;

	while (fd < 0 && procfs_next_mount(&mounts, &mount))
		if (mount.device == device)
			fd = open(mount.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return fd;
}

static bool parse(const char *line, unsigned int *device, struct handle *h)
{
	const char *sdev = strstr(line, " sdev:"), *handle = strstr(line, " fhandle-bytes:");
	unsigned int type;
	int at = 0;

	if (!sdev || !handle || sscanf(sdev, " sdev:%x", device) != 1 ||
	    sscanf(handle, " fhandle-bytes:%x fhandle-type:%x f_handle:%n", &h->head.handle_bytes, &type,
		   &at) != 2 ||
	    !at || h->head.handle_bytes > sizeof(h->bytes))
		return false;
	h->head.handle_type = (int)type;
	for (unsigned int i = 0; i < h->head.handle_bytes; i++)
		if (sscanf(handle + at + 2 * i, "%2hhx", &h->bytes[i]) != 1)
			return false;
	return true;
}

/* Opens the file of an fdinfo line, and a directory of its file system as `mount`. Either may be -1. */
static int open_watched(const char *line, int *mount)
{
	struct handle h = {0};
	unsigned int device;

	*mount = parse(line, &device, &h) ? open_mount(device) : -1;
	return *mount < 0 ? -1 : open_by_handle_at(*mount, &h.head, O_PATH | O_CLOEXEC);
}

/* Resolves an fdinfo line to the path of a file. That of a directory gets a trailing slash. */
static bool resolve_watch(const char *line, char path[PATH_MAX])
{
	_close_ int mount = -1, file = open_watched(line, &mount);
	struct stat st;
	ssize_t n;

	n = fstat(file, &st) < 0 ? -1 : readlink(fd_path(file).text, path, PATH_MAX - 2);
	if (n <= 0 || *path != '/')
		return false;
	path[n] = '\0';
	if (files_strip_deleted_suffix(path))
		return false;
	if (S_ISDIR(st.st_mode))
		strcat(path, "/");
	return S_ISDIR(st.st_mode) || n > 1;
}

static struct procfs open_info(const struct ckpt_process_fd *f)
{
	char name[32];

	snprintf(name, sizeof(name), "fdinfo/%d", f->fd);
	return procfs_open(f->pid, name);
}

void check_for_each_watched_file(const struct ckpt_process_fd *f, void (*fn)(void *arg, const char *path),
				 void *arg)
{
	_procfs_ struct procfs info = open_info(f);
	char path[PATH_MAX];

	while (procfs_next_line(&info))
		if (resolve_watch(info.line, path))
			fn(arg, path);
}

bool check_is_watching_deleted_tmpfs_file(const struct ckpt_process_fd *f)
{
	_procfs_ struct procfs info = open_info(f);

	while (procfs_next_line(&info)) {
		_close_ int mount = -1, file = open_watched(info.line, &mount);
		struct statfs fs;
		struct stat st;

		if (fstatfs(mount, &fs) == 0 && fs.f_type == TMPFS_MAGIC &&
		    (fstat(file, &st) < 0 || !st.st_nlink))
			return true;
	}
	return false;
}

struct socket_search {
	struct stat watched;
	bool found;
};

static void match_socket(void *arg, const struct ckpt_process_fd *f)
{
	_close_ int fd =
		S_ISSOCK(f->st.st_mode) && !open_socket_is_plain(&f->socket) ? fds_dup_from_process(f) : -1;
	_close_ int file = fd < 0 ? -1 : unix_path_open(fd);
	struct socket_search *s = arg;
	struct stat st;

	s->found |= fstat(file, &st) == 0 && st.st_ino == s->watched.st_ino && st.st_dev == s->watched.st_dev;
}

bool check_is_watching_own_socket(const pid_t *pids, const struct ckpt_process_fd *f)
{
	_procfs_ struct procfs info = open_info(f);
	struct socket_search s = {0};

	while (!s.found && procfs_next_line(&info)) {
		_close_ int mount = -1, file = open_watched(info.line, &mount);

		if (fstat(file, &s.watched) == 0 && S_ISSOCK(s.watched.st_mode))
			fds_for_each(pids, match_socket, &s);
	}
	return s.found;
}
