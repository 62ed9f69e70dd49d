// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/pipe/pipe_path.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "ckpt/external/home_list.h"
#include "ckpt/files/runfiles.h"
#include "ckpt/job.h"
#include "userland/lib/image/root.h"
#include "userland/lib/proto/relay/local_services.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/text/format.h"
#include "userland/streams/names/aliases.h"
#include "userland/streams/names/remote.h"

struct mode {
	int mode, uid, gid;
};

/* ---- finding ---- */

static struct pipe_file stat_pipe(int at, const char *name, struct statx *st)
{
	if (statx(at, name, AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC,
		  STATX_TYPE | STATX_MODE | STATX_UID | STATX_GID | STATX_INO | STATX_BTIME, st) < 0 ||
	    !S_ISFIFO(st->stx_mode))
		return (struct pipe_file){};
	return (struct pipe_file){makedev(st->stx_dev_major, st->stx_dev_minor), st->stx_ino,
				  (uint64_t)st->stx_btime.tv_sec << 32 | st->stx_btime.tv_nsec};
}

struct pipe_file pipe_file_of(int fd)
{
	return stat_pipe(fd, "", &(struct statx){});
}

/* In a user namespace, any user can mount any directory at any path. No process can return from one, so it is checked last. */
static int open_root_of(pid_t pid)
{
	_free_ char *name = must_format("/proc/%d", pid);
	_close_ int process = open(name, O_PATH | O_CLOEXEC),
		    root = openat(process, "root", O_PATH | O_CLOEXEC);
	struct stat own, other;

	if (stat("/proc/self/ns/user", &own) == 0 &&
	    (fstatat(process, "ns/user", &other, 0) < 0 || own.st_ino != other.st_ino))
		return -1;
	return take_fd(root);
}

/* Open the first `len` characters of the path. */
static int open_part(pid_t pid, const char *path, size_t len)
{
	_free_ char *part = must(strndup(path, len ?: 1));
	_close_ int root = pid ? open_root_of(pid) : open("/", O_PATH | O_CLOEXEC);

	return image_open_direct(root, part, O_PATH);
}

static size_t parent_length(const char *path, size_t len)
{
	const char *slash = memrchr(path, '/', len);

	return slash ? (size_t)(slash - path) : 0;
}

int pipe_path_open(pid_t pid, const char *path)
{
	return open_part(pid, path, strlen(path));
}

bool pipe_path_leads_to(pid_t pid, const char *path, struct pipe_file file)
{
	_close_ int fd = pipe_path_open(pid, path);

	return pipe_file_equals(pipe_file_of(fd), file);
}

static bool stat_part(pid_t pid, const char *path, size_t len, struct stat *st)
{
	_close_ int fd = open_part(pid, path, len);

	return fstat(fd, st) == 0;
}

json_t *pipe_path_modes(pid_t pid, const char *path)
{
	json_auto_t *modes = json_array();
	struct stat st;

	for (size_t len = strlen(path); len; len = parent_length(path, len)) {
		if (!stat_part(pid, path, len, &st))
			return nullptr;
		json_array_insert_new(modes, 0, json_pack("[iii]", st.st_mode, st.st_uid, st.st_gid));
	}
	return json_incref(modes);
}

void pipe_dir_close(struct pipe_dir *d)
{
	if (d->path)
		close_fd(&d->fd);
	free(d->path);
	json_decref(d->modes);
	*d = (struct pipe_dir){};
}

json_t *pipe_path_examine(struct pipe_dir *d, pid_t pid, const char *path, struct pipe_file file)
{
	const size_t len = parent_length(path, strlen(path));
	struct statx st = {};
	json_t *modes;

	if (*path != '/')
		return nullptr;
	if (!d->path || d->pid != pid || strlen(d->path) != len || strncmp(d->path, path, len)) {
		pipe_dir_close(d);
		*d = (struct pipe_dir){pid, must(strndup(path, len)), open_part(pid, path, len)};
		d->modes = d->fd < 0 ? nullptr : pipe_path_modes(pid, d->path);
	}
	if (!d->modes || !pipe_file_equals(stat_pipe(d->fd, path + len + 1, &st), file))
		return nullptr;
	modes = json_copy(d->modes);
	json_array_append_new(modes, json_pack("[iii]", st.stx_mode, st.stx_uid, st.stx_gid));
	return modes;
}

/* Return the length of the deepest directory of the path that exists. */
static size_t stat_nearest(pid_t pid, const char *path, struct stat *st)
{
	size_t len = strlen(path);

	do
		len = parent_length(path, len);
	while (!stat_part(pid, path, len, st) && len);
	return len;
}

