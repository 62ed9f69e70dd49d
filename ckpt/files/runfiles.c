// SPDX-License-Identifier: GPL-2.0
/*
 * Saves a program's runtime files: the files and named pipes that it created in the node-local
 * directories /run, /tmp and /var/tmp. CRIU migrates neither.
 *
 * A file counts as the program's if the program's user owns it and it was created after the program arrived
 * on this node, or if the program has created or inherited it (created.h). The copy keeps its owner, so no user
 * gains access to anything new. The target creates the files (runfiles_restore.c), and the source removes
 * them once the program runs on the target.
 */
#include "ckpt/files/runfiles.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "ckpt/files/file_checks.h"
#include "ckpt/files/runfiles_stream.h"
#include "ckpt/error.h"
#include "ckpt/job.h"
#include "ckpt/proc/fds.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/copy_range.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/appfiles/acls.h"
#include "userland/lib/appfiles/made_mark.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/image/root.h"

#define SECOND	 1000000000LL /* ns */
#define SLACK_NS 20000000     /* file timestamps lag behind the clock */

const char *runtime_file_strip_tmp_dir_prefix(const char *path)
{
	static const char *const roots[] = {"/run/", "/tmp/", "/var/tmp/", "/var/run/"};

	if (image_inner(path) || sandbox_is_private(path))
		return nullptr;
	for (size_t i = 0; i < ARRAY_SIZE(roots); i++)
		if (strncmp(path, roots[i], strlen(roots[i])) == 0)
			return path + strlen(roots[i]);
	return nullptr;
}

static pid_t viewer;

void runtime_files_look_through(pid_t init)
{
	viewer = init;
}

/* Returns the root of the covers if the application has one at the path or above it, and otherwise -1. */
static int open_covers_of(const char *path)
{
	const size_t below = strlen("/run/");
	_free_ char *root = nullptr, *top = nullptr;
	_close_ int covers = -1;
	struct stat own, seen;

	if (!viewer || strncmp(path, "/run/", below))
		return -1;
	root = must_format("/proc/%d/root" HOME_NAMES_TMPFS, viewer);
	top = must_format("/proc/%d/root%.*s", viewer, (int)(below + strcspn(path + below, "/")), path);
	covers = open(root, O_PATH | O_DIRECTORY | O_CLOEXEC);
	return faccessat(covers, HOME_NAMES_APPS, F_OK, 0) == 0 && fstat(covers, &own) == 0 &&
			       lstat(top, &seen) == 0 && S_ISDIR(seen.st_mode) && own.st_dev == seen.st_dev
		       ? take_fd(covers)
		       : -1;
}

int runtime_file_open_parent(const char *path, const char **last)
{
	const struct open_how how = {.flags = O_PATH | O_DIRECTORY | O_CLOEXEC,
				     .resolve = RESOLVE_IN_ROOT | RESOLVE_NO_SYMLINKS};
	_close_ int covers = open_covers_of(path);
	_free_ char *dir = nullptr;
	int above;

	if (covers < 0)
		return safe_path_above(path, last, false);
	*last = strrchr(path, '/') + 1;
	dir = must(strndup(path, (size_t)(*last - path)));
	above = (int)syscall(SYS_openat2, covers, dir, &how, sizeof(how));
	return above < 0 ? -errno : above;
}

bool runtime_file_stat_with_parent(const char *path, struct stat *in, struct stat *st)
{
	const char *last;
	_close_ int above = runtime_file_open_parent(path, &last);

	return above >= 0 && strcmp(last, "..") != 0 && fstat(above, in) == 0 &&
	       fstatat(above, last, st, AT_SYMLINK_NOFOLLOW) == 0;
}

void runtime_file_for_each_parent_dir(const char *path, runfiles_dir_fn *fn, void *arg)
{
	const char *at = runtime_file_strip_tmp_dir_prefix(path);
	char dir[PATH_MAX];
	struct stat in, st;

	for (; at && (at = strchr(at, '/')); at++) {
		if (at[-1] == '/')
			continue;
		snprintf(dir, sizeof(dir), "%.*s", (int)(at - path), path);
		if (!runtime_file_stat_with_parent(dir, &in, &st) || !S_ISDIR(st.st_mode))
			return;
		fn(arg, dir, &in, &st);
	}
}

/* ---- ownership ---- */

