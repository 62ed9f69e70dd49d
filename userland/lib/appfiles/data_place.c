// SPDX-License-Identifier: GPL-2.0
/* Swaps staging copies into place, commits or reverses that, and removes the old content. */
#include "userland/lib/appfiles/place.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/appfiles/data_users.h"
#include "userland/lib/proto/formats/layer_path.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/system/remove_tree.h"

uint64_t data_place_identity(const char *dir)
{
	char path[PATH_MAX];
	const char *base = data_mount_base(dir, path);
	const mode_t stand_in = base == dir ? 0 : place_type_at(AT_FDCWD, base);

	if (base == dir)
		return place_identity_at(AT_FDCWD, dir);
	if (stand_in == S_IFLNK)
		return 0;
	return place_identity_at(AT_FDCWD, dir) ^ data_mount_copy_id(AT_FDCWD, stand_in ? base : dir);
}

/* Runs `step` for each directory that has a DIR.netssi. */
static int for_each_staged(char *const *dirs, int (*step)(const struct place *p), bool durably)
{
	int result = 0;

	for (; dirs && *dirs; dirs++) {
		_close_ int lock = place_lock(*dirs);
		_place_ p;
		int err = place_open(&p, *dirs, false);

		if (err == 0)
			result = step(&p) ?: (durably ? place_sync_parent(&p, *dirs) : 0) ?: result;
		else if (err != -ENOENT && err != -ENOTDIR && err != -ELOOP && err != -EPERM)
			result = err;
	}
	return result;
}

void data_place_forget(char *const *dirs)
{
	for_each_staged(dirs, place_drop_staging, false);
}

bool data_place_aside(const char *dir, int n, char path[PATH_MAX])
{
	char base[PATH_MAX];

	return snprintf(path, PATH_MAX, "%s" STAGING_SUFFIX "-%d", data_mount_base(dir, base), n) <
		       PATH_MAX &&
	       place_type_at(AT_FDCWD, path);
}

void data_place_tidy(const char *dir)
{
	_close_ int lock = data_mount_is(dir) ? place_lock(dir) : -1;
	_place_ p;

	place_open(&p, dir, false);
	if (p.top >= 0 && p.above >= 0)
		unlinkat(p.top, DATA_INSIDE, AT_REMOVEDIR);
}

void data_place_remove(char *const *dirs)
{
	char aside[PATH_MAX];

	for (; dirs && *dirs; dirs++) {
		for (int i = 0; i < DATA_ASIDES; i++)
			if (data_place_aside(*dirs, i, aside))
				remove_tree(aside);
		data_place_tidy(*dirs);
	}
}

int data_place_sync(const char *dir)
{
	_place_ p;

	place_open(&p, dir, false);
	if (p.above >= 0)
		return place_sync_parent(&p, dir);
	return p.top >= 0 && syncfs(p.top) < 0 ? -errno : 0;
}

static int mark_restored(const struct place *p)
{
	return mknodat(p->own, RESTORED, S_IFREG | 0600, 0) < 0 && errno != EEXIST ? -errno : 0;
}

int data_place_mark_restored(char *const *dirs)
{
	return for_each_staged(dirs, mark_restored, false);
}

/* Exchanges the staging copy with DIR. */
static int swap_one(const char *dir)
{
	_close_ int lock = place_lock(dir);
	_close_ int copy = data_copy_open(dir);
	_place_ p;
	int err = place_open(&p, dir, false);
	char mark[32];

	if (err < 0 || copy < 0)
		return err ?: copy;
	fsetxattr(copy, DATA_UNSETTLED, "", 0, 0); /* some file systems lack xattrs */
	err = p.top < 0 ? 0 : data_mount_new_copy_id(copy) ?: place_gather(&p);
	if (err < 0)
		return err;
	snprintf(mark, sizeof(mark), "%" PRIx64, place_copy_identity(&p));
	if (symlinkat(mark, p.own, EXCHANGED) < 0)
		return -errno;
	if (renameat2(p.own, COPY, p.above, p.name, RENAME_EXCHANGE) == 0 ||
	    (errno == ENOENT && renameat2(p.own, COPY, p.above, p.name, RENAME_NOREPLACE) == 0))
		return place_spread(&p);
	err = -errno;
	unlinkat(p.own, EXCHANGED, 0);
	return err;
}

/* Reverses swap_one(). The staging copy is absent if DIR did not exist before. */
static int swap_back(const struct place *p)
{
	int err;

	/* An application may have run on a directory that release 0.2 has settled. */
	if (!place_is_exchanged(p) ||
	    (place_type_at(p->own, EXCHANGED) == S_IFREG && !place_is_unsettled(p->above, p->name)))
		return place_spread(p);
	err = place_gather(p);
	if (err < 0)
		return err;
	if (renameat2(p->own, COPY, p->above, p->name, RENAME_EXCHANGE) < 0 &&
	    (errno != ENOENT || (renameat(p->above, p->name, p->own, COPY) < 0 && errno != ENOENT)))
		return -errno;
	unlinkat(p->own, EXCHANGED, 0);
	return place_spread(p);
}

/* A program may have started to use a directory during pre-copy, which follows the target's check. */
static bool is_in_use(char *const *dirs, char *error, size_t size)
{
	struct data_user user;

	for (; dirs && *dirs; dirs++) {
		if (image_is_layer(*dirs) || !data_user_find(*dirs, &user))
			continue;
		snprintf(error, size, "cannot replace %s: %s", *dirs, user.reason);
		return true;
	}
	return false;
}

int data_place_swap(char *const *dirs, char *error, size_t size)
{
	int i, err = 0;

	if (is_in_use(dirs, error, size))
		return -EBUSY;
	for (i = 0; dirs && dirs[i] && !err; i++)
		err = swap_one(dirs[i]);
	if (!err)
		return 0;
	snprintf(error, size, "cannot replace %s: %s%s", dirs[i - 1], strerror(-err), data_place_remedy(err));
	for_each_staged(dirs, swap_back, false);
	return err;
}

static int roll_back(const struct place *p)
{
	return swap_back(p) ?: place_drop_staging(p);
}

int data_place_roll_back(char *const *dirs)
{
	return for_each_staged(dirs, roll_back, true);
}

void data_place_settle(char *const *dirs)
{
	for (; dirs && *dirs; dirs++)
		lremovexattr(*dirs, DATA_UNSETTLED);
}

bool data_place_unsettled(const char *dir)
{
	char path[PATH_MAX];
	const char *base = data_mount_base(dir, path);

	return place_is_unsettled(AT_FDCWD, dir) || (base != dir && place_type_at(AT_FDCWD, base) == S_IFDIR);
}

/* Completes an interrupted return, or reverses an interrupted departure. */
static int finish_spreading(const char *dir)
{
	_close_ int lock = data_mount_is(dir) ? place_lock(dir) : -1;
	_place_ p;

	place_open(&p, dir, false);
	if (p.top < 0 || p.above < 0 || place_type_at(p.above, p.name) != S_IFDIR)
		return 0;
	return place_spread(&p) ?: place_sync_parent(&p, dir);
}

int data_place_commit(char *const *dirs)
{
	int err = 0;

	for (char *const *dir = dirs; dir && *dir; dir++)
		err = finish_spreading(*dir) ?: err;
	return err ?: for_each_staged(dirs, place_commit, true);
}
