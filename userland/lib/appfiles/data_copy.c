// SPDX-License-Identifier: GPL-2.0
/* Creates the staging copies of data_place.h, into which the incoming content is written. */
#include "userland/lib/appfiles/place.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/proto/formats/layer_path.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/system/remove_tree.h"

int data_copy_open(const char *dir)
{
	_place_ p;
	int err = place_open(&p, dir, false), fd;

	if (err < 0)
		return err;
	fd = openat(p.own, COPY, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	return fd < 0 ? -errno : fd;
}

/* Opens the place, and makes the name DIR.netssi available. */
static void place_vacate(struct place *p, const char *dir)
{
	if (place_open(p, dir, false) == 0)
		place_drop_staging(p);
	else if (p->above >= 0) /* someone else's entry may have the name */
		place_set_aside(p, p->holder);
}

static int make_staging(const char *dir)
{
	_close_ int lock = place_lock(dir);
	_place_ p;

	place_vacate(&p, dir);
	place_close(&p);
	return place_open(&p, dir, true) ?: mkdirat(p.own, COPY, 0700) < 0 ? -errno : 0;
}

int data_copy_make(const char *dir)
{
	int err = make_staging(dir);

	data_place_remove((char *const[]){(char *)dir, nullptr}); /* free disk space for the new copy */
	return err ?: data_copy_open(dir);
}

int data_copy_make_spare(const char *dir)
{
	_place_ p;
	int err = place_open(&p, dir, false), fd;

	if (err < 0)
		return err;
	fd = mkdirat(p.own, SPARE, 0700) ?: openat(p.own, SPARE, O_PATH | O_DIRECTORY | O_CLOEXEC);
	return fd < 0 ? -errno : fd;
}

int data_copy_open_old(const char *dir)
{
	_place_ p;
	int fd;

	place_open(&p, dir, false);
	if (p.above < 0)
		return p.above;
	fd = openat(p.above, p.moved, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	return fd < 0 ? -errno : fd;
}

/*
 * Returns the error with which a swap would fail. No directory can replace one that has an entry, but the kernel
 * reports the other obstacles first.
 */
static int probe_swap(const struct place *p)
{
	int err;

	if (renameat2(p->own, COPY, p->own, SPARE, RENAME_EXCHANGE) < 0 ||
	    mkdirat(p->own, SPARE "/" COPY, 0700) < 0)
		return -errno;
	if (renameat(p->above, p->name, p->own, SPARE) == 0) /* root has just removed the entry */
		return renameat(p->own, SPARE, p->above, p->name) < 0 ? -errno : -EAGAIN;
	err = -errno;
	unlinkat(p->own, SPARE "/" COPY, AT_REMOVEDIR);
	return err == -ENOTEMPTY || err == -EEXIST || err == -EISDIR || err == -ENOENT ? 0 : err;
}

const char *data_place_remedy(int err)
{
	switch (err) {
	case -EXDEV:
		return "; it is in the lower layer of an overlay: replace it with a copy of itself";
	case -EPERM:
		return "; check the owner, mode and `lsattr -d` of it and its parent";
	case -EINVAL:
		return "; its file system cannot exchange directories: use a local one";
	default:
		return "";
	}
}

int data_copy_make_tagged(const char *dir, const char *tag, int *copy, int *spare)
{
	_close_ int lock = place_lock(dir);
	_place_ p;
	int err = place_open_tagged(&p, dir, tag, true);

	if (err < 0 || mkdirat(p.own, COPY, 0700) < 0 || mkdirat(p.own, SPARE, 0700) < 0)
		return err ?: -errno;
	err = probe_swap(&p);
	if (err < 0)
		return err;
	*copy = openat(p.own, COPY, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	*spare = openat(p.own, SPARE, O_PATH | O_DIRECTORY | O_CLOEXEC);
	return *copy < 0 || *spare < 0 ? -errno : 0;
}

int data_copy_untag(const char *dir, const char *tag)
{
	_close_ int lock = place_lock(dir);
	_place_ from;
	_place_ to;
	const int err = place_open_tagged(&from, dir, tag, false);

	place_vacate(&to, dir);
	if (!err && !image_is_layer(dir) && symlinkat(tag, from.own, TAG) < 0 && errno != EEXIST &&
	    errno != ENOSPC) /* a full disk must not prevent the takeover */
		return -errno;
	return err
		       ?: renameat2(from.above, from.holder, to.above, to.holder, RENAME_NOREPLACE) < 0
			  ? -errno
			  : 0;
}

bool data_copy_has_tagged(const char *dir, const char *tag)
{
	_place_ p;

	return place_open_tagged(&p, dir, tag, false) == 0 && place_type_at(p.own, COPY) == S_IFDIR;
}

int data_copy_keep_tagged(const char *dir, const char *tag)
{
	_close_ int lock = place_lock(dir);
	_close_ int copy = -1;
	_place_ from;
	_place_ to;
	int err = place_open_tagged(&from, dir, tag, false);

	if (err < 0)
		return err;
	copy = openat(from.own, COPY, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (copy < 0)
		return -errno;
	fremovexattr(copy, DATA_UNSETTLED);
	place_open(&to, dir, false);
	err = (from.top < 0 ? 0 : data_mount_new_copy_id(copy))
		      ?: syncfs(copy) < 0 ? -errno
					  : place_drop_moved(&to);
	if (err < 0)
		return err;
	return renameat2(from.own, COPY, to.above, to.moved, RENAME_NOREPLACE) < 0
		       ? -errno
		       : place_sync_parent(&to, dir);
}

int data_copy_remove_tagged(const char *dir, const char *tag)
{
	char base[PATH_MAX], path[PATH_MAX];

	if (snprintf(path, PATH_MAX, "%s" STAGING_SUFFIX "-%s", data_mount_base(dir, base), tag) >=
		    PATH_MAX ||
	    !place_type_at(AT_FDCWD, path))
		return -ENOENT;
	remove_tree(path);
	data_place_tidy(dir);
	return place_type_at(AT_FDCWD, path) ? -ENOTEMPTY : 0;
}