bool pipe_path_is_nodes(pid_t pid, const char *path)
{
	struct stat own = {}, nodes;

	return stat_part(0, path, stat_nearest(pid, path, &own), &nodes) && own.st_dev == nodes.st_dev &&
	       own.st_ino == nodes.st_ino;
}

bool pipe_path_is_covered(pid_t pid, const char *path)
{
	struct stat dir = {}, covers;

	stat_nearest(pid, path, &dir);
	return stat_part(pid, HOME_NAMES_TMPFS, strlen(HOME_NAMES_TMPFS), &covers) &&
	       covers.st_dev == dir.st_dev;
}

bool pipe_path_can_be_offered(const char *path, const char *reader)
{
	return strlen(path) <= STREAMS_NAME_MAX && home_list_is_path(path) && !node_names_has(path) &&
	       !streams_is_job_server(path) && !path_is_remote(path) && !alias_is_needed_for(path, reader);
}

/* ---- creating ---- */

static bool read_mode(json_t *modes, size_t at, struct mode *m)
{
	return json_unpack(json_array_get(modes, at), "[iii]", &m->mode, &m->uid, &m->gid) == 0;
}

static bool set_mode(int file, struct mode m)
{
	return chown(fd_path(file).text, (uid_t)m.uid, (gid_t)m.gid) == 0 &&
	       chmod(fd_path(file).text, (mode_t)m.mode & ALLPERMS) == 0;
}

void pipe_path_set_mode(int file, json_t *modes)
{
	struct mode m;

	if (read_mode(modes, json_array_size(modes) - 1, &m))
		set_mode(file, m);
}

bool pipe_path_same_owner(json_t *modes, json_t *others)
{
	struct mode a, b;

	return read_mode(modes, json_array_size(modes) - 1, &a) &&
	       read_mode(others, json_array_size(others) - 1, &b) && a.uid == b.uid;
}

/* The directory may have another owner than on the reader's node. */
static bool may_create(int above, const char *path, struct mode m, struct mode above_there)
{
	struct stat st;

	return fstat(above, &st) == 0 &&
	       (st.st_uid == (uid_t)above_there.uid || !m.uid || st.st_uid == (uid_t)m.uid ||
		st.st_mode & S_IWOTH || fnmatch("/run/*", path, FNM_PATHNAME) == 0);
}

/* The directory's owner can swap a new file, so it is verified before it changes hands. */
static int make_entry(int above, const char *path, struct mode m, struct mode above_there, bool *is_new)
{
	const char *last = strrchr(path, '/') + 1;
	_close_ int file = -1;
	struct stat st;

	*is_new = may_create(above, path, m, above_there) &&
		  (S_ISFIFO(m.mode)
			   ? mkfifoat(above, last, 0) == 0
			   : runtime_file_strip_tmp_dir_prefix(path) && mkdirat(above, last, 0) == 0);
	file = openat(above, last, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	if (fstat(file, &st) < 0 || (st.st_mode ^ (mode_t)m.mode) & S_IFMT)
		return -1;
	if (*is_new ? st.st_mode & ACCESSPERMS || st.st_uid || !set_mode(file, m)
		    : S_ISFIFO(m.mode) && st.st_uid != (uid_t)m.uid)
		return -1;
	return take_fd(file);
}

int pipe_path_make(pid_t pid, const char *path, json_t *modes, const char *app, bool *is_new)
{
	_close_ int at = open_part(pid, "/", 1);
	struct mode above = {}, m;
	const char *end = path;

	if (!home_list_is_path(path))
		return -EINVAL;
	for (size_t i = 0; *end && at >= 0; i++, above = m) {
		_free_ char *part = must(strndup(path, (size_t)((end = strchrnul(end + 1, '/')) - path)));
		_close_ int dir = take_fd(at);

		if (!read_mode(modes, i, &m) || (m.mode & S_IFMT) != (*end ? S_IFDIR : S_IFIFO))
			return -EPROTO;
		at = make_entry(dir, part, m, above, is_new);
		if (at >= 0 && *is_new && *end)
			setxattr(fd_path(at).text, RUNFILES_MADE_DIR, *app ? app : "-", strlen(app) ?: 1, 0);
	}
	return take_fd(at);
}

void pipe_path_remove(pid_t pid, const char *path, struct pipe_file file)
{
	const size_t len = parent_length(path, strlen(path));
	_close_ int above = open_part(pid, path, len),
		    fd = openat(above, path + len + 1, O_PATH | O_NOFOLLOW | O_CLOEXEC);

	if (pipe_file_equals(pipe_file_of(fd), file))
		unlinkat(above, path + len + 1, 0);
}
