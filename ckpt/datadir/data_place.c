// SPDX-License-Identifier: GPL-2.0
/*
 * Stages data directories and swaps them into place. These files may exist next to DIR:
 *
 *   DIR.netssi            staging directory, accessible only to root
 *   DIR.netssi/copy       incoming content; after the swap, the old content of DIR
 *   DIR.netssi/exchanged  marks that the swap has happened
 *   DIR.netssi-N          content that is being removed
 *   DIR.moved             content of DIR when the application left, or when it arrived and
 *                         DIR.before already existed
 *   DIR.before            this node's own earlier content; only its owner removes it
 *
 * From the swap until it is decided which node runs the application, the new content has the xattr
 * DATA_UNSETTLED.
 *
 * The parent directory may belong to a user, who can change it at any time. Each step therefore resolves
 * the path again, follows only root-owned symlinks, and verifies the owner and mode of DIR.netssi. Only the
 * remove and settle steps use plain paths; if redirected, they can affect nothing but a DIR.netssi-N or the
 * xattr.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "ckpt/datadir/data.h"
#include "ckpt/datadir/data_int.h"
#include "userland/lib/appfiles/data_departure.h"
#include "userland/lib/appfiles/data_users.h"
#include "userland/lib/image/layers.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/supervisor.h"
#include "userland/lib/util/safe_path.h"

#define STAGING_SUFFIX ".netssi"
#define ASIDES	       8 /* number of DIR.netssi-N names */
#define MOVED	       ".moved"
#define BEFORE	       ".before"
#define COPY	       "copy"
#define EXCHANGED      "exchanged"

struct place {
	int above; /* parent directory of DIR */
	int own;   /* DIR.netssi, or -1 */
	const char *name;
	char holder[NAME_MAX + 1], moved[NAME_MAX + 1], before[NAME_MAX + 1];
};

static void place_close(struct place *p)
{
	if (p->own >= 0)
		close(p->own);
	if (p->above >= 0)
		close(p->above);
}

#define _place_ _cleanup_(place_close) struct place