bool runtime_file_is_on_local_fs(int fd)
{
	static const long types[] = {TMPFS_MAGIC,	EXT4_SUPER_MAGIC,      XFS_SUPER_MAGIC,
				     BTRFS_SUPER_MAGIC, OVERLAYFS_SUPER_MAGIC, F2FS_SUPER_MAGIC,
				     RAMFS_MAGIC};
	struct statfs fs;

	for (size_t i = 0; fstatfs(fd, &fs) == 0 && i < ARRAY_SIZE(types); i++)
		if (fs.f_type == types[i])
			return true;
	return false;
}

/* A restore may have overwritten a file that predates the application, so its mark is checked as well. */
static bool exists_since(int fd, int64_t since_ns, int64_t slack_ns)
{
	struct made_mark m;

	return runtime_file_birth_time_ns(fd) >= since_ns - slack_ns ||
	       (made_mark_read_fd(fd, &m) && m.since >= since_ns);
}

bool runtime_file_is_younger(int fd, int64_t since_ns)
{
	return exists_since(fd, since_ns, SLACK_NS);
}

/*
 * The timestamp of a file that was created around the application's start does not show which came first. A search also
 * finds the directories that other programs have created since.
 */
bool runtime_file_is_own(int fd, const char *path, const struct created_tmp_file_list *c)
{
	int64_t slack = json_object_get(c->paths, path) ? SLACK_NS + c->set_back_ns
			: c->incomplete			? SLACK_NS
							: 0;

	return (exists_since(fd, c->since_ns, slack) && !created_file_is_listed(c->found, path, fd)) ||
	       created_file_is_listed(c->earlier, path, fd);
}

static void require_root_only(void *is_so, const char *dir, const struct stat *in, const struct stat *st)
{
	*(bool *)is_so &= runtime_dir_is_root_only(in);
}

bool runtime_file_is_placed_by_root(const char *path, const struct stat *in)
{
	bool is_so = runtime_dir_is_root_only(in);

	runtime_file_for_each_parent_dir(path, require_root_only, &is_so);
	return is_so;
}

static void find_private(void *found, const char *dir, const struct stat *in, const struct stat *st)
{
	*(bool *)found |= (st->st_mode & (S_IXGRP | S_IXOTH)) != (S_IXGRP | S_IXOTH);
}

bool runtime_file_may_be_secret(const char *path, const struct stat *in)
{
	bool is_private = false;

	runtime_file_for_each_parent_dir(path, find_private, &is_private);
	return is_private && !runtime_file_is_placed_by_root(path, in);
}

int runtime_file_open_if_eligible(const char *path, const struct stat *st, uid_t user,
				  const struct created_tmp_file_list *created, struct stat *in)
{
	const char *last;
	_close_ int above = -1, fd = -1;
	struct stat there;
	bool is_eligible;

	if (!runtime_file_strip_tmp_dir_prefix(path) || !st->st_nlink ||
	    !(S_ISREG(st->st_mode) || S_ISFIFO(st->st_mode)))
		return -1;
	above = runtime_file_open_parent(path, &last);
	fd = above < 0 ? -1 : openat(above, last, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0 || fstat(above, in) < 0 || fstat(fd, &there) < 0 || there.st_ino != st->st_ino ||
	    there.st_dev != st->st_dev || !runtime_file_is_on_local_fs(fd))
		return -1;
	if (!created_file_is_listed(created->paths, path, fd))
		is_eligible = st->st_uid == user && st->st_nlink == 1 &&
			      runtime_file_is_own(fd, path, created);
	else
		is_eligible = st->st_uid == user || (runtime_file_is_own(fd, path, created) &&
						     (!user || !runtime_file_may_be_secret(path, in)));
	return is_eligible ? take_fd(fd) : -1;
}

bool runtime_file_is_named_after_pid(const char *path, pid_t pid)
{
	const char *last = strrchr(path, '/') + 1;
	size_t digits = strspn(last, "0123456789");
	const char *rest = last + digits;

	return digits && (!*rest || (*rest == '.' && !rest[1 + strspn(rest + 1, "0123456789")])) &&
	       strtol(last, nullptr, 10) == process_pid_in_own_namespace(pid);
}

/* ---- saving to the image directory ---- */

static int open_contents(struct runtime_files_save_state *b)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" RUNFILES_CONTENTS, b->images);
	if (b->contents < 0)
		b->contents = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	return b->contents < 0 ? -errno : 0;
}

static void put_dir(void *arg, const char *dir, const struct stat *in, const struct stat *st)
{
	struct runtime_files_save_state *b = arg;

	if (!json_object_get(b->list, dir) && !files_path_is_in_data_dirs(b->data, dir))
		json_object_set_new(b->list, dir,
				    json_pack("{si si si si so*}", "mode", (int)st->st_mode, "uid",
					      (int)st->st_uid, "gid", (int)st->st_gid, "above",
					      (int)in->st_uid, "acls", acls_read(dir)));
}

