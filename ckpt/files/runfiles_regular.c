// SPDX-License-Identifier: GPL-2.0
/*
 * Creates the regular files of a restore; see runfiles_restore.c.
 *
 * An existing file is not replaced, except for a stale PID or lock file that has the same owner and that no
 * process has open. A file named after its process's PID is renamed on conflict: each application has its
 * own PID namespace, so names such as Java's /tmp/hsperfdata_USER/PID collide. A closed file or link gets the suffix
 * MADE_CONFLICT. That is a loss, which the check on this node has refused unless it was accepted or has arisen since.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ckpt/files/runfiles.h"
#include "ckpt/files/runfiles_making.h"
#include "ckpt/files/runfiles_stream.h"
#include "ckpt/files/paths.h"
#include "userland/lib/bpf/inspect/open_sockets.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/copy_range.h"
#include "userland/lib/appfiles/acls.h"
#include "userland/lib/appfiles/made_files.h"
#include "userland/lib/appfiles/made_journal.h"
#include "userland/lib/appfiles/made_mark.h"
#include "userland/lib/appfiles/pid_mark.h"
#include "ckpt/root/volume.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/util/text/format.h"

#define OTHER_NAMES 100
#define SECOND	    1000000000

static int write_content(int fd, const struct how *h)
{
	const struct timespec times[2] = {{.tv_nsec = UTIME_OMIT},
					  {.tv_sec = h->written / SECOND, .tv_nsec = h->written % SECOND}};
	int err;

	if (h->text)
		return dprintf(fd, "%s", h->text) < 0 ? -errno : 0;
	err = copy_range(fd, h->content, h->at, h->size);
	return err ?: h->written && futimens(fd, times) < 0 ? -errno : 0;
}

/* Returns true if the file's content equals the saved content. */
static bool has_saved_content(int fd, const struct how *h)
{
	char a[4096], b[4096];
	struct stat st;

	if (fstat(fd, &st) < 0 || st.st_size != h->size)
		return false;
	for (off_t at = 0; at < h->size;) {
		ssize_t n = pread(fd, a, sizeof(a), at);

		if (n <= 0 || pread(h->content, b, (size_t)n, h->at + at) != n ||
		    memcmp(a, b, (size_t)n) != 0)
			return false;
		at += n;
	}
	return true;
}

/*
 * Returns true if this is the file that the program had at dump time, a copy of it created by a restore, or
 * an earlier version that the application left on this node.
 */
static bool is_original_file(int fd, const struct stat *st, const struct how *h)
{
	struct made_mark m;

	return ((ino_t)h->inode == st->st_ino && h->born == runtime_file_birth_time_ns(fd)) ||
	       is_leftover(fd, h) ||
	       (h->inode && made_mark_read_fd(fd, &m) && m.inode == (uint64_t)h->inode && m.born == h->born);
}

/* Classification of a file that already exists at the path. */
enum found {
	FOUND_OTHER, /* belongs to another program */
	FOUND_SAME,  /* has the right content; keep it */
	FOUND_OURS,  /* overwrite it with the saved content */
};

