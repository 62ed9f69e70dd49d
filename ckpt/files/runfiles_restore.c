// SPDX-License-Identifier: GPL-2.0
/*
 * Creates files on the target node before CRIU opens them: the runtime files saved by runfiles.c, and the
 * logs, PID files, lock files and directories found by needs_files.c. Regular files are left to runfiles_regular.c.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ckpt/files/runfiles.h"
#include "ckpt/files/runfiles_making.h"
#include "ckpt/files/owners.h"
#include "ckpt/files/paths.h"
#include "ckpt/root/volume.h"
#include "userland/lib/bpf/inspect/open_sockets.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/appfiles/acls.h"
#include "userland/lib/appfiles/made_files.h"
#include "userland/lib/appfiles/made_journal.h"
#include "userland/lib/appfiles/made_mark.h"
#include "userland/lib/appfiles/pid_mark.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/text/format.h"

/* Accepts a JSON object, or one of the arrays that needs.c writes. */
static bool read_how(json_t *o, struct how *h)
{
	json_t *whose = json_is_array(o) ? json_array_get(o, 4) : json_object_get(o, "above");

	*h = (struct how){.text = json_string_value(json_array_get(o, 3)),
			  .link = field_string(o, "link"),
			  .acls = json_array_get(o, 5) ?: json_object_get(o, "acls"),
			  .closed = field_true(o, "closed"),
			  .mode = json_object_get(o, "link") ? S_IFLNK : 0,
			  .kept = field_true(o, "keep"),
			  .of_unit = field_true(o, "of_unit"),
			  .numbered = field_true(o, "numbered"),
			  .staging = field_string(o, "staging"),
			  .same_as = field_string(o, "same_as"),
			  .inode = field_int(o, "inode"),
			  .born = field_int(o, "born"),
			  .at = field_int(o, "at"),
			  .size = field_int(o, "size"),
			  .written = field_int(o, "written")};
	h->whose = (uid_t)json_integer_value(whose);
	h->anywhere = !h->whose;
	return json_is_array(o) ? json_unpack(o, "[iii]", &h->mode, &h->uid, &h->gid) == 0
				: json_unpack(o, "{s?i si si}", "mode", &h->mode, "uid", &h->uid, "gid",
					      &h->gid) == 0 &&
					  h->mode;
}

/* The source would remove the entry, although this node has no copy. A takeover has no source to roll back to. */
static int refuse_unless_takeover(struct making *m, const char *name, const char *why)
{
	if (!m->is_takeover)
		return refuse(m, name, why);
	report_lost(m, name);
	return 0;
}

/* ---- directories, symlinks and named pipes ---- */

/*
 * Tries to create the entry with its owner's credentials. In a directory that the user owns, the user could
 * swap the entry between creation by root and chown(). That race does not exist in a directory owned by
 * root. A directory that its owner has made read-only is writable for that moment.
 */
static int make_as(int above, const char *last, const struct how *h, mode_t mode)
{
	constexpr mode_t NEEDED = S_IWUSR | S_IXUSR;
	struct stat in;
	const bool is_read_only = h->uid && fstat(above, &in) == 0 && in.st_uid == (uid_t)h->uid &&
				  ~in.st_mode & NEEDED;
	mode_t mask = umask(0);
	int err;

	if (is_read_only)
		chmod(fd_path(above).text, (in.st_mode & ALLPERMS) | NEEDED);
	setfsgid((gid_t)h->gid);
	setfsuid((uid_t)h->uid);
	if (h->link)
		err = symlinkat(h->link, above, last) < 0 ? errno : 0;
	else
		err = (S_ISDIR(h->mode) ? mkdirat(above, last, mode) : mkfifoat(above, last, mode)) < 0
			      ? errno
			      : 0;
	setfsuid(0);
	setfsgid(0);
	if (is_read_only)
		chmod(fd_path(above).text, in.st_mode & ALLPERMS);
	umask(mask);
	return err;
}

/*
 * Opens a directory that exists only as a mount point for another application (home_place.c). Returns -1
 * for any other directory.
 */
