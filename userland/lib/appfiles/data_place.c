// SPDX-License-Identifier: GPL-2.0
/*
 * Stages data directories and swaps them into place. These files may exist next to DIR:
 *
 *   DIR.netssi            staging directory, accessible only to root
 *   DIR.netssi/copy       incoming content; after the swap, the old content of DIR
 *   DIR.netssi/spare      incoming entries in the middle of a rename
 *   DIR.netssi/exchanged  symlink with the identity of the incoming content, made before the swap
 *   DIR.netssi/restored   exists if the incoming content is from a checkpoint
 *   DIR.netssi/tag        symlink with the TAG of the shadow whose staging directory this was
 *   DIR.netssi-N          content that is being removed
 *   DIR.netssi-TAG        staging directory of a shadow
 *   DIR.netssi-package    the placeholder of a packaged directory, while DIR is a link
 *   DIR.moved             content of DIR when the application left
 *   DIR.before            this node's own earlier content; only its owner removes it
 *   DIR.before-N          the same, if DIR.before already existed
 *
 * From the swap until it is decided which node runs the application, the new content has the xattr
 * DATA_UNSETTLED. If DIR is a mount point, all these files are next to its stand-in (data_mount.h).
 *
 * The parent directory may belong to a user, who can change it at any time. Each step therefore resolves
 * the path again, follows only root-owned symlinks, and verifies the owner and mode of DIR.netssi. Only the
 * remove and settle steps use plain paths; if redirected, they can affect nothing but a DIR.netssi-N or the
 * xattr.
 */
#include "userland/lib/appfiles/data_place.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "userland/lib/appfiles/acls.h"
#include "userland/lib/appfiles/data_absent.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/appfiles/data_users.h"
#include "userland/lib/proto/formats/layer_path.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/system/remove_tree.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/util/fnv.h"
#include "userland/lib/util/text/format.h"

#define STAGING_SUFFIX ".netssi"
#define COPY	       "copy"
#define SPARE	       "spare"
#define EXCHANGED      "exchanged"
#define RESTORED       "restored"
#define TAG	       "tag"
#define PROTECTED \
	"trusted.netssi.given-up" /* xattr of a DIR.moved that has changes which no other copy has */
#define PACKAGED  "trusted.netssi.packaged" /* xattr of a DIR that leaves a placeholder */
#define LOCK_FILE "/run/netssi/data.lock"

struct place {
	int top;   /* DIR if it is a mount point, or else -1 */
	int above; /* parent directory of DIR, or of its stand-in */
	int own;   /* DIR.netssi, or -1 */
	const char *dir, *name;
	char holder[NAME_MAX + 1], moved[NAME_MAX + 1], before[NAME_MAX + 1], hidden[NAME_MAX + 1];
};

static void place_close(struct place *p)
{
	close_fd(&p->own);
	close_fd(&p->above);
	close_fd(&p->top);
}

#define _place_ _cleanup_(place_close) struct place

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

