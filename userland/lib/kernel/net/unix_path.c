// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/kernel/net/unix_path.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/un.h>
#include <unistd.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/system/fd_path.h"

#define DELETED " (deleted)"

enum search { THIS_NAME, ANY_NAME };

/* Inside CRIU, ioctl() is a hook that calls this function. */
int unix_path_open(int sock)
{
	return (int)syscall(SYS_ioctl, sock, SIOCUNIXFILE, 0);
}

static bool path_of(int fd, char path[PATH_MAX])
{
	ssize_t n;

	n = readlink(fd_path(fd).text, path, PATH_MAX - NAME_MAX - 2);
	path[n > 0 ? n : 0] = '\0';
	return *path == '/';
}

static bool is_file(int dir, const char *name, const struct stat *file)
{
	struct stat st;

	return fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_ino == file->st_ino &&
	       st.st_dev == file->st_dev;
}

/* Opens the root of the mount namespace. Another process's chroot does not stop our "..". */
static int open_top(int root)
{
	int dir = fcntl(root, F_DUPFD_CLOEXEC, 0);
	char path[PATH_MAX];

	for (int i = 0; i < PATH_MAX / 2 && path_of(dir, path) && path[1]; i++) {
		_close_ int below = dir;

		dir = openat(below, "..", O_PATH | O_DIRECTORY | O_CLOEXEC);
	}
	return dir;
}

static bool join(int dir, const char *name, char path[PATH_MAX])
{
	size_t len = path_of(dir, path) ? strlen(path) : 0;

	return len && snprintf(path + len, PATH_MAX - len, "%s%s", len > 1 ? "/" : "", name) <= NAME_MAX + 1;
}

static bool find_link(int dir, const struct stat *file, char path[PATH_MAX])
{
	dir_each(e, dir_open_at(dir, "."))
		if ((e.type == DT_SOCK || e.type == DT_UNKNOWN) && is_file(dir, e.name, file) &&
		    join(dir, e.name, path))
			return true;
	return false;
}

/* Searches for the file in the parent directory of `name`, which is resolved within `root`. */
static bool find(int root, const char *name, enum search search, const struct stat *file, char path[PATH_MAX])
{
	const struct open_how how = {.flags = O_PATH | O_DIRECTORY | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT};
	const char *last = strrchr(name, '/');
	char above[PATH_MAX];
	_close_ int dir = -1;

	if (*name != '/')
		return false;
	snprintf(above, sizeof(above), "%.*s", (int)(++last - name), name);
	dir = (int)syscall(SYS_openat2, root, above, &how, sizeof(how));
	if (dir < 0)
		return false;
	return search == ANY_NAME ? find_link(dir, file, path)
				  : is_file(dir, last, file) && join(dir, last, path);
}

/*
 * The kernel's path follows a rename, but not link() and unlink(). It is also outdated for a socket that
 * has returned to its home node, because it refers to the mounts at the time of bind().
 */
static enum unix_path locate(int root, const char *bound, const char *kernel, const struct stat *file,
			     char path[PATH_MAX])
{
	_close_ int top = open_top(root);

	if (find(top, bound, THIS_NAME, file, path))
		return UNIX_PATH_BOUND;
	if (find(root, bound, THIS_NAME, file, path))
		return UNIX_PATH_CHROOTED;
	if (find(top, kernel, THIS_NAME, file, path))
		return *bound != '/' && strcmp(basename(bound), basename(path)) == 0 ? UNIX_PATH_BOUND
										     : UNIX_PATH_RENAMED;
	if (find(root, bound, ANY_NAME, file, path) || find(top, kernel, ANY_NAME, file, path))
		return UNIX_PATH_RENAMED;
	return UNIX_PATH_UNKNOWN;
}

/* The kernel's path begins at the root of a mount whose namespace is gone, or that another namespace has elsewhere. */
static bool find_below_mounts(pid_t pid, int root, const char *kernel, const struct stat *file,
			      char path[PATH_MAX])
{
	_procfs_ struct procfs mounts = procfs_open(pid, "mountinfo");
	struct procfs_mount mount;
	char whole[PATH_MAX];

	while (procfs_next_mount(&mounts, &mount))
		if (mount.device == (major(file->st_dev) << 20 | minor(file->st_dev)) &&
		    snprintf(whole, sizeof(whole), "%s%s", mount.path, kernel) < (int)sizeof(whole) &&
		    (find(root, whole, THIS_NAME, file, path) || find(root, whole, ANY_NAME, file, path)))
			return true;
	return false;
}

bool unix_path_hides_relative_name(int sock)
{
	_close_ int file = unix_path_open(sock);
	struct sockaddr_un bound = {};
	char kernel[PATH_MAX], *end;
	const char *name;

	if (getsockname(sock, (struct sockaddr *)&bound, &(socklen_t){sizeof(bound) - 1}) < 0 ||
	    *bound.sun_path == '/' || !path_of(file, kernel))
		return false;
	name = bound.sun_path + (strncmp(bound.sun_path, "./", 2) ? 0 : 2);
	end = strchr(kernel, '\0');
	if (end - kernel > (ptrdiff_t)strlen(DELETED) && !strcmp(end - strlen(DELETED), DELETED))
		*(end -= strlen(DELETED)) = '\0';
	return end - kernel <= (ptrdiff_t)strlen(name) || *(end - strlen(name) - 1) != '/' ||
	       strcmp(end - strlen(name), name);
}

bool unix_path_is_given_up(int sock)
{
	_close_ int file = unix_path_open(sock);
	struct sockaddr_un at = {};
	struct stat st;

	return fstat(file, &st) == 0 && !st.st_nlink &&
	       getpeername(sock, (struct sockaddr *)&at, &(socklen_t){sizeof(at)}) < 0 &&
	       getsockname(sock, (struct sockaddr *)&at, &(socklen_t){sizeof(at)}) == 0 &&
	       *at.sun_path == '/' && !at.sun_path[sizeof(at.sun_path) - 1];
}

enum unix_path unix_path_find(pid_t pid, int sock, char path[PATH_MAX])
{
	union {
		struct sockaddr_un un;
		char terminated[sizeof(struct sockaddr_un) + 1];
	} bound = {.terminated = ""};
	socklen_t len = sizeof(bound.un);
	_close_ int file = -1, root = -1;
	char kernel[PATH_MAX];
	enum unix_path is;
	struct stat st;

	if (getsockname(sock, (struct sockaddr *)&bound.un, &len) < 0 || bound.un.sun_family != AF_UNIX ||
	    !*bound.un.sun_path)
		return UNIX_PATH_NONE;
	file = unix_path_open(sock);
	if (file < 0 || fstat(file, &st) < 0 || !st.st_nlink)
		return UNIX_PATH_NONE;
	snprintf(kernel, sizeof(kernel), "/proc/%d/root", pid);
	root = open(kernel, O_PATH | O_DIRECTORY | O_CLOEXEC);
	path_of(file, kernel);
	is = root < 0 ? UNIX_PATH_NONE : locate(root, bound.un.sun_path, kernel, &st, path);
	if (is == UNIX_PATH_BOUND && unix_path_hides_relative_name(sock))
		return UNIX_PATH_RENAMED;
	return is == UNIX_PATH_UNKNOWN && find_below_mounts(pid, root, kernel, &st, path) ? UNIX_PATH_RENAMED
											  : is;
}