static int open_unused(int above, const char *last)
{
	_close_ int fd = openat(above, last, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	struct stat st;

	return fd >= 0 && fstat(fd, &st) == 0 && !st.st_uid && (st.st_mode & ALLPERMS) == STREAMS_MADE
		       ? take_fd(fd)
		       : -1;
}

/* An earlier run may have set another owner or mode. A user who can swap the directory gets no new owner for it. */
static void update_leftover_dir(int above, const struct stat *in, const char *last, const struct how *h)
{
	_close_ int fd = openat(above, last, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	struct stat st;

	if (fd < 0 || fstat(fd, &st) < 0 ||
	    (!h->acls && st.st_mode == (mode_t)h->mode && st.st_uid == (uid_t)h->uid &&
	     st.st_gid == (gid_t)h->gid))
		return;
	if ((runtime_dir_is_root_only(in) || st.st_uid == (uid_t)h->uid) &&
	    made_is_leftover(fd, created_files_get_app_name(), h->of_unit))
		set_permissions(fd, h, ALLPERMS);
}

/* A new entry inherits its parent's default ACL and perhaps its group. The parent's owner may have swapped it already. */
static void correct_new_entry(int above, const char *last, const struct how *h, mode_t allowed)
{
	_close_ int fd = openat(above, last, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	struct stat st;

	if (fstat(fd, &st) == 0 && st.st_uid == (uid_t)h->uid && !((st.st_mode ^ (mode_t)h->mode) & S_IFMT) &&
	    (!S_ISDIR(st.st_mode) || is_empty_directory_at(above, last)))
		set_permissions(fd, h, allowed);
}

/* Returns EEXIST if the directory existed before, and otherwise the result of make_as(). */
static int ensure_dir(int above, const struct stat *in, const char *last, const struct how *h,
		      const char *app)
{
	mode_t mode = (mode_t)h->mode & ALLPERMS;
	int err = make_as(above, last, h, mode);
	_close_ int fd = -1;

	if (err == EEXIST)
		fd = open_unused(above, last);
	else if (err == EACCES && runtime_dir_is_root_only(in) && mkdirat(above, last, 0700) == 0)
		fd = openat(above, last, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fd >= 0)
		set_permissions(fd, h, ALLPERMS);
	if (!err) {
		correct_new_entry(above, last, h, ALLPERMS);
		fd = openat(above, last, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	}
	if (fd >= 0)
		fsetxattr(fd, RUNFILES_MADE_DIR, app, strlen(app), 0);
	else if ((fd = openat(above, last, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)) >= 0 &&
		 !runtime_dir_is_marked_for(fd, app))
		fremovexattr(fd, RUNFILES_MADE_DIR); /* several applications use the directory, so it stays */
	return err;
}

/* The source would remove the entry, and all that is below it, although this node has no copy. */
static int refuse_if_full(struct making *m, const char *name, int err)
{
	return err == ENOSPC || err == EDQUOT ? refuse(m, name, strerror(err)) : 0;
}

static void mark_as_kept(int above, const char *last)
{
	_close_ int fd = openat(above, last, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	fremovexattr(fd, RUNFILES_MADE_DIR);
	fsetxattr(fd, RUNFILES_KEPT_DIR, "", 0, 0);
}

/* The directory exists only because other programs reach the application's sockets in it, so it is the application's own. */
static void reclaim_dir(int above, const char *last, const struct how *h)
{
	_close_ int fd = openat(above, last, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	const char *app = created_files_get_app_name();

	if (fgetxattr(fd, RUNFILES_COVER_DIR, nullptr, 0) == 0)
		fsetxattr(fd, RUNFILES_MADE_DIR, app, strlen(app), 0);
	if (runtime_dir_is_marked_for(fd, app) || made_app_is_fd(fd, app))
		made_mark_set(fd, (uint64_t)h->inode, h->born);
}

static int make_dir(struct making *m, const char *name, int above, const struct stat *in, const char *last,
		    const struct how *h)
{
	const int err = ensure_dir(above, in, last, h, created_files_get_app_name());
	struct stat st;

	if (err == EEXIST)
		update_leftover_dir(above, in, last, h);
	else if (h->inode && fstatat(above, last, &st, AT_SYMLINK_NOFOLLOW) == 0)
		json_array_append_new(m->dirs, json_pack("[sI]", name, (json_int_t)st.st_ino));
	else if (h->closed && !h->kept && refuse_unless_takeover(m, name, strerror(err)))
		return -EEXIST;
	if (h->kept)
		mark_as_kept(above, last);
	else if (err == EEXIST && h->inode)
		reclaim_dir(above, last, h);
	if (h->inode) /* the directory stays the application's even if it has survived an earlier visit */
		json_array_append_new(m->files, json_string(name));
	return refuse_if_full(m, name, err);
}

void runtime_files_create_dir_if_missing(const char *app, const char *path, mode_t mode, uid_t uid, gid_t gid)
{
	const struct how h = {.mode = (int)mode, .uid = (int)uid, .gid = (int)gid};
	const char *last;
	_close_ int above = safe_path_above(path, &last, false);
	struct stat in;

	if (above >= 0 && fstat(above, &in) == 0)
		ensure_dir(above, &in, last, &h, app);
}

static void note_made(struct making *m, const char *name, const struct stat *st)
{
	made_files_add(m->images, name, st->st_ino, false);
	json_array_append_new(m->files, json_string(name));
}

int runtime_files_create_symlink(int above, const char *last, const char *text, uid_t uid, gid_t gid)
{
	const int err =
		make_as(above, last, &(struct how){.uid = (int)uid, .gid = (int)gid, .link = text}, 0);
	struct stat in;

	if (err != EACCES || fstat(above, &in) < 0 || !runtime_dir_is_root_only(&in) ||
	    symlinkat(text, above, last) < 0)
		return err;
	return fchownat(above, last, uid, gid, AT_SYMLINK_NOFOLLOW) < 0 ? errno : 0;
}

/* In a cover that another application of the home has too, this application's proxy socket is mounted on the file. */
static void remove_proxy(const char *name, int above, const char *last)
{
	while (streams_is_proxy_file(name) && unlinkat(above, last, 0) < 0 && errno == EBUSY) {
		_close_ int file = openat(above, last, O_PATH | O_NOFOLLOW | O_CLOEXEC);

		if (umount2(fd_path(file).text, MNT_DETACH) < 0)
			return;
	}
}

/*
 * An existing entry is left alone, unless it is a link of an earlier run that has another target, or the mount point of a
 * proxy socket, through which another application has used the link. Where any user can create
 * the name on the source, as in /tmp, the link does not replace another user's. Returns 0 if the link is there, or an errno.
 */
static int ensure_link(struct making *m, const char *name, int above, const struct stat *in, const char *last,
		       const struct how *h)
{
	_close_ int old = openat(above, last, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	char target[PATH_MAX] = "";
	struct stat st;
	int err;

	if (old >= 0 && readlinkat(old, "", target, sizeof(target) - 1) > 0 && strcmp(target, h->link) &&
	    fstat(old, &st) == 0 && (runtime_dir_is_root_only(in) || st.st_uid == (uid_t)h->uid) &&
	    is_leftover(old, h))
		unlinkat(above, last, 0);
	remove_proxy(name, above, last);
	err = runtime_files_create_symlink(above, last, h->link, (uid_t)h->uid, (gid_t)h->gid);
	if (!err && fstatat(above, last, &st, AT_SYMLINK_NOFOLLOW) == 0)
		made_files_add(m->images, name, st.st_ino, false);
	return strcmp(target, h->link) ? err : 0;
}

static int make_link(struct making *m, const char *name, int above, const struct stat *in, const char *last,
		     const struct how *h)
{
	_free_ char *other = must_format("%s" MADE_CONFLICT, name);
	int err = ensure_link(m, name, above, in, last, h);

	if (!err) {
		json_array_append_new(m->files, json_string(name));
		return 0;
	}
	report_lost(m, name);
	if (err == EEXIST && h->closed)
		err = ensure_link(m, other, above, in, strrchr(other, '/') + 1, h);
	return refuse_if_full(m, name, err)
		       ?: err && h->closed ? refuse_unless_takeover(m, name, strerror(err))
					   : 0;
}

/* Returns true if some process has either end of the FIFO open, or waits in open(). */
static bool pipe_is_used(int above, const char *last)
{
	_close_ int file = openat(above, last, O_PATH | O_NOFOLLOW | O_CLOEXEC);

	return file < 0 || open_sockets_pipe_flags(file, OPEN_PIPE_READER);
}

static int make_pipe(struct making *m, const char *name, int above, const struct stat *in, const char *last,
		     const struct how *h)
{
	mode_t mode = (mode_t)h->mode & ACCESSPERMS;
	int err = make_as(above, last, h, mode);
	struct stat st;

	if (err == EACCES && runtime_dir_is_root_only(in)) {
		err = mkfifoat(above, last, 0600) < 0 ? errno : 0;
		if (!err && (fchownat(above, last, (uid_t)h->uid, (gid_t)h->gid, AT_SYMLINK_NOFOLLOW) < 0 ||
			     fchmodat(above, last, mode, AT_SYMLINK_NOFOLLOW) < 0))
			err = errno;
	}
	if (!err && fstatat(above, last, &st, AT_SYMLINK_NOFOLLOW) == 0) {
		correct_new_entry(above, last, h, ACCESSPERMS);
		note_made(m, name, &st);
	}
	if (err && err != EEXIST && h->closed)
		return refuse(m, name, strerror(err));
	if (err == EEXIST && h->closed && json_object_get(m->home_pipes, name)) /* it is an inlet */
		json_array_append_new(m->files, json_string(name));
	if (err != EEXIST || h->closed)
		return 0; /* CRIU reports the FIFO if it is missing */
	/* A stale FIFO is reused. */
	if (fstatat(above, last, &st, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISFIFO(st.st_mode) ||
	    st.st_uid != (uid_t)h->uid || pipe_is_used(above, last))
		return refuse(m, name, "this path is in use by another program on the target node");
	return 0;
}

/*
 * Reads the attributes and stats the parent directory. Returns false if the file must not be created: a
 * file from one user's directory is not put into another user's directory of the same name.
 */
static bool read_attrs_and_parent(json_t *o, int above, struct how *h, struct stat *in)
{
	return above >= 0 && read_how(o, h) && fstat(above, in) == 0 &&
	       (h->anywhere || in->st_uid == h->whose || (h->uid && in->st_uid == (uid_t)h->uid));
}

/* Returns true if ssi-streams keeps the FIFO on the source and creates it on the target (pipes.c). */
static bool is_relayed_pipe(int images, json_t *o)
{
	char name[32];

	snprintf(name, sizeof(name), STREAMS_PIPE, (unsigned int)field_int(o, "inode"));
	return S_ISFIFO(field_int(o, "mode")) && !field_true(o, "closed") &&
	       faccessat(images, name, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

static int make_one(struct making *m, const char *name, json_t *o)
{
	const char *last;
	_close_ int above = safe_path_above(name, &last, false);
	struct stat in;
	struct how h;

	if (!read_attrs_and_parent(o, above, &h, &in)) /* CRIU reports a missing open file */
		return field_true(o, "closed") ? refuse_unless_takeover(m, name,
									"its directory is missing or belongs "
									"to another user on the target node")
					       : 0;
	if (is_relayed_pipe(m->images, o))
		return 0;
	if (S_ISDIR(h.mode))
		return make_dir(m, name, above, &in, last, &h);
	if (h.link)
		return make_link(m, name, above, &in, last, &h);
	if (S_ISFIFO(h.mode))
		return make_pipe(m, name, above, &in, last, &h);
	return runtime_file_make_regular(m, name, above, last, &h);
}

/* ---- size limit: overwritten content is kept in memory until the program runs ---- */

static off_t overwritten_size(const struct making *m, const char *name, json_t *o)
{
	const char *last;
	_close_ int above = safe_path_above(name, &last, false);
	struct stat in;
	struct how h;

	if (!read_attrs_and_parent(o, above, &h, &in) || !S_ISREG(h.mode))
		return 0;
	return runtime_file_overwritten_size(m, name, above, last, &h);
}

static int check_overwritten_size(struct making *m, json_t *all)
{
	off_t kept = 0, size, largest = 0;
	const char *name, *of = "";
	json_t *how;

	json_object_foreach(all, name, how)
	{
		size = overwritten_size(m, name, how);
		kept += size;
		if (size <= largest)
			continue;
		largest = size;
		of = name;
	}
	if (kept <= MADE_FILES_KEPT_MAX)
		return 0;
	refuse(m, of, "the existing file has grown too large to be overwritten safely");
	return -EFBIG;
}

/* ---- entry points ---- */

static json_t *load(const char *images, const char *name)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", images, name);
	return json_load_file(path, 0, nullptr) ?: json_object();
}

/*
 * The list of lock and PID files was made before the freeze. An empty temporary file looks like a lock file,
 * and the application may have filled, closed or removed it since.
 */
static void drop_closed_marks(json_t *early, int images)
{
	_cleanup_(file_owners_free) struct saved_file_owners open_files = {0};
	bool loaded = false;
	const char *name;
	struct how h;
	void *next;
	json_t *o;

	json_object_foreach_safe(early, next, name, o)
	{
		if (!read_how(o, &h) || !h.text || S_ISDIR(h.mode))
			continue;
		if (!loaded && file_owners_load_from_images(&open_files, images) < 0)
			return;
		loaded = true;
		if (file_owners_check_against_saved_owner(&open_files, name, &(struct stat){0}, false) ==
		    -ENOENT)
			json_object_del(early, name);
	}
}

/* The rollback removes entries in the order of the log, so a directory must follow its entries. */
static void log_directories(const struct making *m)
{
	const char *name;
	json_int_t inode;

	for (size_t i = json_array_size(m->dirs); i--;)
		if (json_unpack(json_array_get(m->dirs, i), "[sI]", &name, &inode) == 0)
			made_files_add(m->images, name, (ino_t)inode, false);
}

/* Merges both lists. The second takes precedence because it was written during the freeze. */
int ckpt_create_target_runtime_files(const char *images, bool is_takeover, char error[CKPT_ERROR_MAX])
{
	json_t *all = load(images, CKPT_LOGS_FILE), *late = load(images, RUNFILES_FILE), *how;
	struct making m = {.files = json_array(),
			   .dirs = json_array(),
			   .inodes = json_object(),
			   .home_pipes = load(images, STREAMS_HOME_PIPES),
			   .is_takeover = is_takeover,
			   .error = error};
	const char *name;
	int err;

	m.images = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	unlinkat(m.images, RUNFILES_LOST, 0);
	drop_closed_marks(all, m.images);
	json_object_update(all, late);
	m.contents = openat(m.images, RUNFILES_CONTENTS, O_RDONLY | O_CLOEXEC);
	err = check_overwritten_size(&m, all);
	json_object_foreach(all, name, how)
	{
		err = err ?: make_one(&m, name, how);
	}
	log_directories(&m);
	created_files_add_paths(m.files);
	if (m.renamed && fclose(m.renamed) != 0)
		err = refuse(&m, images, strerror(errno));
	close_fd(&m.contents);
	close_fd(&m.images);
	json_decref(m.files);
	json_decref(m.dirs);
	json_decref(m.inodes);
	json_decref(m.home_pipes);
	json_decref(late);
	json_decref(all);
	return err;
}

char *runtime_files_read_lost_path(const char *images)
{
	char path[PATH_MAX];
	_close_ int fd = -1;
	ssize_t n;

	snprintf(path, sizeof(path), "%s/" RUNFILES_LOST, images);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	n = fd < 0 ? -1 : read(fd, path, sizeof(path));
	return n < 0 ? nullptr : must(strndup(path, (size_t)n));
}

/*
 * Returns true if another program has opened the file since the check in runfiles_in_use.c. The application's
 * own processes have already exited. Opening a named pipe would wake a writer that waits for a reader.
 */
static bool is_used(const char *name)
{
	const char *last;
	_close_ int above = safe_path_above(name, &last, false);
	struct stat st;

	if (above < 0 || fstatat(above, last, &st, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISREG(st.st_mode))
		return false;
	_close_ int fd = openat(above, last, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

	return fd >= 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && !pid_mark_unused(fd);
}

/* Removes the entries in reverse order, so that directories are empty when their turn comes. */
void ckpt_remove_source_runtime_files(const char *images, const char *app, const char *home)
{
	json_t *went = load(images, RUNFILES_FILE), *names = json_array(), *o;
	json_auto_t *home_pipes = load(images, STREAMS_HOME_PIPES);
	_close_ int dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const char *name;

	json_object_foreach(went, name, o) json_array_append_new(names, json_string(name));
	for (size_t i = json_array_size(names); i--;) {
		name = json_string_value(json_array_get(names, i));
		o = json_object_get(went, name);
		if (json_object_get(o, "inode") && !json_object_get(o, "keep") && !is_used(name) &&
		    !is_relayed_pipe(dir, o) && !json_object_get(home_pipes, name) &&
		    !(json_object_get(o, "link") && streams_keeps_link(app, home, name)))
			made_files_remove(name, (ino_t)field_int(o, "inode"), false);
	}
	json_decref(names);
	json_decref(went);
}