/* Copies a whole file. Its writers are frozen. */
static int copy_contents(struct runtime_files_save_state *b, int from, off_t size)
{
	int err = open_contents(b);
	_close_ int fd = -1;

	if (err)
		return err;
	fd = open(fd_path(from).text,
		  O_RDONLY | O_NONBLOCK | O_CLOEXEC); /* do not wait for another program's lease */
	if (fd < 0)
		return -errno;
	err = copy_range(b->contents, fd, 0, size);
	if (err)
		lseek(b->contents, b->bytes, SEEK_SET);
	b->bytes += err ? 0 : size;
	return err;
}

/* Sets the fields of the entry `o` that say where the target finds the content. */
static int save_contents(struct runtime_files_save_state *b, const struct ckpt_used_file *f, int fd,
			 json_t *o)
{
	json_t *staging = b->staging && created_file_is_listed(b->created.paths, f->name, fd)
				  ? runtime_stream_find_staging(b->staging, f->name)
				  : nullptr;
	char inode[48];
	json_t *first;
	int err = 0;

	snprintf(inode, sizeof(inode), "%ju:%ju", (uintmax_t)f->st.st_dev, (uintmax_t)f->st.st_ino);
	first = json_object_get(b->linked, inode);
	json_object_set(o, "staging", staging);
	json_object_set(o, "same_as", first);
	if (staging)
		json_object_set_new(o, "at", json_integer(0));
	else if (first && !json_object_get(json_object_get(b->list, json_string_value(first)), "staging"))
		json_object_set(o, "at",
				json_object_get(json_object_get(b->list, json_string_value(first)), "at"));
	else if (b->shadow && f->st.st_size > RUNFILES_SHADOW_BYTES - b->bytes)
		err = -EFBIG;
	else
		err = copy_contents(b, fd, f->st.st_size);
	if (!err && !first && f->st.st_nlink > 1) {
		b->linked = b->linked ?: json_object();
		json_object_set_new(b->linked, inode, json_string(f->name));
	}
	return err;
}

bool runtime_dir_is_marked_for(int dir, const char *app)
{
	char name[NAME_MAX + 1] = "";

	return getxattr(fd_path(dir).text, RUNFILES_MADE_DIR, name, NAME_MAX) > 0 && !strcmp(name, app);
}

static bool is_kept_dir(int dir)
{
	return getxattr(fd_path(dir).text, RUNFILES_KEPT_DIR, nullptr, 0) == 0 ||
	       (getxattr(fd_path(dir).text, RUNFILES_COVER_DIR, nullptr, 0) == 0 &&
		!runtime_dir_is_marked_for(dir, created_files_get_app_name()));
}

/*
 * A file that the application has only renamed or found may be another program's, and is kept. So is the copy of such a
 * directory, because that program may have started on this node since. Root removes no file of another user for it.
 */
static bool must_be_kept(const struct runtime_files_save_state *b, const struct ckpt_used_file *f, int fd)
{
	return !runtime_file_is_own(fd, f->name, &b->created) || (f->user && f->user != f->st.st_uid) ||
	       (S_ISDIR(f->st.st_mode) && is_kept_dir(fd));
}

static json_t *describe(const struct runtime_files_save_state *b, const struct ckpt_used_file *f, int fd,
			const struct stat *in)
{
	return json_pack("{si si si si sI sI sI sI sI so* so* so*}", "mode", (int)f->st.st_mode, "uid",
			 (int)f->st.st_uid, "gid", (int)f->st.st_gid, "above", (int)in->st_uid, "inode",
			 (json_int_t)f->st.st_ino, "born", (json_int_t)runtime_file_birth_time_ns(fd), "at",
			 (json_int_t)b->bytes, "size", (json_int_t)f->st.st_size, "written",
			 (json_int_t)(f->st.st_mtim.tv_sec * SECOND + f->st.st_mtim.tv_nsec), "keep",
			 must_be_kept(b, f, fd) ? json_true() : nullptr, "of_unit",
			 created_file_is_of_unit(&b->created, f->name) ? json_true() : nullptr, "acls",
			 acls_read(fd_path(fd).text));
}

static void mark(int fd, json_t *o)
{
	if (field_true(o, "keep"))
		made_app_set_until_written(fd, created_files_get_app_name());
	else
		made_app_set(fd, created_files_get_app_name());
}

/* Steals `o`. Parents come first in the list, which is the order in which the target creates the entries. */
static void put_entry(struct runtime_files_save_state *b, const char *path, json_t *o)
{
	b->list = b->list ?: json_object();
	runtime_file_for_each_parent_dir(path, put_dir, b);
	json_object_set_new(b->list, path, o);
}

