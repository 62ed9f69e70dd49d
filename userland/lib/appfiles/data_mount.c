// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/appfiles/data_mount.h"

#include <errno.h>
#include <linux/limits.h>
#include <sys/xattr.h>

#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/cleanup.h"

#define COPY_ID	   "trusted.netssi.copy"
#define UNFINISHED "new" /* the stand-in, until it has the attributes */

static int open_dir(int at, const char *name)
{
	const int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	return fd < 0 ? -errno : fd;
}

bool data_mount_is_usable(const char *dir)
{
	return !data_mount_is(dir) || getxattr(dir, COPY_ID, nullptr, 0) >= 0 || errno != EOPNOTSUPP;
}

const char *data_mount_base(const char *dir, char out[PATH_MAX])
{
	return data_mount_is(dir) &&
			       snprintf(out, PATH_MAX, "%s/" DATA_INSIDE "/" DATA_STAND_IN, dir) < PATH_MAX
		       ? out
		       : dir;
}

int data_mount_open_inside(int top, bool make)
{
	_close_ int fd = -1;
	struct stat st;

	if (make && mkdirat(top, DATA_INSIDE, 0700) < 0 && errno != EEXIST)
		return -errno;
	fd = open_dir(top, DATA_INSIDE);
	if (fd < 0)
		return fd;
	return fstat(fd, &st) < 0 || st.st_uid != geteuid() || st.st_mode & 077 ? -EPERM : take_fd(fd);
}

bool data_mount_is_tampered(const char *dir)
{
	_close_ int top = data_mount_is(dir) ? open_dir(AT_FDCWD, dir) : -1;
	_close_ int inside = top < 0 ? -ENOENT : data_mount_open_inside(top, false);

	return inside == -EPERM || inside == -ENOTDIR;
}

/* ---- attributes ---- */

int data_mount_new_copy_id(int fd)
{
	uint64_t id;

	arc4random_buf(&id, sizeof(id));
	return fsetxattr(fd, COPY_ID, &id, sizeof(id), 0) < 0 ? -errno : 0;
}

uint64_t data_mount_copy_id(int at, const char *name)
{
	_close_ int fd = open_dir(at, name);
	uint64_t id = 0;

	return fd >= 0 && fgetxattr(fd, COPY_ID, &id, sizeof(id)) == sizeof(id) ? id : 0;
}

/* Makes each extended attribute that `listed` has the same on `to` as on `from`. Each file system has its own labels. */
static int copy_xattrs(int listed, int from, int to)
{
	_free_ char *names = must(malloc(XATTR_LIST_MAX)), *value = must(malloc(XATTR_SIZE_MAX));
	const ssize_t len = flistxattr(listed, names, XATTR_LIST_MAX);

	if (len < 0)
		return -errno;
	for (const char *name = names; name < names + len; name += strlen(name) + 1) {
		const ssize_t n = fgetxattr(from, name, value, XATTR_SIZE_MAX);

		if (strncmp(name, "security.", 9) != 0 &&
		    (n < 0 ? fremovexattr(to, name) : fsetxattr(to, name, value, (size_t)n, 0)) < 0)
			return -errno;
	}
	return 0;
}

static int copy_attributes(int from, const struct stat *st, int to)
{
	const int err = copy_xattrs(to, from, to) ?: copy_xattrs(from, from, to);

	if (err)
		return err;
	return fchown(to, st->st_uid, st->st_gid) < 0 || fchmod(to, st->st_mode & ALLPERMS) < 0 ||
			       futimens(to, (struct timespec[]){st->st_atim, st->st_mtim}) < 0
		       ? -errno
		       : 0;
}

/* ---- entries ---- */

/* Moves the entries to `to`, or only counts them if that is -1. Returns their number. */
static int move_once(int from, int to)
{
	const int fd = open_dir(from, ".");
	_cleanup_(close_dir) DIR *entries = fd < 0 ? nullptr : must(fdopendir(fd));
	const struct dirent *e;
	int n = 0;

	if (fd < 0)
		return fd;
	while ((errno = 0, e = readdir(entries))) {
		if (!strcmp(e->d_name, ".") || !strcmp(e->d_name, "..") || data_mount_hides(from, e->d_name))
			continue;
		if (to >= 0 && renameat2(from, e->d_name, to, e->d_name, RENAME_NOREPLACE) < 0)
			return -errno;
		n++;
	}
	return errno ? -errno : n;
}

/* A directory that changes while it is read may omit entries. */
static int move_entries(int from, int to)
{
	int n;

	while ((n = move_once(from, to)) > 0)
		;
	return n;
}

/* Files that someone has created in DIR since its content migrated are this node's own data. */
static int make_stand_in(int top, int inside)
{
	_close_ int fd = -1;
	struct stat st;
	int err;

	if (mkdirat(inside, UNFINISHED, 0700) < 0 && errno != EEXIST)
		return -errno;
	fd = open_dir(inside, UNFINISHED);
	err = fd < 0 ? fd : fstat(top, &st) < 0 ? -errno : copy_attributes(top, &st, fd);
	if (err)
		return err;
	unlinkat(inside, DATA_STAND_IN, 0);
	return renameat2(inside, UNFINISHED, inside, DATA_STAND_IN, RENAME_NOREPLACE) < 0 ? -errno : 0;
}

int data_mount_gather(int top, int inside)
{
	_close_ int fd = open_dir(inside, DATA_STAND_IN);
	int err;

	if (fd == -ENOTDIR && move_once(top, -1) == 0)
		return 0;
	if (fd == -ENOTDIR || fd == -ENOENT)
		fd = make_stand_in(top, inside) ?: open_dir(inside, DATA_STAND_IN);
	err = fd < 0 ? fd : move_entries(top, fd);
	if (err)
		return err;
	/* The empty DIR must not be taken for the copy that it has held. */
	fremovexattr(top, DATA_UNSETTLED);
	return data_mount_new_copy_id(top);
}

int data_mount_spread(int top, int inside)
{
	_close_ int fd = open_dir(inside, DATA_STAND_IN);
	struct stat st;

	if (fd < 0)
		return fd == -ENOTDIR || fd == -ENOENT ? 0 : fd;
	if (fstat(fd, &st) < 0)
		return -errno;
	return move_entries(fd, top) ?: copy_attributes(fd, &st, top) ?:
		unlinkat(inside, DATA_STAND_IN, AT_REMOVEDIR) < 0 ? -errno : 0;
}
