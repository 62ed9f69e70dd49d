// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/appfiles/place.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "userland/lib/appfiles/acls.h"
#include "userland/lib/appfiles/data_absent.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/proto/formats/layer_path.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/fnv.h"
#include "userland/lib/util/system/safe_path.h"

#define LOCK_DIR  "/run/netssi"
#define LOCK_FILE LOCK_DIR "/data.lock"

void place_close(struct place *p)
{
	close_fd(&p->own);
	close_fd(&p->above);
	close_fd(&p->top);
}

static int open_above(struct place *p, const char *dir, bool make)
{
	char above[PATH_MAX];
	_close_ int top = -1;

	p->name = strrchr(dir, '/') + 1;
	snprintf(above, sizeof(above), "%.*s", (int)(p->name - dir), dir);
	if (!data_mount_is(dir))
		return safe_path_open(above, make);
	p->name = DATA_STAND_IN;
	top = safe_path_open(dir, false);
	if (top < 0)
		return top;
	p->top = openat(top, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return p->top < 0 ? -errno : data_mount_open_inside(p->top, make);
}

int place_open_tagged(struct place *p, const char *dir, const char *tag, bool make)
{
	struct stat st;

	*p = (struct place){.top = -1, .own = -1, .dir = dir};
	p->above = open_above(p, dir, make);
	if (snprintf(p->holder, sizeof(p->holder), "%s" STAGING_SUFFIX "%s%s", p->name, *tag ? "-" : "",
		     tag) >= NAME_MAX - 2)
		return -ENAMETOOLONG;
	snprintf(p->moved, sizeof(p->moved), "%.*s" DATA_MOVED, NAME_MAX - 8, p->name);
	snprintf(p->before, sizeof(p->before), "%.*s" DATA_BEFORE, NAME_MAX - 8, p->name);
	snprintf(p->hidden, sizeof(p->hidden), "%.*s" DATA_HIDDEN, NAME_MAX - 20, p->name);
	if (p->above < 0)
		return p->above;
	if (make && mkdirat(p->above, p->holder, 0700) < 0)
		return -errno;
	p->own = openat(p->above, p->holder, O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (p->own < 0)
		return -errno;
	if (fstat(p->own, &st) < 0 || st.st_uid != geteuid() || (st.st_mode & 077))
		return -EPERM;
	return make ? acls_apply(p->own, nullptr)
		    : 0; /* the copy must not inherit the parent's default ACL */
}

int place_open(struct place *p, const char *dir, bool make)
{
	return place_open_tagged(p, dir, "", make);
}

int place_gather(const struct place *p)
{
	return p->top < 0 ? 0 : data_mount_gather(p->top, p->above);
}

int place_spread(const struct place *p)
{
	return p->top < 0 || p->above < 0 ? 0 : data_mount_spread(p->top, p->above);
}

static int lock_byte(const char *dir, int command)
{
	struct flock byte = {.l_type = F_WRLCK, .l_start = (off_t)(fnv1a(FNV1A_START, dir) >> 2), .l_len = 1};
	int fd = open(LOCK_FILE, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);

	if (fd >= 0 && TEMP_FAILURE_RETRY(fcntl(fd, command, &byte)) < 0)
		close_fd(&fd);
	return fd;
}

int place_lock(const char *dir)
{
	return lock_byte(dir, F_OFD_SETLKW);
}

/* At boot, the guards start before netd. */
int place_try_lock(const char *dir)
{
	mkdir(LOCK_DIR, 0755);
	return lock_byte(dir, F_OFD_SETLK);
}

int place_sync_parent(const struct place *p, const char *dir)
{
	_close_ int fd = openat(p->above, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (image_is_layer(dir)) /* a writable layer does not survive a crash in any case */
		return 0;
	return fd < 0 || (p->top < 0 ? fsync(fd) : syncfs(fd)) < 0 ? -errno : 0;
}

mode_t place_type_at(int above, const char *name)
{
	struct stat st;

	return fstatat(above, name, &st, AT_SYMLINK_NOFOLLOW) < 0 ? 0 : st.st_mode & S_IFMT;
}

bool place_has_mark(int above, const char *name, const char *mark)
{
	_close_ int fd = openat(above, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	return fd >= 0 && fgetxattr(fd, mark, nullptr, 0) >= 0;
}

bool place_is_left_behind(int above, const char *name)
{
	return place_type_at(above, name) == S_IFLNK || place_has_mark(above, name, DATA_PLACEHOLDER);
}

uint64_t place_identity_at(int above, const char *name)
{
	union {
		struct file_handle handle;
		char space[sizeof(struct file_handle) + MAX_HANDLE_SZ];
	} u = {.handle.handle_bytes = MAX_HANDLE_SZ};
	struct stat st;
	int mount;

	if (fstatat(above, name, &st, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISDIR(st.st_mode) ||
	    place_has_mark(above, name, DATA_PLACEHOLDER))
		return 0;
	/* Linux before 6.5 rejects the flag, and the identity must survive a kernel upgrade. */
	if (name_to_handle_at(above, name, &u.handle, &mount, AT_HANDLE_FID) < 0 &&
	    name_to_handle_at(above, name, &u.handle, &mount, 0) < 0)
		return st.st_ino;
	return fnv1a_bytes(FNV1A_START, u.space + sizeof(u.handle), u.handle.handle_bytes) ?: 1;
}

uint64_t place_copy_identity(const struct place *p)
{
	return p->top < 0 ? place_identity_at(p->own, COPY) : data_mount_copy_id(p->own, COPY);
}

/* ---- old content ---- */

int place_set_aside(const struct place *p, const char *name)
{
	char aside[NAME_MAX + 16];

	for (int i = 0; i < DATA_ASIDES; i++) {
		snprintf(aside, sizeof(aside), "%s-%d", p->holder, i);
		if (renameat2(p->above, name, p->above, aside, RENAME_NOREPLACE) == 0 || errno == ENOENT)
			return 0;
	}
	return -errno;
}

int place_keep(const struct place *p, int from, const char *name)
{
	_close_ int fd = openat(from, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	char kept[NAME_MAX + 16];

	fremovexattr(fd, DATA_PLACEHOLDER);
	strcpy(kept, p->before);
	for (unsigned int i = 2; renameat2(from, name, p->above, kept, RENAME_NOREPLACE) < 0; i++) {
		if (errno != EEXIST)
			return errno == ENOENT ? 0 : -errno;
		snprintf(kept, sizeof(kept), "%s-%u", p->before, i);
	}
	return 0;
}

bool place_is_unsettled(int above, const char *name)
{
	return place_has_mark(above, name, DATA_UNSETTLED);
}

int place_drop_moved(const struct place *p)
{
	return place_has_mark(p->above, p->moved, PROTECTED) ? place_keep(p, p->above, p->moved)
							     : place_set_aside(p, p->moved);
}

void place_drop_hidden_placeholder(const struct place *p)
{
	if (!place_is_left_behind(p->above, p->hidden))
		return;
	if (unlinkat(p->above, p->hidden, 0) < 0 && unlinkat(p->above, p->hidden, AT_REMOVEDIR) < 0)
		place_keep(p, p->above, p->hidden);
}

void place_drop_signs_of_absence(const struct place *p)
{
	place_drop_hidden_placeholder(p);
	data_absent_unregister(p->dir);
}

bool place_is_exchanged(const struct place *p)
{
	char mark[32] = "";

	if (readlinkat(p->own, EXCHANGED, mark, sizeof(mark) - 1) < 0)
		return errno == EINVAL;
	return strtoull(mark, nullptr, 16) != place_copy_identity(p);
}

/*
 * Disposes of the content that the swap took out of DIR. This node's own data is kept. A symlink, an empty
 * directory, a new file system or the remains of an interrupted migration are dropped.
 */
static int keep_old(const struct place *p)
{
	place_drop_signs_of_absence(p);
	if (place_type_at(p->own, COPY) == S_IFDIR)
		unlinkat(p->own, COPY "/" DATA_ABSENT_MARK, 0);
	if (p->top >= 0 && place_type_at(p->own, COPY) == S_IFDIR)
		unlinkat(p->own, COPY "/lost+found", AT_REMOVEDIR);
	if (place_type_at(p->own, COPY) != S_IFDIR || place_is_unsettled(p->own, COPY) ||
	    unlinkat(p->own, COPY, AT_REMOVEDIR) == 0)
		return 0;
	return place_keep(p, p->own, COPY);
}

/* The unused copy of a shadow may be the only one that has survived. Returns false for any other copy. */
static bool return_to_shadow(const struct place *p)
{
	char tag[NAME_MAX + 1] = "", name[2 * NAME_MAX + 2];

	if (readlinkat(p->own, TAG, tag, NAME_MAX) < 0)
		return false;
	snprintf(name, sizeof(name), "%s-%s", p->holder, tag);
	return renameat2(p->above, p->holder, p->above, name, RENAME_NOREPLACE) == 0;
}

int place_drop_staging(const struct place *p)
{
	if (place_is_exchanged(p))
		return keep_old(p) ?: place_set_aside(p, p->holder);
	return return_to_shadow(p) ? 0 : place_set_aside(p, p->holder);
}

int place_commit(const struct place *p)
{
	int err = 0;

	if (place_is_exchanged(p) && place_type_at(p->own, RESTORED))
		err = place_keep(p, p->above, p->moved);
	else if (place_is_exchanged(p) &&
		 (place_is_left_behind(p->own, COPY) || place_is_unsettled(p->own, COPY)))
		place_drop_moved(p);
	return err ?: place_drop_staging(p);
}