static void put_found(struct runtime_files_save_state *b, const struct ckpt_used_file *f, int fd,
		      const struct stat *in)
{
	json_t *o = describe(b, f, fd, in);
	int err;

	json_object_set_new(o, "numbered", json_boolean(runtime_file_is_named_after_pid(f->name, f->pid)));
	put_entry(b, f->name, o);
	if (!S_ISREG(f->st.st_mode))
		return;
	mark(fd, o);
	err = save_contents(b, f, fd, o);
	if (err)
		snprintf(b->wrong, sizeof(b->wrong), "cannot migrate runtime file %.160s: %s", f->name,
			 strerror(-err));
}

/* The entry of a symlink has no "mode". */
static bool describe_link(json_t *o, int fd)
{
	char target[PATH_MAX];
	ssize_t n = readlinkat(fd, "", target, sizeof(target));

	json_object_del(o, "mode");
	return n > 0 && json_object_set_new(o, "link", json_stringn(target, (size_t)n)) == 0;
}

static const char *put_closed(struct runtime_files_save_state *b, const struct ckpt_used_file *f, int fd,
			      const struct stat *in)
{
	json_t *o = describe(b, f, fd, in);

	if ((S_ISLNK(f->st.st_mode) && !describe_link(o, fd)) ||
	    (S_ISREG(f->st.st_mode) && save_contents(b, f, fd, o) < 0)) {
		json_decref(o);
		return "this temporary file is not migrated, because it could not be copied";
	}
	if (S_ISREG(f->st.st_mode) || (S_ISDIR(f->st.st_mode) && !field_true(o, "keep")))
		mark(fd, o);
	json_object_set_new(o, "closed", json_true());
	put_entry(b, f->name, o);
	return nullptr;
}

void runtime_files_add_closed_files(struct runtime_files_save_state *b, struct migration_check *c)
{
	runtime_files_for_each_unsaved_created_file(b, c, put_closed);
}

/* The target may have a file of its own in place of one that the application has found and does not write. */
static bool must_be_copied(const struct runtime_files_save_state *b, const struct ckpt_used_file *f, int fd)
{
	return runtime_file_is_own(fd, f->name, &b->created) || S_ISFIFO(f->st.st_mode) ||
	       (f->fd >= 0 &&
		fds_access_mode(&(struct ckpt_process_fd){.pid = f->pid, .fd = f->fd}) != O_RDONLY);
}

/*
 * The search for outside users (runfiles_in_use.c) is not repeated here, because scanning every process on
 * the node would add to the freeze. A file that another process has opened since the check is left in place for
 * that process (ckpt_remove_source_runtime_files()).
 */
void runtime_files_add_open_file(struct runtime_files_save_state *b, const struct ckpt_used_file *f)
{
	struct stat in;
	_close_ int fd = -1;
	json_t *key;

	if (!runtime_file_strip_tmp_dir_prefix(f->name) || *b->wrong || S_ISDIR(f->st.st_mode) ||
	    json_object_get(b->list, f->name) || files_path_is_in_data_dirs(b->data, f->name))
		return;
	fd = runtime_file_open_if_eligible(f->name, &f->st, f->user, &b->created, &in);
	key = fd < 0 || !must_be_copied(b, f, fd) ? nullptr : jsonline_string(f->name, PATH_MAX);
	/* skip names that JSON cannot hold; CRIU reports them as missing */
	if (key && strcmp(json_string_value(key), f->name) == 0)
		put_found(b, f, fd, &in);
	json_decref(key);
}

static int write_list(const struct runtime_files_save_state *b, char error[CKPT_ERROR_MAX])
{
	char path[PATH_MAX];

	if (*b->wrong) {
		snprintf(error, CKPT_ERROR_MAX, "%s", b->wrong);
		return -EFBIG;
	}
	snprintf(path, sizeof(path), "%s/" RUNFILES_FILE, b->images);
	if (!json_object_size(b->list) || json_dump_file(b->list, path, JSON_COMPACT) == 0)
		return 0;
	snprintf(error, CKPT_ERROR_MAX, "cannot write %.900s", path);
	return -EIO;
}

int runtime_files_finish_saving(struct runtime_files_save_state *b, char error[CKPT_ERROR_MAX])
{
	int err = error ? write_list(b, error) : 0;

	json_decref(b->list);
	json_decref(b->linked);
	created_files_free_list(&b->created);
	close_fd(&b->contents);
	return err;
}
