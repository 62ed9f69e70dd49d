// SPDX-License-Identifier: GPL-2.0
#include "ckpt/root/volume.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/system/safe_path.h"

#define DEPTH_MAX    128
#define DEFAULT_MODE 0755
#define DIRECTORY    (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

struct copy {
	int to;
	int depth;
};

/* Calls `fn` for each entry of the directory `name` in `at`, until it returns a value other than 0. */
static int each_entry(int at, const char *name, int (*fn)(int dir, const char *name, void *arg), void *arg)
{
	DIR *d = dir_open_at(at, name);
	int result = d ? 0 : -errno;

	dir_each(e, d)
		if ((result = fn(e.dir, e.name, arg)))
			break;
	return result;
}

static int is_entry(int dir, const char *name, void *arg)
{
	return 1;
}

bool is_empty_directory_at(int at, const char *name)
{
	return each_entry(at, name, is_entry, nullptr) == 0;
}

static int remove_entry(int dir, const char *name, void *arg)
{
	if (unlinkat(dir, name, 0) < 0 && each_entry(dir, name, remove_entry, arg) == 0)
		unlinkat(dir, name, AT_REMOVEDIR);
	return 0;
}

/* Setuid and setgid files would work on the node, so those bits are dropped. */
static int set_attributes(int fd, const struct stat *st)
{
	const mode_t mode = st->st_mode & (S_ISDIR(st->st_mode) ? 07777 : 0777);

	if (fchown(fd, st->st_uid, st->st_gid) < 0 || fchmod(fd, mode) < 0)
		return -errno;
	return futimens(fd, (struct timespec[]){st->st_atim, st->st_mtim}) < 0 ? -errno : 0;
}

static int copy_file(int dir, const char *name, int to, const struct stat *st)
{
	_close_ int in = openat(dir, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	_close_ int out = in < 0 ? -1 : openat(to, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	ssize_t n = -1;

	while (out >= 0 && (n = sendfile(out, in, nullptr, 1 << 30)) > 0)
		;
	return n < 0 ? -errno : set_attributes(out, st);
}

static int copy_symlink(int dir, const char *name, int to, const struct stat *st)
{
	char target[PATH_MAX] = "";

	if (readlinkat(dir, name, target, sizeof(target) - 1) < 0 || symlinkat(target, to, name) < 0)
		return -errno;
	return fchownat(to, name, st->st_uid, st->st_gid, AT_SYMLINK_NOFOLLOW) < 0 ? -errno : 0;
}

/* Device files are skipped, because they too would work on the node. */
static int copy_entry(int dir, const char *name, void *arg)
{
	const struct copy *c = arg;
	_close_ int made = -1;
	struct stat st;

	if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return -errno;
	if (S_ISREG(st.st_mode))
		return copy_file(dir, name, c->to, &st);
	if (S_ISLNK(st.st_mode))
		return copy_symlink(dir, name, c->to, &st);
	if (!S_ISDIR(st.st_mode))
		return 0;
	if (c->depth == DEPTH_MAX)
		return -ENAMETOOLONG;
	if (mkdirat(c->to, name, 0700) < 0 || (made = openat(c->to, name, DIRECTORY)) < 0)
		return -errno;
	return each_entry(dir, name, copy_entry, &(struct copy){made, c->depth + 1})
		       ?: set_attributes(made, &st);
}

/* An owner or a mode that the administrator has chosen is kept. */
static int adopt(int to, const struct stat *wanted)
{
	struct stat st;

	if (fstat(to, &st) < 0)
		return -errno;
	if (st.st_uid || st.st_gid)
		return 0;
	/* Shared storage may refuse this; the supervisor warns if the program then cannot write. */
	if (fchown(to, wanted->st_uid, wanted->st_gid) == 0 && (st.st_mode & 07777) == DEFAULT_MODE)
		fchmod(to, wanted->st_mode & 07777);
	return 0;
}

int rootfs_populate_empty_data_dir_from_image(int root, const struct image_mount *volume)
{
	struct stat st = {.st_uid = image_root.uid, .st_gid = image_root.gid, .st_mode = DEFAULT_MODE};
	_close_ int source = safe_path_open(volume->source, false), to = openat(source, ".", DIRECTORY);
	_close_ int from = image_open_direct(root, volume->place, O_PATH | O_DIRECTORY);
	int err = 0;

	if (!is_empty_directory_at(to, ".")) /* the mount reports a missing directory */
		return 0;
	if (from >= 0)
		err = fstat(from, &st) < 0 ? -errno
					   : each_entry(from, ".", copy_entry, &(struct copy){to, 0});
	if (err)
		each_entry(to, ".", remove_entry, nullptr);
	return err ?: adopt(to, &st);
}