/* Returns 0 or -errno. On -ENOENT, DIR.netssi does not exist but the other fields are usable. */
static int place_open(struct place *p, const char *dir, bool make)
{
	char above[PATH_MAX];
	struct stat st;

	*p = (struct place){.above = -1, .own = -1, .name = strrchr(dir, '/') + 1};
	snprintf(above, sizeof(above), "%.*s", (int)(p->name - dir), dir);
	if (snprintf(p->holder, sizeof(p->holder), "%s" STAGING_SUFFIX, p->name) >= NAME_MAX - 2)
		return -ENAMETOOLONG;
	snprintf(p->moved, sizeof(p->moved), "%.*s" MOVED, NAME_MAX - 8, p->name);
	snprintf(p->before, sizeof(p->before), "%.*s" BEFORE, NAME_MAX - 8, p->name);
	p->above = safe_path_open(above, make);
	if (p->above < 0)
		return p->above;
	if (make && mkdirat(p->above, p->holder, 0700) < 0)
		return -errno;
	p->own = openat(p->above, p->holder, O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (p->own < 0)
		return -errno;
	return fstat(p->own, &st) < 0 || st.st_uid != geteuid() || (st.st_mode & 077) ? -EPERM : 0;
}

/* ---- old content ---- */

/* Renames an entry out of the way, because removing it may be slow. */
static void set_aside(const struct place *p, int from, const char *name)
{
	char aside[NAME_MAX + 16];

	for (int i = 0; i < ASIDES; i++) {
		snprintf(aside, sizeof(aside), "%s-%d", p->holder, i);
		if (renameat2(from, name, p->above, aside, RENAME_NOREPLACE) == 0 || errno == ENOENT)
			return;
	}
}

static bool is_unsettled(int above, const char *name)
{
	_close_ int fd = openat(above, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	return fd >= 0 && fgetxattr(fd, DATA_UNSETTLED, NULL, 0) >= 0;
}

static bool is_exchanged(const struct place *p)
{
	return faccessat(p->own, EXCHANGED, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

/*
 * Disposes of the content that the swap took out of DIR. This node's own data becomes DIR.before, or
 * DIR.moved if DIR.before exists. A symlink, an empty directory or the remains of an interrupted migration
 * are dropped.
 */
static void keep_old(const struct place *p)
{
	struct stat st;

	if (fstatat(p->own, COPY, &st, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISDIR(st.st_mode) ||
	    is_unsettled(p->own, COPY) || unlinkat(p->own, COPY, AT_REMOVEDIR) == 0 ||
	    renameat2(p->own, COPY, p->above, p->before, RENAME_NOREPLACE) == 0)
		return;
	set_aside(p, p->above, p->moved);
	renameat2(p->own, COPY, p->above, p->moved, RENAME_NOREPLACE);
}

/* Creates an empty DIR.netssi. Returns the same values as place_open(). */
static int place_make(struct place *p, const char *dir)
{
	int err = place_open(p, dir, false);

	if (err == 0 && is_exchanged(p))
		keep_old(p);
	if (p->above >= 0)
		set_aside(p, p->above, p->holder);
	place_close(p);
	return place_open(p, dir, true);
}

void ckpt_data_forget(char *const *dirs)
{
	for (; dirs && *dirs; dirs++) {
		_place_ p;

		if (place_open(&p, *dirs, false) < 0)
			continue;
		if (is_exchanged(&p))
			keep_old(&p);
		set_aside(&p, p.above, p.holder);
	}
}

static void remove_tree(const char *tree)
{
	pid_t pid = fork();

	if (pid == 0) {
		execlp("rm", "rm", "-rf", "--one-file-system", "--", tree, NULL);
		_exit(127);
	}
	while (pid > 0 && waitpid(pid, NULL, 0) < 0 && errno == EINTR)
		;
}

void ckpt_data_remove(char *const *dirs)
{
	for (; dirs && *dirs; dirs++) {
		for (int i = 0; i < ASIDES; i++) {
			char aside[PATH_MAX];

			snprintf(aside, sizeof(aside), "%s" STAGING_SUFFIX "-%d", *dirs, i);
			if (faccessat(AT_FDCWD, aside, F_OK, AT_SYMLINK_NOFOLLOW) == 0)
				remove_tree(aside);
		}
	}
}

/* ---- incoming content ---- */

int data_copy_open(const char *dir)
{
	_place_ p;
	int err = place_open(&p, dir, false), fd;

	if (err < 0)
		return err;
	fd = openat(p.own, COPY, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	return fd < 0 ? -errno : fd;
}

int data_copy_make(const char *dir)
{
	char *const dirs[] = {(char *)dir, NULL};
	_place_ p;
	int err = place_make(&p, dir);

	ckpt_data_remove(dirs); /* free disk space for the new copy */
	if (err == 0 && mkdirat(p.own, COPY, 0700) < 0)
		err = -errno;
	return err ?: data_copy_open(dir);
}

/* Exchanges the staging copy with DIR. */
static int swap_one(const char *dir)
{
	_close_ int copy = data_copy_open(dir);
	_place_ p;
	int err = place_open(&p, dir, false);

	if (err < 0 || copy < 0)
		return err ?: copy;
	/* Some file systems lack xattrs. On those, a crash at this point goes undetected. */
	fsetxattr(copy, DATA_UNSETTLED, "", 0, 0);
	if (mknodat(p.own, EXCHANGED, S_IFREG | 0600, 0) < 0)
		return -errno;
	if (renameat2(p.own, COPY, p.above, p.name, RENAME_EXCHANGE) == 0 ||
	    (errno == ENOENT && renameat2(p.own, COPY, p.above, p.name, RENAME_NOREPLACE) == 0))
		return 0;
	err = -errno;
	unlinkat(p.own, EXCHANGED, 0);
	return err;
}

/* Reverses swap_one(). The staging copy is absent if DIR did not exist before. */
static void swap_back(const char *dir)
{
	_place_ p;

	if (place_open(&p, dir, false) == 0 &&
	    (renameat2(p.own, COPY, p.above, p.name, RENAME_EXCHANGE) == 0 ||
	     (errno == ENOENT && renameat(p.above, p.name, p.own, COPY) == 0)))
		unlinkat(p.own, EXCHANGED, 0);
}

/* A program may have started to use a directory during pre-copy, which follows the target's check. */
static bool is_in_use(char *const *dirs, char error[CKPT_ERROR_MAX])
{
	struct data_user user;

	for (; dirs && *dirs; dirs++) {
		if (image_is_layer(*dirs) || !data_user_find(*dirs, &user))
			continue;
		snprintf(error, CKPT_ERROR_MAX, "cannot replace %s: %s", *dirs, user.reason);
		return true;
	}
	return false;
}

int ckpt_data_swap(char *const *dirs, char error[CKPT_ERROR_MAX])
{
	int i, err = 0;

	if (is_in_use(dirs, error))
		return -EBUSY;
	for (i = 0; dirs && dirs[i] && !err; i++)
		err = swap_one(dirs[i]);
	if (!err)
		return 0;
	snprintf(error, CKPT_ERROR_MAX, "cannot replace %s: %s%s", dirs[i - 1], strerror(-err),
		 err == -EBUSY ? "; it is a mount point: use a subdirectory instead"
		 : err == -EXDEV
			 ? "; it is in the lower layer of an overlay: replace it with a copy of itself"
			 : "");
	for (i--; i-- > 0;)
		swap_back(dirs[i]);
	return err;
}

void ckpt_data_undo(char *const *dirs)
{
	for (int i = 0; dirs && dirs[i]; i++)
		swap_back(dirs[i]);
	ckpt_data_forget(dirs);
}

void ckpt_data_settle(char *const *dirs)
{
	for (; dirs && *dirs; dirs++)
		lremovexattr(*dirs, DATA_UNSETTLED);
}

bool ckpt_data_unsettled(const char *dir)
{
	return is_unsettled(AT_FDCWD, dir);
}

void ckpt_data_arrived(char *const *dirs)
{
	for (int i = 0; dirs && dirs[i]; i++) {
		_place_ p;
		struct stat st;

		data_departure_forget(dirs[i]); /* the record described the copy that has been replaced */
		if (place_open(&p, dirs[i], false) < 0)
			continue;
		if (fstatat(p.own, COPY, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
		    (S_ISLNK(st.st_mode) || is_unsettled(p.own, COPY)))
			set_aside(&p, p.above, p.moved);
		keep_old(&p);
	}
	ckpt_data_forget(dirs);
}

/* ---- source node, after the migration ---- */

static int leave_one(const char *dir, const char *node)
{
	char link[PATH_MAX];
	_place_ p;
	int err = place_make(&p, dir);

	if (err < 0)
		return err;
	if (snprintf(link, sizeof(link), "%s:%s", node, dir) >= (int)sizeof(link))
		return -ENAMETOOLONG;
	if (symlinkat(link, p.own, COPY) < 0 || renameat2(p.own, COPY, p.above, p.name, RENAME_EXCHANGE) < 0)
		return -errno;
	if (renameat2(p.own, COPY, p.above, p.moved, RENAME_EXCHANGE) == 0)
		return 0; /* ckpt_data_forget() removes the previous DIR.moved */
	return renameat2(p.own, COPY, p.above, p.moved, RENAME_NOREPLACE) < 0 ? -errno : 0;
}

bool ckpt_data_migrated_to(const char *dir, char *node, size_t size)
{
	char link[PATH_MAX];
	ssize_t n = readlink(dir, link, sizeof(link) - 1);
	size_t len;

	link[n > 0 ? n : 0] = '\0';
	len = strcspn(link, ":/");
	if (strncmp(link + len, ":/", 2) != 0 || len >= size)
		return false;
	snprintf(node, size, "%.*s", (int)len, link);
	return true;
}

/* Does nothing if DIR.netssi exists, because the application is then migrating back to this node. */
static void update_link(const char *dir, const char *node)
{
	char link[PATH_MAX];
	_place_ p;

	if (snprintf(link, sizeof(link), "%s:%s", node, dir) >= (int)sizeof(link) ||
	    place_open(&p, dir, true) < 0)
		return;
	if (symlinkat(link, p.own, COPY) == 0)
		renameat(p.own, COPY, p.above, p.name);
	unlinkat(p.above, p.holder, AT_REMOVEDIR);
}

void ckpt_data_point(char *const *dirs, const char *node)
{
	char last[NAME_MAX + 1];

	for (int i = 0; dirs && dirs[i]; i++)
		if (ckpt_data_migrated_to(dirs[i], last, sizeof(last)) && strcmp(last, node) != 0)
			update_link(dirs[i], node);
}

static int sync_parent(const char *dir)
{
	const char *last;
	_close_ int above = safe_path_above(dir, &last, false);
	_close_ int fd = openat(above, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	return fd < 0 || fsync(fd) < 0 ? -errno : 0;
}

/* On shared storage, the target has already replaced the directory, so its inode differs. */
static int leave_durably(const char *dir, ino_t inode, const char *node)
{
	struct stat st;
	int err = lstat(dir, &st) < 0 ? -errno : 0;

	if (!err && S_ISDIR(st.st_mode) && st.st_ino == inode)
		err = leave_one(dir, node) ?: (image_is_layer(dir) ? 0 : sync_parent(dir));
	if (!err)
		data_departure_forget(dir);
	return err;
}

int ckpt_data_leave(char *const *dirs, const ino_t *inodes, const char *node)
{
	int err = 0;

	for (int i = 0; dirs && dirs[i]; i++)
		if (inodes[i])
			err = leave_durably(dirs[i], inodes[i], node) ?: err;
	return err;
}