static int open_found(int above, const char *last, struct stat *st)
{
	_close_ int fd = openat(above, last, O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

	return fd >= 0 && fstat(fd, st) == 0 && S_ISREG(st->st_mode) ? take_fd(fd) : -1;
}

/*
 * Classifies an existing file. A stale PID or lock file, possibly left by the same program, may be
 * overwritten. So may the program's own file when one of its checkpoints is restored.
 */
static enum found classify_existing(int fd, const struct stat *st, const struct how *h)
{
	char was[PID_MARK_MAX], is[PID_MARK_MAX] = "";
	bool mark;

	if (h->text)
		snprintf(is, sizeof(is), "%s", h->text);
	mark = !h->closed &&
	       (h->text ||
		(h->size < PID_MARK_MAX && pread(h->content, is, (size_t)h->size, h->at) == h->size)) &&
	       pid_mark_is(is) && pid_mark_read(fd, was) == 0;
	if (mark ? strcmp(was, is) == 0 : has_saved_content(fd, h))
		return FOUND_SAME;
	return mark || is_original_file(fd, st, h) ? FOUND_OURS : FOUND_OTHER;
}

/* A read lease is granted only if no process has the file open for writing. */
static bool has_no_writer(int above, const char *last)
{
	_close_ int fd = openat(above, last, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

	return fd >= 0 && fcntl(fd, F_SETSIG, SIGURG) == 0 && fcntl(fd, F_SETLEASE, F_RDLCK) == 0;
}

static bool write_over(const struct making *m, const char *name, int fd, const struct stat *st,
		       const struct how *h)
{
	return st->st_nlink == 1 && st->st_uid == (uid_t)h->uid &&
	       made_files_keep(m->images, name, fd) == 0 && ftruncate(fd, 0) == 0 &&
	       write_content(fd, h) == 0;
}

/*
 * Returns true if the existing file can be kept or has been overwritten. Other programs may be reading a file
 * that the application left here, as `tail -f` does.
 */
static bool reuse_existing(const struct making *m, const char *name, int above, const char *last,
			   const struct how *h)
{
	struct stat st;
	bool only_read = has_no_writer(above, last);
	_close_ int fd = open_found(above, last, &st);
	enum found found = fd < 0 ? FOUND_OTHER : classify_existing(fd, &st, h);
	bool own = found != FOUND_OTHER && is_original_file(fd, &st, h) && !made_app_was_kept(fd) &&
		   !h->of_unit;

	if (found == FOUND_OTHER)
		return false;
	if (found == FOUND_OURS) {
		if (!pid_mark_unused(fd) && !(only_read && is_leftover(fd, h)))
			return false;
		if (!write_over(m, name, fd, &st, h))
			return false;
	}
	if (own)
		made_mark_set(fd, (uint64_t)h->inode, h->born);
	return true;
}

/* Returns the received copy, which may have been swapped by another program of the source, or -errno. */
static int open_staged(const char *name, const struct how *h)
{
	_close_ int fd = runtime_stream_open_copy(h->staging, name);
	struct stat st;

	if (fd >= 0 && (fstat(fd, &st) < 0 || !S_ISREG(st.st_mode) || st.st_uid != (uid_t)h->uid ||
			st.st_size != h->size))
		return -ESTALE;
	return take_fd(fd);
}

static void set_attributes(int fd, const struct how *h)
{
	set_permissions(fd, h, ACCESSPERMS);
	if (!h->inode)
		return;
	made_mark_set(fd, (uint64_t)h->inode, h->born);
	made_app_set(fd, created_files_get_app_name());
}

static int link_as(struct making *m, int fd, const char *name, int above, const char *last)
{
	struct stat st;
	const int err = fstat(fd, &st) < 0 ? -errno : made_files_add(m->images, name, st.st_ino, false);

	return err ?: linkat(AT_FDCWD, fd_path(fd).text, above, last, AT_SYMLINK_FOLLOW) < 0 ? -errno : 0;
}

/* Gives the file of an earlier entry another name, provided that no user has replaced that file. */
static int link_to_first(struct making *m, const char *name, int above, const char *last, const struct how *h)
{
	const char *first;
	_close_ int dir = safe_path_above(h->same_as, &first, false);
	_close_ int fd = dir < 0 ? -1 : openat(dir, first, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	struct stat st;

	if (fstat(fd, &st) < 0 || st.st_uid != (uid_t)h->uid ||
	    (json_int_t)st.st_ino != field_int(m->inodes, h->same_as))
		return -ESTALE;
	return link_as(m, fd, name, above, last);
}

/*
 * Uses O_TMPFILE so that the file appears only when complete. Falls back to O_CREAT if the file system
 * lacks O_TMPFILE.
 */
static int create_copy(struct making *m, const char *name, int above, const char *last, const struct how *h)
{
	_close_ int fd = -1;
	struct stat st;
	bool named;
	int err;

	fd = openat(above, ".", O_WRONLY | O_TMPFILE | O_CLOEXEC, 0600);
	named = fd < 0 && (errno == EOPNOTSUPP || errno == EISDIR);
	if (named)
		fd = openat(above, last, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (fd < 0 || fstat(fd, &st) < 0)
		return -errno;
	err = made_files_add(m->images, name, st.st_ino, h->text ? !*h->text : !h->inode)
		      ?: write_content(fd, h);
	if (!err)
		set_attributes(fd, h);
	if (err || named)
		return err;
	return linkat(AT_FDCWD, fd_path(fd).text, above, last, AT_SYMLINK_FOLLOW) < 0 ? -errno : 0;
}

/* A received copy is copied again only if this node has its directory on another mount. */
static int create(struct making *m, const char *name, int above, const char *last, const struct how *h)
{
	if (faccessat(above, last, F_OK, AT_SYMLINK_NOFOLLOW) == 0)
		return -EEXIST;
	if (h->same_as && link_to_first(m, name, above, last, h) == 0)
		return 0;
	if (h->staging && !h->same_as) {
		fremovexattr(h->content, MADE_MARK);
		set_attributes(h->content, h);
		if (link_as(m, h->content, name, above, last) == 0)
			return 0;
	}
	return create_copy(m, name, above, last, h);
}

/* Creates the file under the first free name of NAME.1, NAME.2, and so on. */
static int create_renamed(struct making *m, const char *name, int above, const char *last,
			  const struct how *h)
{
	char other[PATH_MAX], *last_of_it;
	int err = -EEXIST;

	for (int i = 1; i < OTHER_NAMES && err == -EEXIST; i++) {
		snprintf(other, sizeof(other), "%.*s%.*s.%d", (int)(strrchr(name, '/') + 1 - name), name,
			 (int)strcspn(last, "."), last, i);
		last_of_it = strrchr(other, '/') + 1;
		err = create(m, other, above, last_of_it, h);
	}
	if (!err && !m->renamed) {
		int fd = openat(m->images, RUNFILES_NAMES, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

		m->renamed = fd < 0 ? nullptr : fdopen(fd, "w");
	}
	return err ?: m->renamed && fprintf(m->renamed, "%s%c%s%c", name, 0, other, 0) > 0 ? 0 : -EIO;
}

/* A log is simply appended to whatever file exists on the target. */
static bool is_log(const struct how *h)
{
	return !h->text && !h->inode;
}

static int create_beside(struct making *m, const char *name, int above, const struct how *h)
{
	char other[PATH_MAX];
	const char *last;
	int err;

	if (snprintf(other, sizeof(other), "%s" MADE_CONFLICT, name) >= (int)sizeof(other))
		return -ENAMETOOLONG;
	report_lost(m, name);
	last = strrchr(other, '/') + 1;
	err = create(m, other, above, last, h);
	return err == -EEXIST && reuse_existing(m, other, above, last, h) ? 0 : err;
}

static int make_file(struct making *m, const char *name, int above, const char *last, const struct how *h)
{
	int err = create(m, name, above, last, h);
	struct stat st;

	if (err == -EEXIST && (is_log(h) || reuse_existing(m, name, above, last, h)))
		err = 0;
	if (!err && h->inode && fstatat(above, last, &st, AT_SYMLINK_NOFOLLOW) == 0) {
		json_array_append_new(m->files, json_string(name));
		json_object_set_new(m->inodes, name, json_integer((json_int_t)st.st_ino));
		if (h->same_as && (json_int_t)st.st_ino != field_int(m->inodes, h->same_as))
			report_lost(m, name);
	}
	if (err == -EEXIST && h->closed)
		err = create_beside(m, name, above, h);
	if (err == -EEXIST && h->numbered)
		err = create_renamed(m, name, above, last, h);
	if (err == -EEXIST)
		return refuse(m, name,
			      "another program's file already exists at this path on the target node");
	if (!h->closed && (err == -ENOENT || err == -EACCES || err == -EROFS))
		return 0; /* CRIU reports the file if it is missing */
	return err ? refuse(m, name, strerror(-err)) : 0;
}

int runtime_file_make_regular(struct making *m, const char *name, int above, const char *last, struct how *h)
{
	_close_ int staged = h->staging ? open_staged(name, h) : -1;
	int err;

	if (h->staging && staged < 0)
		return refuse(m, name, "this temporary file has changed during the freeze");
	h->content = h->staging ? staged : m->contents;
	err = make_file(m, name, above, last, h);
	if (h->staging) /* the application must not see the additional link */
		runtime_stream_unlink_copy(h->staging, name);
	return err;
}

off_t runtime_file_overwritten_size(const struct making *m, const char *name, int above, const char *last,
				    struct how *h)
{
	_close_ int fd = -1, staged = -1;
	struct stat st;

	if (is_log(h))
		return 0;
	fd = open_found(above, last, &st);
	staged = fd >= 0 && h->staging ? open_staged(name, h) : -1;
	h->content = h->staging ? staged : m->contents;
	return fd >= 0 && classify_existing(fd, &st, h) == FOUND_OURS ? st.st_size : 0;
}
