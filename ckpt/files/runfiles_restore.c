// SPDX-License-Identifier: GPL-2.0
/*
 * Creates files on the target node before CRIU opens them: the runtime files saved by runfiles.c, and the
 * logs, PID files, lock files and directories found by needs_files.c.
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
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ckpt/files/runfiles.h"
#include "ckpt/files/runfiles_stream.h"
#include "ckpt/files/owners.h"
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
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/text/format.h"

#define OTHER_NAMES 100
#define SECOND	    1000000000

/* Attributes of a file to create. */
struct how {
	int mode, uid, gid;
	uid_t whose;	     /* owner of the parent directory on the source */
	bool anywhere;	     /* the parent directory may have any owner */
	const char *text;    /* content of a PID or lock file, otherwise NULL */
	const char *link;    /* target of a symlink, otherwise NULL */
	json_t *acls;	     /* see acls.h */
	bool closed;	     /* no process has the file open */
	bool kept;	     /* the source keeps it, because it may be another program's */
	bool of_unit;	     /* see created_file_is_of_unit() */
	bool numbered;	     /* see runtime_file_is_named_after_pid() */
	const char *staging; /* see runfiles_stream.h; NULL if the content is in the images */
	const char *same_as; /* an earlier entry that is a hard link to this file, or NULL */
	int content;	     /* the fd that has the content at the offset `at` */
	json_int_t inode, born, at, size, written;
};

struct making {
	FILE *renamed; /* RUNFILES_NAMES; NULL until first used */
	int images, contents;
	json_t *files;	    /* paths of the runtime files that are now here */
	json_t *dirs;	    /* [path, inode] of the application's directories that were created */
	json_t *inodes;	    /* the inode of each regular file in `files` */
	json_t *home_pipes; /* STREAMS_HOME_PIPES */
	bool is_takeover;
	char *error;
};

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

static int refuse(struct making *m, const char *name, const char *why)
{
	snprintf(m->error, CKPT_ERROR_MAX, "%.900s: %s", name, why);
	return -EEXIST;
}

static void report_lost(const struct making *m, const char *name)
{
	_close_ int fd = openat(m->images, RUNFILES_LOST, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	if (fd >= 0)
		dprintf(fd, "%s", name);
}

/* The source would remove the entry, although this node has no copy. A takeover has no source to roll back to. */
static int refuse_unless_takeover(struct making *m, const char *name, const char *why)
{
	if (!m->is_takeover)
		return refuse(m, name, why);
	report_lost(m, name);
	return 0;
}

static bool is_leftover(int fd, const struct how *h)
{
	return h->inode && made_is_leftover(fd, created_files_get_app_name(), h->of_unit);
}

/* Where an ACL cannot be set, only the owner gets access, because the mode alone may admit more users. */
static void set_permissions(int fd, const struct how *h, mode_t allowed)
{
	if (fchownat(fd, "", (uid_t)h->uid, (gid_t)h->gid, AT_EMPTY_PATH) == 0)
		chmod(fd_path(fd).text, (mode_t)h->mode & (acls_apply(fd, h->acls) ? S_IRWXU : allowed));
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

/* ---- files ------------------------------------------------------------------------------------------ */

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

static int make_file_from_content(struct making *m, const char *name, int above, const char *last,
				  struct how *h)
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
	return make_file_from_content(m, name, above, last, &h);
}

/* ---- size limit: overwritten content is kept in memory until the program runs ---- */

static off_t overwritten_size(const struct making *m, const char *name, json_t *o)
{
	const char *last;
	_close_ int above = safe_path_above(name, &last, false);
	_close_ int fd = -1, staged = -1;
	struct stat in, st;
	struct how h;

	if (!read_attrs_and_parent(o, above, &h, &in) || !S_ISREG(h.mode) || is_log(&h))
		return 0;
	fd = open_found(above, last, &st);
	staged = fd >= 0 && h.staging ? open_staged(name, &h) : -1;
	h.content = h.staging ? staged : m->contents;
	return fd >= 0 && classify_existing(fd, &st, &h) == FOUND_OURS ? st.st_size : 0;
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
