// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/util/system/safe_path.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"

#define LINKS_MAX 40 /* same limit as the kernel */

struct way {
	char here[PATH_MAX]; /* resolved prefix, without symlinks; "" means / */
	char rest[PATH_MAX];
	int links;
};

/* Removes the next component from w->rest and stores it in `name`. Returns false if there is none. */
static bool next_name(struct way *w, char name[NAME_MAX + 1])
{
	const char *at = w->rest + strspn(w->rest, "/");
	size_t len = strcspn(at, "/");

	snprintf(name, NAME_MAX + 1, "%.*s", (int)len, at);
	memmove(w->rest, at + len, strlen(at + len) + 1);
	return len > 0;
}

/* Prepends the symlink's target to the unresolved rest of the path. */
static int follow(struct way *w, const char *link)
{
	char to[PATH_MAX], rest[PATH_MAX];
	ssize_t n = readlink(link, to, sizeof(to) - 1);

	if (n < 0)
		return -errno;
	to[n] = '\0';
	if (++w->links > LINKS_MAX)
		return -ELOOP;
	if (snprintf(rest, sizeof(rest), "%s%s", to, w->rest) >= (int)sizeof(rest))
		return -ENAMETOOLONG;
	strcpy(w->rest, rest);
	if (*to == '/')
		w->here[0] = '\0';
	return 0;
}

static int step(struct way *w, const char *name, char at[PATH_MAX])
{
	struct stat st;
	char *up;

	if (strcmp(name, ".") == 0)
		return 0;
	if (strcmp(name, "..") == 0) {
		up = strrchr(w->here, '/');
		if (up)
			*up = '\0';
		return 0;
	}
	if (snprintf(at, PATH_MAX, "%s/%s", w->here, name) >= PATH_MAX)
		return -ENAMETOOLONG;
	if (lstat(at, &st) < 0)
		return -errno;
	if (st.st_uid != 0)
		return -EPERM;
	if (S_ISLNK(st.st_mode))
		return follow(w, at);
	strcpy(w->here, at);
	return st.st_mode & 022 && !(st.st_mode & S_ISVTX) ? -EPERM : 0;
}

int safe_path(const char *path, char at[PATH_MAX])
{
	struct way w = {.here = ""};
	char name[NAME_MAX + 1];
	int err = 0;

	snprintf(at, PATH_MAX, "%s", path);
	if (*path != '/' || strlen(path) >= sizeof(w.rest))
		return -EINVAL;
	strcpy(w.rest, path);
	while (!err && next_name(&w, name))
		err = step(&w, name, at);
	return err;
}

/* ---- Resolution through directory fds ---- */

static int walk_open(int from, const char *path, bool make, uid_t user, int links);

/* Opens one component, which must be a directory or a symlink owned by root or `user`. */
static int step_open(int at, const char *name, bool make, uid_t user, int links)
{
	/* O_DIRECTORY triggers automounts. */
	_close_ int fd = openat(at, name, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	char to[PATH_MAX];
	struct stat st;
	ssize_t n;

	if (fd < 0 && (errno == ENOTDIR || errno == ELOOP ||
		       (errno == ENOENT && make && (mkdirat(at, name, 0755) == 0 || errno == EEXIST))))
		fd = openat(at, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0 || fstat(fd, &st) < 0)
		return -errno;
	if (!S_ISLNK(st.st_mode))
		return S_ISDIR(st.st_mode) ? fcntl(fd, F_DUPFD_CLOEXEC, 0) : -ENOTDIR;
	n = readlinkat(fd, "", to, sizeof(to) - 1);
	if (n <= 0 || !links || (st.st_uid != geteuid() && st.st_uid != user))
		return -ELOOP;
	to[n] = '\0';
	return walk_open(at, to, make, user, links - 1);
}

static int walk_open(int from, const char *path, bool make, uid_t user, int links)
{
	int at = openat(from, *path == '/' ? "/" : ".", O_PATH | O_DIRECTORY | O_CLOEXEC);
	char name[NAME_MAX + 1];

	while (at >= 0 && *(path += strspn(path, "/"))) {
		size_t n = strcspn(path, "/");
		int next;

		snprintf(name, sizeof(name), "%.*s", (int)n, path);
		next = n < sizeof(name) ? step_open(at, name, make, user, links) : -ENAMETOOLONG;
		close(at);
		at = next;
		path += n;
	}
	return at;
}

int safe_path_open(const char *dir, bool make)
{
	int fd = walk_open(AT_FDCWD, dir, make, geteuid(), LINKS_MAX);

	return fd == -1 ? -errno : fd;
}

/* Splits `path` into its parent directory and its final component. */
static int split_path(const char *path, const char **last, char above[PATH_MAX])
{
	const char *slash = strrchr(path, '/');

	*last = slash ? slash + 1 : path;
	if (snprintf(above, PATH_MAX, "%.*s", (int)(*last - path), path) >= PATH_MAX)
		return -ENAMETOOLONG;
	if (!*above)
		strcpy(above, ".");
	return 0;
}

int safe_path_above(const char *path, const char **last, bool make)
{
	char above[PATH_MAX];

	return split_path(path, last, above) ?: safe_path_open(above, make);
}

int safe_path_above_of(const char *path, const char **last, uid_t user)
{
	char above[PATH_MAX];
	int fd = split_path(path, last, above) ?: walk_open(AT_FDCWD, above, false, user, LINKS_MAX);
	struct stat st;

	if (fd == -1)
		return -errno;
	if (fd < 0 || (fstat(fd, &st) == 0 && st.st_uid == user))
		return fd;
	close(fd);
	return -ELOOP;
}

int safe_path_make_owned(const char *path, mode_t mode, uid_t uid, gid_t gid)
{
	const char *name;
	_close_ int above = safe_path_above(path, &name, true), dir = -1;

	if (above < 0)
		return above;
	if (mkdirat(above, name, 0700) < 0)
		return errno == EEXIST ? 0 : -errno;
	dir = openat(above, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	return dir < 0 || fchown(dir, uid, gid) < 0 || fchmod(dir, mode) < 0 ? -errno : 0;
}
