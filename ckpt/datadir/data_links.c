// SPDX-License-Identifier: GPL-2.0
/*
 * The list in the images has two entries "DIR PATH\0" for each link: the first name, and the further one. DIR is
 * the number of a directory, and PATH is relative to it. See data_links.h.
 */
#include "ckpt/datadir/data_links.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <linux/openat2.h>
#include <search.h>
#include <string.h>
#include <sys/syscall.h>

#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/safe_path.h"

#define LIST  "%s/data.links"
#define DEPTH 16 /* directories that nftw() keeps open */

static int by_inode(const void *a, const void *b)
{
	const struct data_hardlink_first_path *x = a, *y = b;

	if (x->device != y->device)
		return x->device < y->device ? -1 : 1;
	return (x->inode > y->inode) - (x->inode < y->inode);
}

const struct data_hardlink_first_path *
data_hardlinks_find_or_add_inode(void **seen, int dir, const char *path, const struct stat *st)
{
	_free_ struct data_hardlink_first_path *name = nullptr;
	const struct data_hardlink_first_path *first;

	if (S_ISDIR(st->st_mode) || S_ISSOCK(st->st_mode) || st->st_nlink < 2)
		return nullptr;
	name = must(malloc(sizeof(*name) + strlen(path) + 1));
	*name = (struct data_hardlink_first_path){st->st_dev, st->st_ino, dir};
	strcpy(name->path, path);
	first = *(struct data_hardlink_first_path **)must(tsearch(name, seen, by_inode));
	if (first == name)
		name = nullptr;
	return first->dir == dir ? nullptr : first;
}

void data_hardlinks_free_seen_inodes(void **seen)
{
	tdestroy(take_ptr(*seen), free);
}

/* ---- source ---- */

static struct {
	FILE *list;
	void *seen;
	int dir, fd;
	size_t prefix;
} walk; /* static, because nftw() passes no argument */

static int list_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
	const struct data_hardlink_first_path *first;

	if (type == FTW_NS || !at->level)
		return FTW_CONTINUE;
	if (at->level == 1 && data_mount_hides(walk.fd, path + walk.prefix))
		return FTW_SKIP_SUBTREE;
	first = data_hardlinks_find_or_add_inode(&walk.seen, walk.dir, path + walk.prefix, st);
	if (first)
		fprintf(walk.list, "%d %s%c%d %s%c", first->dir, first->path, 0, walk.dir, path + walk.prefix,
			0);
	return FTW_CONTINUE;
}

static int list_directory(const char *dir)
{
	_close_ int fd = safe_path_open(dir, false);
	char top[64];

	walk.fd = fd;
	walk.prefix = (size_t)snprintf(top, sizeof(top), "/proc/self/fd/%d/.", fd) + 1;
	return fd < 0 ? fd : nftw(top, list_entry, DEPTH, FTW_PHYS | FTW_ACTIONRETVAL) < 0 ? -errno : 0;
}

int data_hardlinks_save_across_dirs(const char *images, char *const *dirs, char error[CKPT_ERROR_MAX])
{
	char path[PATH_MAX];
	int err;

	if (!dirs || !dirs[0] || !dirs[1])
		return 0;
	snprintf(path, sizeof(path), LIST, images);
	walk.list = fopen(path, "we");
	err = walk.list ? 0 : -errno;
	for (walk.dir = 0; !err && dirs[walk.dir]; walk.dir++)
		err = list_directory(dirs[walk.dir]);
	if (walk.list && ferror(walk.list) | (fclose(walk.list) != 0))
		err = -ENOSPC;
	data_hardlinks_free_seen_inodes(&walk.seen);
	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot list the hard links between the data directories: %s",
			 strerror(-err));
	return err;
}

/* ---- target ---- */

/* Opens the directory that contains an entry of the list in its staging copy, and points *name to the rest. */
static int open_parent(char *entry, char *const *dirs, const char **name)
{
	struct open_how how = {.flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC,
			       .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV};
	char *path, *slash = strrchr(entry, '/');
	_close_ int copy = -1;
	int fd;

	for (long skipped = strtol(entry, &path, 10); *dirs && skipped; skipped--)
		dirs++;
	if (!*dirs || *path++ != ' ')
		return -EBADMSG;
	copy = data_copy_open(*dirs);
	if (copy < 0)
		return copy;
	*name = slash ? slash + 1 : path;
	if (slash)
		*slash = '\0';
	fd = (int)syscall(SYS_openat2, copy, slash ? path : ".", &how, sizeof(how));
	return fd < 0 ? -errno : fd;
}

static int join_names(char *first, char *further, char *const *dirs)
{
	const char *old = nullptr, *new = nullptr;
	_close_ int from = open_parent(first, dirs, &old);
	_close_ int to = open_parent(further, dirs, &new);
	struct stat before;

	if (from < 0 || to < 0)
		return from < 0 ? from : to;
	if (fstat(to, &before) < 0 || unlinkat(to, new, 0) < 0 || linkat(from, old, to, new, 0) < 0)
		return -errno;
	return futimens(to, (struct timespec[]){{.tv_nsec = UTIME_OMIT}, before.st_mtim}) < 0 ? -errno : 0;
}

int data_hardlinks_restore_across_dirs(const char *images, char *const *dirs, char error[CKPT_ERROR_MAX])
{
	_free_ char *first = nullptr, *further = nullptr;
	size_t first_size = 0, further_size = 0;
	_fclose_ FILE *list = nullptr;
	char path[PATH_MAX];
	int err;

	snprintf(path, sizeof(path), LIST, images);
	list = fopen(path, "re");
	err = list || errno == ENOENT ? 0 : -errno;
	while (list && !err && getdelim(&first, &first_size, 0, list) > 0)
		err = getdelim(&further, &further_size, 0, list) > 0 ? join_names(first, further, dirs)
								     : -EBADMSG;
	if (err)
		snprintf(error, CKPT_ERROR_MAX,
			 "cannot restore the hard links between the data directories: %s%s", strerror(-err),
			 err == -EXDEV ? "; put the directories on one mount" : "");
	return err;
}