/* Returns 0 or -errno. On -ENOENT, DIR.netssi does not exist but the other fields are usable. */
static int place_open_tagged(struct place *p, const char *dir, const char *tag, bool make)
{
	struct stat st;

	*p = (struct place){.top = -1, .own = -1, .dir = dir};
	p->above = open_above(p, dir, make);
	if (snprintf(p->holder, sizeof(p->holder), "%s" STAGING_SUFFIX "%s%s", p->name, *tag ? "-" : "",
		     tag) >= NAME_MAX - 2)
		return -ENAMETOOLONG;
	snprintf(p->moved, sizeof(p->moved), "%.*s" DATA_MOVED, NAME_MAX - 8, p->name);
	snprintf(p->before, sizeof(p->before), "%.*s" DATA_BEFORE, NAME_MAX - 8, p->name);
	snprintf(p->hidden, sizeof(p->hidden), "%.*s" DATA_HIDDEN, NAME_MAX - 16, p->name);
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

static int place_open(struct place *p, const char *dir, bool make)
{
	return place_open_tagged(p, dir, "", make);
}

/* A step that renames DIR is enclosed by these two. They do nothing unless DIR is a mount point. */
static int gather(const struct place *p)
{
	return p->top < 0 ? 0 : data_mount_gather(p->top, p->above);
}

static int spread(const struct place *p)
{
	return p->top < 0 || p->above < 0 ? 0 : data_mount_spread(p->top, p->above);
}

/*
 * Excludes other processes and threads from the steps on `dir` until the returned fd is closed. A lock on the
 * parent directory would let its owner block root.
 */
static int lock_path(const char *dir)
{
	struct flock byte = {.l_type = F_WRLCK, .l_start = (off_t)(fnv1a(FNV1A_START, dir) >> 2), .l_len = 1};
	int fd = open(LOCK_FILE, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);

	if (fd >= 0)
		TEMP_FAILURE_RETRY(fcntl(fd, F_OFD_SETLKW, &byte));
	return fd;
}

static int sync_parent(const struct place *p, const char *dir)
{
	_close_ int fd = openat(p->above, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (image_is_layer(dir)) /* a writable layer does not survive a crash in any case */
		return 0;
	return fd < 0 || (p->top < 0 ? fsync(fd) : syncfs(fd)) < 0 ? -errno : 0;
}

static mode_t type_at(int above, const char *name)
{
	struct stat st;

	return fstatat(above, name, &st, AT_SYMLINK_NOFOLLOW) < 0 ? 0 : st.st_mode & S_IFMT;
}

static bool has_mark(int above, const char *name, const char *mark)
{
	_close_ int fd = openat(above, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	return fd >= 0 && fgetxattr(fd, mark, nullptr, 0) >= 0;
}

/* Returns true if the entry only says that the content has migrated. */
static bool is_left_behind(int above, const char *name)
{
	return type_at(above, name) == S_IFLNK || has_mark(above, name, DATA_PLACEHOLDER);
}

/* Inode numbers are reused, and those of an overlay's directories change with each mount. */
static uint64_t identity_at(int above, const char *name)
{
	union {
		struct file_handle handle;
		char space[sizeof(struct file_handle) + MAX_HANDLE_SZ];
	} u = {.handle.handle_bytes = MAX_HANDLE_SZ};
	struct stat st;
	int mount;

	if (fstatat(above, name, &st, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISDIR(st.st_mode) ||
	    has_mark(above, name, DATA_PLACEHOLDER))
		return 0;
	/* Linux before 6.5 rejects the flag, and the identity must survive a kernel upgrade. */
	if (name_to_handle_at(above, name, &u.handle, &mount, AT_HANDLE_FID) < 0 &&
	    name_to_handle_at(above, name, &u.handle, &mount, 0) < 0)
		return st.st_ino;
	return fnv1a_bytes(FNV1A_START, u.space + sizeof(u.handle), u.handle.handle_bytes) ?: 1;
}

uint64_t data_place_identity(const char *dir)
{
	char path[PATH_MAX];
	const char *base = data_mount_base(dir, path);
	const mode_t stand_in = base == dir ? 0 : type_at(AT_FDCWD, base);

	if (base == dir)
		return identity_at(AT_FDCWD, dir);
	if (stand_in == S_IFLNK)
		return 0;
	return identity_at(AT_FDCWD, dir) ^ data_mount_copy_id(AT_FDCWD, stand_in ? base : dir);
}

/* Identifies the content of the staging copy. That of a mount point passes through several directories. */
static uint64_t copy_identity(const struct place *p)
{
	return p->top < 0 ? identity_at(p->own, COPY) : data_mount_copy_id(p->own, COPY);
}

/* ---- old content ---- */

/* Renames an entry out of the way, because removing it may be slow. */
static int set_aside(const struct place *p, const char *name)
{
	char aside[NAME_MAX + 16];

	for (int i = 0; i < DATA_ASIDES; i++) {
		snprintf(aside, sizeof(aside), "%s-%d", p->holder, i);
		if (renameat2(p->above, name, p->above, aside, RENAME_NOREPLACE) == 0 || errno == ENOENT)
			return 0;
	}
	return -errno;
}

/* Renames an entry of the directory `from` to DIR.before, or to the first unused DIR.before-N. */
static int keep(const struct place *p, int from, const char *name)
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

static bool is_unsettled(int above, const char *name)
{
	return has_mark(above, name, DATA_UNSETTLED);
}

static int drop_moved(const struct place *p)
{
	return has_mark(p->above, p->moved, PROTECTED) ? keep(p, p->above, p->moved) : set_aside(p, p->moved);
}

/* Whatever a package has put into the placeholder is kept. */
static void drop_hidden_placeholder(const struct place *p)
{
	if (!is_left_behind(p->above, p->hidden))
		return;
	if (unlinkat(p->above, p->hidden, 0) < 0 && unlinkat(p->above, p->hidden, AT_REMOVEDIR) < 0)
		keep(p, p->above, p->hidden);
}

/* Call when DIR has the content again. */
static void drop_signs_of_absence(const struct place *p)
{
	drop_hidden_placeholder(p);
	data_absent_remove_hook(p->dir);
	data_absent_unregister(p->dir);
}

/* The mark is made before the swap and removed after its reversal. Release 0.2 makes it an empty file. */
static bool is_exchanged(const struct place *p)
{
	char mark[32] = "";

	if (readlinkat(p->own, EXCHANGED, mark, sizeof(mark) - 1) < 0)
		return errno == EINVAL;
	return strtoull(mark, nullptr, 16) != copy_identity(p);
}

/*
 * Disposes of the content that the swap took out of DIR. This node's own data is kept. A symlink, an empty
 * directory, a new file system or the remains of an interrupted migration are dropped.
 */
static int keep_old(const struct place *p)
{
	drop_signs_of_absence(p);
	if (type_at(p->own, COPY) == S_IFDIR)
		unlinkat(p->own, COPY "/" DATA_ABSENT_MARK, 0);
	if (p->top >= 0 && type_at(p->own, COPY) == S_IFDIR)
		unlinkat(p->own, COPY "/lost+found", AT_REMOVEDIR);
	if (type_at(p->own, COPY) != S_IFDIR || is_unsettled(p->own, COPY) ||
	    unlinkat(p->own, COPY, AT_REMOVEDIR) == 0)
		return 0;
	return keep(p, p->own, COPY);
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

/* Drops DIR.netssi. If the swap has happened, it becomes final. */
static int drop_staging(const struct place *p)
{
	if (is_exchanged(p))
		return keep_old(p) ?: set_aside(p, p->holder);
	return return_to_shadow(p) ? 0 : set_aside(p, p->holder);
}

/* Runs `step` for each directory that has a DIR.netssi. */
static int for_each_staged(char *const *dirs, int (*step)(const struct place *p), bool durably)
{
	int result = 0;

	for (; dirs && *dirs; dirs++) {
		_close_ int lock = lock_path(*dirs);
		_place_ p;
		int err = place_open(&p, *dirs, false);

		if (err == 0)
			result = step(&p) ?: (durably ? sync_parent(&p, *dirs) : 0) ?: result;
		else if (err != -ENOENT && err != -ENOTDIR && err != -ELOOP && err != -EPERM)
			result = err;
	}
	return result;
}

void data_place_forget(char *const *dirs)
{
	for_each_staged(dirs, drop_staging, false);
}

bool data_place_aside(const char *dir, int n, char path[PATH_MAX])
{
	char base[PATH_MAX];

	return snprintf(path, PATH_MAX, "%s" STAGING_SUFFIX "-%d", data_mount_base(dir, base), n) <
		       PATH_MAX &&
	       type_at(AT_FDCWD, path);
}

void data_place_tidy(const char *dir)
{
	_close_ int lock = data_mount_is(dir) ? lock_path(dir) : -1;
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

/* Opens the place, and makes the name DIR.netssi available. */
static void place_vacate(struct place *p, const char *dir)
{
	if (place_open(p, dir, false) == 0)
		drop_staging(p);
	else if (p->above >= 0) /* someone else's entry may have the name */
		set_aside(p, p->holder);
}

static int make_staging(const char *dir)
{
	_close_ int lock = lock_path(dir);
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
	_close_ int lock = lock_path(dir);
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
	_close_ int lock = lock_path(dir);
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

	return place_open_tagged(&p, dir, tag, false) == 0 && type_at(p.own, COPY) == S_IFDIR;
}

int data_copy_keep_tagged(const char *dir, const char *tag)
{
	_close_ int lock = lock_path(dir);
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
					  : drop_moved(&to);
	if (err < 0)
		return err;
	return renameat2(from.own, COPY, to.above, to.moved, RENAME_NOREPLACE) < 0 ? -errno
										   : sync_parent(&to, dir);
}

int data_copy_remove_tagged(const char *dir, const char *tag)
{
	char base[PATH_MAX], path[PATH_MAX];

	if (snprintf(path, PATH_MAX, "%s" STAGING_SUFFIX "-%s", data_mount_base(dir, base), tag) >=
		    PATH_MAX ||
	    !type_at(AT_FDCWD, path))
		return -ENOENT;
	remove_tree(path);
	data_place_tidy(dir);
	return type_at(AT_FDCWD, path) ? -ENOTEMPTY : 0;
}

int data_place_sync(const char *dir)
{
	_place_ p;

	place_open(&p, dir, false);
	if (p.above >= 0)
		return sync_parent(&p, dir);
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
	_close_ int lock = lock_path(dir);
	_close_ int copy = data_copy_open(dir);
	_place_ p;
	int err = place_open(&p, dir, false);
	char mark[32];

	if (err < 0 || copy < 0)
		return err ?: copy;
	fsetxattr(copy, DATA_UNSETTLED, "", 0, 0); /* some file systems lack xattrs */
	err = p.top < 0 ? 0 : data_mount_new_copy_id(copy) ?: gather(&p);
	if (err < 0)
		return err;
	snprintf(mark, sizeof(mark), "%" PRIx64, copy_identity(&p));
	if (symlinkat(mark, p.own, EXCHANGED) < 0)
		return -errno;
	if (renameat2(p.own, COPY, p.above, p.name, RENAME_EXCHANGE) == 0 ||
	    (errno == ENOENT && renameat2(p.own, COPY, p.above, p.name, RENAME_NOREPLACE) == 0))
		return spread(&p);
	err = -errno;
	unlinkat(p.own, EXCHANGED, 0);
	return err;
}

/* Reverses swap_one(). The staging copy is absent if DIR did not exist before. */
static int swap_back(const struct place *p)
{
	int err;

	/* An application may have run on a directory that release 0.2 has settled. */
	if (!is_exchanged(p) || (type_at(p->own, EXCHANGED) == S_IFREG && !is_unsettled(p->above, p->name)))
		return spread(p);
	err = gather(p);
	if (err < 0)
		return err;
	if (renameat2(p->own, COPY, p->above, p->name, RENAME_EXCHANGE) < 0 &&
	    (errno != ENOENT || (renameat(p->above, p->name, p->own, COPY) < 0 && errno != ENOENT)))
		return -errno;
	unlinkat(p->own, EXCHANGED, 0);
	return spread(p);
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
	return swap_back(p) ?: drop_staging(p);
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

	return is_unsettled(AT_FDCWD, dir) || (base != dir && type_at(AT_FDCWD, base) == S_IFDIR);
}

/*
 * If the directory has migrated back to this node, the copy that it left behind is obsolete. A checkpoint may be
 * older than that copy.
 */
static int commit(const struct place *p)
{
	int err = 0;

	if (is_exchanged(p) && type_at(p->own, RESTORED))
		err = keep(p, p->above, p->moved);
	else if (is_exchanged(p) && (is_left_behind(p->own, COPY) || is_unsettled(p->own, COPY)))
		drop_moved(p);
	return err ?: drop_staging(p);
}

/* Completes an interrupted return, or reverses an interrupted departure. */
static int finish_spreading(const char *dir)
{
	_close_ int lock = data_mount_is(dir) ? lock_path(dir) : -1;
	_place_ p;

	place_open(&p, dir, false);
	if (p.top < 0 || p.above < 0 || type_at(p.above, p.name) != S_IFDIR)
		return 0;
	return spread(&p) ?: sync_parent(&p, dir);
}

int data_place_commit(char *const *dirs)
{
	int err = 0;

	for (char *const *dir = dirs; dir && *dir; dir++)
		err = finish_spreading(*dir) ?: err;
	return err ?: for_each_staged(dirs, commit, true);
}

/* ---- source node, after the migration ---- */

void data_place_mark_packaged(char *const *dirs)
{
	for (; dirs && *dirs; dirs++)
		lsetxattr(*dirs, PACKAGED, "", 0, 0); /* without xattrs, a symlink is left */
}

bool data_place_lacks_packaged(const char *dir)
{
	char node[DATA_LINK_MAX];

	return data_place_link(dir, node) || (getxattr(dir, PACKAGED, nullptr, 0) < 0 && errno != EOPNOTSUPP);
}

/* Creates it as DIR.moved, with the owner and mode of DIR. Returns false if DIR needs none, or after a failure. */
static bool make_placeholder(const struct place *p, const char *link)
{
	_close_ int fd = -1;
	struct stat st;

	if (p->top >= 0 || !has_mark(p->above, p->name, PACKAGED) ||
	    fstatat(p->above, p->name, &st, AT_SYMLINK_NOFOLLOW) < 0 || mkdirat(p->above, p->moved, 0700) < 0)
		return false;
	fd = openat(p->above, p->moved, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fsetxattr(fd, DATA_PLACEHOLDER, link, strlen(link), 0) == 0 &&
	    fchown(fd, st.st_uid, st.st_gid) == 0 && fchmod(fd, st.st_mode & 07777) == 0)
		return true;
	unlinkat(p->above, p->moved, AT_REMOVEDIR);
	return false;
}

static void show_placeholder(const struct place *p)
{
	_close_ int fd = openat(p->above, p->hidden, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	char link[PATH_MAX];
	const ssize_t n = readlinkat(p->above, p->name, link, sizeof(link));

	if (n > 0 && fsetxattr(fd, DATA_PLACEHOLDER, link, (size_t)n, XATTR_REPLACE) == 0 &&
	    renameat2(p->above, p->name, p->above, p->hidden, RENAME_EXCHANGE) == 0)
		drop_hidden_placeholder(p);
}

/* Without a hook, the package manager needs the directory at all times. */
static void hide_placeholder(const struct place *p)
{
	char link[PATH_MAX] = "";

	if (lgetxattr(p->dir, DATA_PLACEHOLDER, link, sizeof(link) - 1) <= 0)
		return;
	drop_hidden_placeholder(p);
	if (data_absent_add_hook(p->dir) && !data_absent_dpkg_runs() &&
	    symlinkat(link, p->above, p->hidden) == 0 &&
	    renameat2(p->above, p->name, p->above, p->hidden, RENAME_EXCHANGE) == 0)
		data_absent_unregister(p->dir);
	else
		data_absent_register(p->dir);
}

void data_place_show_placeholder(const char *dir, bool is_shown)
{
	_close_ int lock = lock_path(dir);
	char node[DATA_LINK_MAX];
	_place_ p;

	place_open(&p, dir, false);
	if (p.top < 0 && p.above >= 0 && data_dirs_link(dir, node))
		(is_shown ? show_placeholder : hide_placeholder)(&p);
}

/*
 * A full disk has no space for the link. The path is then left empty, which is just as safe. A mount point cannot
 * be absent, so it needs the link.
 */
static int replace_with_link(const struct place *p, const char *link)
{
	int err = drop_moved(p);
	const bool has_placeholder = !err && make_placeholder(p, link);
	bool linked;

	if (has_placeholder || p->top >= 0)
		data_absent_guard(p->dir);
	err = err ?: gather(p);
	linked = !err && (has_placeholder || symlinkat(link, p->above, p->moved) == 0);
	if (err < 0 || (!linked && p->top >= 0))
		return err ?: -errno;
	if (renameat2(p->above, p->name, p->above, p->moved, linked ? RENAME_EXCHANGE : RENAME_NOREPLACE) < 0)
		return -errno;
	hide_placeholder(p);
	return 0;
}

int data_place_leave(const char *dir, uint64_t identity, const char *node)
{
	_close_ int lock = lock_path(dir);
	_free_ char *link = nullptr;
	_place_ p;
	const bool staged = place_open(&p, dir, false) == 0;
	const uint64_t found = p.top < 0 ? identity_at(p.above, p.name) : data_place_identity(dir);

	if (p.above < 0 && p.above != -ENOENT)
		return p.above;
	if (!found && p.top >= 0 && type_at(p.above, p.name)) /* COMPAT(0.6): its supervisor has left it */
		data_absent_register(dir);
	if (!found || (identity && found != identity))
		return 0;
	if (p.above < 0 && (p.above = data_mount_open_inside(p.top, true)) < 0)
		return p.above;
	link = must_format("%s:%s", node, dir);
	return (staged ? commit(&p) : 0) ?: replace_with_link(&p, link) ?: sync_parent(&p, dir);
}

bool data_place_link(const char *dir, char *node)
{
	char base[PATH_MAX];

	return data_dirs_link(data_mount_base(dir, base), node);
}

/* Does nothing if DIR.netssi exists, because the application is then migrating back to this node. */
static void update_link(const char *dir, const char *node)
{
	_close_ int lock = lock_path(dir);
	char link[PATH_MAX], last[DATA_LINK_MAX];
	_place_ p = {.top = -1, .above = -1, .own = -1};

	if (!data_place_link(dir, last) || strcmp(last, node) == 0 ||
	    snprintf(link, sizeof(link), "%s:%s", node, dir) >= (int)sizeof(link) ||
	    place_open(&p, dir, true) < 0)
		return;
	if (has_mark(p.above, p.name, DATA_PLACEHOLDER))
		lsetxattr(dir, DATA_PLACEHOLDER, link, strlen(link), XATTR_REPLACE);
	else if (symlinkat(link, p.own, COPY) == 0)
		renameat(p.own, COPY, p.above, p.name);
	unlinkat(p.above, p.holder, AT_REMOVEDIR);
}

void data_place_point(char *const *dirs, const char *node)
{
	for (; dirs && *dirs; dirs++)
		update_link(*dirs, node);
}

int data_place_protect(const char *dir)
{
	_close_ int lock = lock_path(dir);
	_close_ int fd = -1;
	_place_ p;

	place_open(&p, dir, false);
	if (p.above >= 0)
		fd = openat(p.above, p.moved, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return 0;
	/* A file system may have no xattrs, or no space for one. */
	return (fsetxattr(fd, PROTECTED, "", 0, 0) < 0 ? keep(&p, p.above, p.moved) : 0)
		       ?: sync_parent(&p, dir);
}

/* Someone may have created another DIR in the meantime, which is kept like this node's own data. */
static int bring_back(const struct place *p)
{
	const int err = gather(p);

	if (err < 0)
		return err;
	drop_signs_of_absence(p);
	if (type_at(p->above, p->name) == S_IFLNK)
		unlinkat(p->above, p->name, 0);
	else if (unlinkat(p->above, p->name, AT_REMOVEDIR) < 0)
		keep(p, p->above, p->name);
	return renameat2(p->above, p->moved, p->above, p->name, RENAME_NOREPLACE) < 0 ? -errno : spread(p);
}

int data_place_return(const char *dir)
{
	_close_ int lock = lock_path(dir);
	_place_ p;
	int err;

	place_open(&p, dir, false);
	if (p.above < 0)
		return p.above;
	err = type_at(p.above, p.moved) == S_IFDIR ? bring_back(&p) : 0;
	if (err < 0)
		return err;
	lremovexattr(dir, PROTECTED);
	return sync_parent(&p, dir);
}

int data_place_prune(const char *dir)
{
	_close_ int lock = lock_path(dir);
	char node[DATA_LINK_MAX];
	_place_ p;

	place_open(&p, dir, false);
	if (p.above < 0)
		return p.above == -ENOENT ? 0 : p.above;
	if (p.top >= 0 && type_at(p.above, p.name) == S_IFLNK)
		data_absent_unregister(dir);
	/* A package would create an empty directory in the place of its link. */
	if (type_at(p.above, p.name) == S_IFLNK && !type_at(p.above, p.hidden) &&
	    data_place_link(dir, node) && unlinkat(p.above, p.name, 0) < 0)
		return -errno;
	return set_aside(&p, p.moved);
}
