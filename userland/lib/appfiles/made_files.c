// SPDX-License-Identifier: GPL-2.0
/*
 * Undo log for files changed by a restore; see made_files.h. An overwritten file must keep its inode,
 * because a checkpoint uses the inode to recognize files that it may overwrite. The rollback therefore
 * copies the saved contents back into the same file.
 */
#include "userland/lib/appfiles/made_files.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <jansson.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "userland/lib/appfiles/pid_mark.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/system/copy_range.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/system/safe_path.h"

#define SECOND	 1000000000
#define TRIES	 200
#define RETRY_US 5000

/* Appends `o` to the log and steals the reference. */
static int append_record(int images, json_t *o)
{
	_close_ int fd = openat(images, MADE_FILES, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
	size_t len = 0;
	_free_ char *line = o ? jsonline_text(o, &len) : nullptr;

	json_decref(o);
	if (fd < 0 || !line)
		return -errno;
	return write(fd, line, len) == (ssize_t)len ? 0 : -EIO;
}

int made_files_add(int images, const char *name, ino_t inode, bool empty)
{
	return append_record(images, json_pack("{ss sI sb}", "name", name, "inode", (json_int_t)inode,
					       "empty", empty));
}

int made_files_keep(int images, const char *name, int fd)
{
	_close_ int was = openat(images, MADE_FILES_WAS, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	off_t at = was < 0 ? -1 : lseek(was, 0, SEEK_END);
	struct stat st;
	int err;

	if (at < 0 || fstat(fd, &st) < 0)
		return -errno;
	if (st.st_size > MADE_FILES_KEPT_MAX - at)
		return -EFBIG;
	err = copy_range(was, fd, 0, st.st_size);
	return err
		       ?: append_record(
				  images,
				  json_pack("{ss sI sI sI sI}", "name", name, "inode", (json_int_t)st.st_ino,
					    "at", (json_int_t)at, "size", (json_int_t)st.st_size, "written",
					    (json_int_t)(st.st_mtim.tv_sec * SECOND + st.st_mtim.tv_nsec)));
}

/* ---- Rollback ---- */

static int covers = -1;
static json_t *covered; /* the set of the names in /run at which the application has a cover */

void made_files_set_covers(int root)
{
	_close_ int run = openat(root, "../..", O_PATH | O_CLOEXEC);
	struct stat own, seen;

	close_fd(&covers);
	covers = root;
	json_decref(covered);
	covered = json_object();
	dir_each(e, dir_open_at(root, "run"))
		if (fstat(root, &own) == 0 &&
		    fstatat(run, e.name, &seen, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT) == 0 &&
		    seen.st_dev == own.st_dev)
			json_object_set_new_nocheck(covered, e.name, json_true());
}

static bool is_in_cover(const char *name)
{
	const size_t top = strlen("/run/");

	return !strncmp(name, "/run/", top) &&
	       json_object_getn(covered, name + top, strcspn(name + top, "/"));
}

static void remove_at(int above, const char *last, ino_t inode, bool empty)
{
	struct stat st;

	if (above >= 0 && fstatat(above, last, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_ino == inode &&
	    (!empty || !st.st_size))
		unlinkat(above, last, S_ISDIR(st.st_mode) ? AT_REMOVEDIR : 0);
}

/* Only a regular file is opened, because a named pipe's other users would notice that. */
static bool is_open(int above, const char *last)
{
	_close_ int file = openat(above, last, O_PATH | O_NOFOLLOW | O_CLOEXEC), fd = -1;
	struct stat st;

	if (fstat(file, &st) < 0 || !S_ISREG(st.st_mode))
		return false;
	fd = open(fd_path(file).text, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	return !pid_mark_unused(fd);
}

/* A directory directly below /run stays, because it is mounted for the other applications. */
static void remove_from_covers(const char *name, ino_t inode, bool empty)
{
	const struct open_how how = {.flags = O_PATH | O_DIRECTORY | O_CLOEXEC,
				     .resolve = RESOLVE_IN_ROOT | RESOLVE_NO_SYMLINKS};
	const char *last = basename(name);
	_free_ char *dir = must(strndup(name, (size_t)(last - name)));
	_close_ int above = (int)syscall(SYS_openat2, covers, dir, &how, sizeof(how));

	if (fnmatch("/run/?*/", dir, 0) == 0 && !is_open(above, last))
		remove_at(above, last, inode, empty);
}

static void remove_from_node(const char *name, ino_t inode, bool empty)
{
	const char *last;
	_close_ int above = safe_path_above(name, &last, false);

	remove_at(above, last, inode, empty);
}

/* A file of the other file system may have the same name and inode. */
void made_files_remove(const char *name, ino_t inode, bool empty)
{
	(is_in_cover(name) ? remove_from_covers : remove_from_node)(name, inode, empty);
}

/*
 * Retries on EWOULDBLOCK: the process that overwrote the file may still be exiting and hold a lease on it
 * (see pid_mark_unused()).
 */
static int open_with_retry(int above, const char *last)
{
	int fd = -1;

	for (int i = 0; above >= 0 && fd < 0 && i < TRIES && (!i || errno == EWOULDBLOCK); i++) {
		if (i)
			usleep(RETRY_US);
		fd = openat(above, last, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	}
	return fd;
}

static void restore_contents(int images, const char *name, ino_t inode, const json_t *o)
{
	json_int_t written = field_int(o, "written");
	const struct timespec times[2] = {{.tv_nsec = UTIME_OMIT},
					  {.tv_sec = written / SECOND, .tv_nsec = written % SECOND}};
	const char *last;
	_close_ int above = safe_path_above(name, &last, false);
	_close_ int fd = open_with_retry(above, last);
	_close_ int was = openat(images, MADE_FILES_WAS, O_RDONLY | O_CLOEXEC);
	struct stat st;

	if (fd < 0 || was < 0 || fstat(fd, &st) < 0 || st.st_ino != inode || ftruncate(fd, 0) < 0)
		return;
	copy_range(fd, was, field_int(o, "at"), field_int(o, "size"));
	futimens(fd, times);
}

/* A truncated last line is ignored, because the change that it describes was never made. */
static void undo(int images, const char *line)
{
	json_t *o = json_loads(line, 0, nullptr);
	const char *name = field_string(o, "name");
	ino_t inode = (ino_t)field_int(o, "inode");

	if (name && json_object_get(o, "size"))
		restore_contents(images, name, inode, o);
	else if (name)
		made_files_remove(name, inode, field_true(o, "empty"));
	json_decref(o);
}

void made_files_undo(const char *images)
{
	_close_ int dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int fd = dir < 0 ? -1 : openat(dir, MADE_FILES, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	FILE *f = fd < 0 ? nullptr : fdopen(fd, "r");
	_free_ char *line = nullptr;
	size_t room = 0;

	while (f && getline(&line, &room, f) > 0)
		undo(dir, line);
	if (f)
		fclose(f);
	made_files_forget(images);
}

void made_files_forget(const char *images)
{
	_close_ int dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (dir >= 0 && unlinkat(dir, MADE_FILES, 0) == 0)
		unlinkat(dir, MADE_FILES_WAS, 0);
}
