// SPDX-License-Identifier: GPL-2.0
/*
 * Checks the paths that an incoming application uses. On this node, each path must refer to the same file,
 * or be free so that the file can be created. Another program's file is never replaced. ckpt_list_target_requirements()
 * describes the input.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>

#include "userland/netd/migration/check/requirements.h"
#include "file_contents.h"
#include "data_directories.h"
#include "file_locks.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/appfiles/data_absent.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/appfiles/made_journal.h"
#include "userland/lib/appfiles/made_mark.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/owner.h"
#include "userland/lib/appfiles/pid_mark.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/kernel/awaited_pipe.h"
#include "userland/lib/kernel/net/unix_name.h"
#include "userland/lib/kernel/running_fds.h"

#define OWN_DIRECTORY                                                                                        \
	"the application writes to this file: have it use a directory of its own, and pass that to ssi-run " \
	"--data"

static void dir_of(const char *path, char dir[PATH_MAX])
{
	snprintf(dir, PATH_MAX, "%.*s", (int)(strrchr(path, '/') - path) ?: 1, path);
}

/* Suggest `rm` only if it is safe: a user's symlink in the path could make root remove a different file. */
static void remedy_remove(const char *path, char *remedy, size_t size)
{
	const char *last;
	_close_ int above = safe_path_above(path, &last, false);

	if (above < 0)
		snprintf(
			remedy, size,
			"the path contains a user's symlink on the target node: inspect it before you remove "
			"anything");
	else
		snprintf(remedy, size, "run `rm %s` on the target node if the file is not needed", path);
}

/* True if the restore can create this missing file: its directory exists or is created too. */
static bool can_be_made(json_t *files, const char *path, json_t *file)
{
	char dir[PATH_MAX];
	struct stat st;

	dir_of(path, dir);
	return (json_object_get(file, "log") || json_object_get(file, "made")) &&
	       (stat(dir, &st) == 0 || json_object_get(json_object_get(files, dir), "log"));
}

/*
 * Build the remedy for a file that the application writes. Suggest --data for its directory, or for the
 * working directory above it, only after checking that this would work.
 */
static void remedy_written(const char *path, json_t *file, char *remedy, size_t size)
{
	const char *known = field_string(file, "remedy");
	json_int_t cwd = field_int(file, "cwd");
	char dir[PATH_MAX];

	dir_of(path, dir);
	if (cwd > 0 && cwd < (json_int_t)strlen(dir) && dir[cwd] == '/')
		dir[cwd] = '\0';
	if (known || data_dirs_shared(dir) || !move_data_dir_is_usable(dir))
		snprintf(remedy, size, "%s", known ?: OWN_DIRECTORY);
	else
		snprintf(
			remedy, size,
			"the application writes to this file: start it with `ssi-run --data %s`, or put that "
			"directory on shared storage; a service gets --data from `netctl service set`",
			dir);
}

/* The remedy is worked out only if it will be shown, because that examines every process on the node. */
static void refuse_file(json_t *refusals, const char *path, json_t *file, const char *reason)
{
	char remedy[PATH_MAX + 160] =
		"install the same packages on both nodes; put files that the application writes on "
		"shared storage, or pass their directory to ssi-run --data";

	if (field_true(file, "grows") && json_array_size(refusals) < BLOCKERS_MAX)
		remedy_written(path, file, remedy, sizeof(remedy));
	move_check_add(refusals, KIND_TARGET_FILE, path, remedy, reason);
}

/* CRIU opens the file as root, without a permission check, so the owner must match. */
static void check_owner(json_t *refusals, const char *path, json_t *file, const struct stat *st)
{
	bool own = field_true(file, "own"), grows = field_true(file, "grows");
	json_int_t uid, gid;
	char reason[128];

	if (json_unpack(json_object_get(file, "owner"), "[II]", &uid, &gid) < 0 ||
	    owner_fits(st, (uid_t)uid, (gid_t)gid, grows) ||
	    (own && owner_fits(st, (uid_t)uid, OWNER_ITSELF, grows)))
		return;
	snprintf(reason, sizeof(reason),
		 "the file has a different owner on the target node: %u:%u, not %u:%u", st->st_uid,
		 st->st_gid, (uid_t)uid, (gid_t)gid);
	move_check_add(refusals, KIND_TARGET_FILE, path,
		       "`chown` it if it is the same file; otherwise use a path that does not exist on the "
		       "other nodes, or pass its directory to ssi-run --data",
		       reason);
}

static json_int_t modified_ns(const struct stat *st)
{
	return (json_int_t)st->st_mtim.tv_sec * 1000000000 + st->st_mtim.tv_nsec;
}

/*
 * Checks that a file that the application writes is the same on this node, or a copy of it. An older or unrelated file would
 * lack data that the application expects. No probe has examined the files of a checkpoint or of a confirmed round.
 */
static bool is_same_file(json_t *file, const struct stat *st)
{
	json_int_t inode = field_int(file, "inode");
	json_int_t written = field_int(file, "written");
	json_int_t here = modified_ns(st);

	if (field_true(file, "shared"))
		return true;
	if (!field_int(file, "size"))
		return !st->st_size || !json_object_get(file, "shared");
	if (inode == (json_int_t)st->st_ino && !json_object_get(file, "shared"))
		return here >= written;
	return here == written || !written;
}

/* A copy would lack whatever the application writes until the freeze. CRIU notices that only by the size. */
static void check_copy(json_t *refusals, const char *path, json_t *file)
{
	json_t *verdict = json_object_get(file, "shared");
	char reason[256], remedy[PATH_MAX + 160];

	if (!verdict || json_is_true(verdict) || !field_true(file, "grows") || !field_int(file, "size") ||
	    json_array_size(refusals) >= BLOCKERS_MAX)
		return;
	snprintf(reason, sizeof(reason), "a file that the application writes is not known to be shared: %s",
		 json_string_value(verdict) ?: "the target node has a copy of its own");
	remedy_written(path, file, remedy, sizeof(remedy));
	move_check_add(refusals, KIND_FILE_DIFFERS, path, remedy, reason);
}

/* True if a PID file or lock file has the same content, or was left behind by a program that has exited. */
static bool mark_is_free(const char *path, const char *text)
{
	_close_ int fd = open(path, O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	char was[PID_MARK_MAX];

	return fd >= 0 && ((pid_mark_read(fd, was) == 0 && strcmp(was, text) == 0) || pid_mark_left(fd));
}

/*
 * True if a runtime file, which migrates with the application, conflicts with an existing file here. The
 * existing file is never replaced. A file named after a PID gets a new name instead (see
 * ckpt/files/runfiles_restore.c).
 */
static bool is_taken(const char *path, json_t *file)
{
	json_t *log = json_object_get(file, "log"), *made = json_object_get(file, "made");
	const char *text = json_string_value(json_array_get(log, 3));

	if (made)
		return !field_true(made, "numbered") && !field_true(file, "found");
	return text && !mark_is_free(path, text);
}

/* True for a file that an earlier run, or the unit that the application replaces, has left here. */
static bool is_leftover(const char *app, const char *path, json_t *file)
{
	_close_ int fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);

	return made_is_leftover(fd, app, field_true(file, "of_unit"));
}

/*
 * True if the application left this file here, or if a checkpoint is being restored and this is the very file
 * that it had. The restore then rewrites its content (see ckpt/files/runfiles_regular.c). A temporary file
 * that was still empty during the check is listed as a lock file, and may have been filled before the freeze.
 */
static bool is_own_runtime_file(const char *app, const char *path, json_t *file, const struct stat *st)
{
	uint64_t inode = (uint64_t)field_int(file, "inode");
	struct made_mark m;

	if (!json_object_get(file, "made"))
		return json_is_string(json_array_get(json_object_get(file, "log"), 3)) &&
		       is_leftover(app, path, file);
	return is_leftover(app, path, file) ||
	       (json_object_get(file, "ended") &&
		(inode == st->st_ino || (made_mark_read(path, &m) && m.inode == inode)));
}

static void check_locks(json_t *refusals, const char *path, json_t *file)
{
	const char *remedy, *reason = move_locks_refusal_reason(path, file, &remedy);

	if (reason)
		move_check_add(refusals, KIND_LOCK, path, remedy, reason);
}

static void check_mount_flags(json_t *refusals, const char *path, json_t *file)
{
	bool grows = field_true(file, "grows"), code = field_true(file, "code");
	struct statvfs fs;

	if ((!grows && !code) || statvfs(path, &fs) < 0)
		return;
	if (grows && fs.f_flag & ST_RDONLY)
		move_check_add(refusals, KIND_TARGET_FILE, path,
			       "mount the file system read-write on the target node",
			       "the application writes to this file, whose file system is read-only on the "
			       "target node");
	else if (code && fs.f_flag & ST_NOEXEC)
		move_check_add(
			refusals, KIND_TARGET_FILE, path,
			"mount the file system without noexec on the target node",
			"the application executes this file, whose file system has the option noexec on "
			"the target node");
}

static void check_existing_file(json_t *refusals, const char *app, const char *path, json_t *file,
				const struct stat *st)
{
	json_int_t size = field_int(file, "size");
	bool grows = field_true(file, "grows");
	char reason[160], remedy[PATH_MAX + 160];

	if (size < 0 ? !S_ISDIR(st->st_mode) : !S_ISREG(st->st_mode)) {
		refuse_file(refusals, path, file, "the file has a different type on the target node");
	} else if (is_own_runtime_file(app, path, file, st)) {
		check_locks(refusals, path, file);
	} else if (size >= 0 && is_taken(path, file)) {
		remedy_remove(path, remedy, sizeof(remedy));
		move_check_add(refusals, KIND_TARGET_NAME, path, remedy,
			       "another program's file has this name on the target node");
	} else if (field_true(json_object_get(file, "made"), "numbered")) {
		return;
	} else if (size >= 0 && (grows ? st->st_size < size : st->st_size != size)) {
		snprintf(reason, sizeof(reason), "the file differs on the target node: %lld bytes, not %lld",
			 (long long)st->st_size, (long long)size);
		refuse_file(refusals, path, file, reason);
	} else if (grows && size >= 0 && !is_same_file(file, st)) {
		refuse_file(refusals, path, file,
			    "a file that the application writes differs on the target node");
	} else if (field_true(file, "unchanged") && modified_ns(st) != field_int(file, "written")) {
		refuse_file(refusals, path, file,
			    field_true(file, "shared") ? "this file has changed since the checkpoint"
						       : "this file has changed since the round");
	} else {
		check_copy(refusals, path, file);
		check_owner(refusals, path, file, st);
		check_mount_flags(refusals, path, file);
		check_locks(refusals, path, file);
	}
}

static void check_file(json_t *refusals, json_t *files, const char *app, const char *path, json_t *file)
{
	char reason[160];
	struct statx fresh;
	struct stat st;
	int err;

	/* refresh the NFS attribute cache, which may predate the application's writes */
	statx(AT_FDCWD, path, AT_STATX_FORCE_SYNC, STATX_BASIC_STATS, &fresh);
	err = stat(path, &st) < 0 ? errno : 0;
	if (!err) {
		check_existing_file(refusals, app, path, file, &st);
	} else if (err != ENOENT || !can_be_made(files, path, file)) {
		snprintf(reason, sizeof(reason),
			 "a file that the application uses is missing on the target node: %s", strerror(err));
		refuse_file(refusals, path, file, reason);
	}
}

/*
 * Other code at the same addresses would crash the program, and CRIU would refuse it after the freeze. Data
 * files often differ by design, such as a node's name service cache.
 */
void move_check_file_content_matches(json_t *refusals, json_t *notes, const char *path, json_t *file)
{
	struct stat st;

	if (!json_object_get(file, "digest") || stat(path, &st) < 0 ||
	    st.st_size != field_int(file, "size") || !move_contents_file_differs(path, file, &st))
		return;
	if (field_true(file, "elf"))
		move_check_add(refusals, KIND_TARGET_FILE, path,
			       "copy the file that the application uses to the target node",
			       "this executable or library differs on the target node");
	else
		move_check_add(notes, KIND_FILE_DIFFERS, path,
			       "copy the file to the target node if the application depends on its content",
			       "this open file has other content on the target node");
}

/* ---- named pipes and sockets ------------------------------------------------------------------------ */

struct file_key {
	char text[48];
};

static struct file_key key_of(uint64_t device, uint64_t inode)
{
	struct file_key key;

	snprintf(key.text, sizeof(key.text), "%ju %ju", (uintmax_t)device, (uintmax_t)inode);
	return key;
}

/* `pipes` is {file key: path}. The file that `link` leads to may be on an unresponsive server. */
static void refuse_if_listed(json_t *refusals, json_t *pipes, pid_t pid, const char *link)
{
	char reason[96];
	struct statx st;

	if (statx(AT_FDCWD, link, AT_STATX_DONT_SYNC, STATX_INO, &st) < 0)
		return;
	const struct file_key key = key_of(makedev(st.stx_dev_major, st.stx_dev_minor), st.stx_ino);

	if (!field_string(pipes, key.text))
		return;
	snprintf(reason, sizeof(reason), "process %d on the target node uses this named pipe", pid);
	move_check_add(refusals, KIND_TARGET_NAME, field_text(pipes, key.text),
		       "stop that process, or have one of the two use another pipe", reason);
	json_object_del(pipes, key.text);
}

static void refuse_used_pipes(json_t *refusals, json_t *pipes)
{
	proc_each_process(process) {
		running_each_fd(fd, process.number)
			refuse_if_listed(refusals, pipes, process.number, fd.path);
		proc_each_thread(thread, process.number) {
			int access;
			_close_ int file = awaited_pipe_exists(thread.number)
						   ? awaited_pipe_open(thread.number, nullptr, &access)
						   : -1;

			if (file >= 0)
				refuse_if_listed(refusals, pipes, process.number, fd_path(file).text);
		}
	}
}

/* ssi-streams creates a relayed pipe, and the directories that are missing below /run, /tmp and /var/tmp. */
static bool can_be_relayed(const char *path)
{
	const char *last;
	_close_ int above = safe_path_above(path, &last, false);

	return above >= 0 || (above == -ENOENT && (!strncmp(path, "/run/", 5) || !strncmp(path, "/tmp/", 5) ||
						   !strncmp(path, "/var/tmp/", 9)));
}

/* An existing pipe is added to `existing`, unless it already serves the application's home. */
static void check_pipe(json_t *refusals, json_t *files, const char *path, json_t *pipe, json_t *existing)
{
	const char *home = field_string(pipe, "relayed");
	char remedy[PATH_MAX + 32];
	struct stat st;

	if (lstat(path, &st) < 0 && (home ? can_be_relayed(path) : can_be_made(files, path, pipe)))
		return;
	if ((home ? lstat : stat)(path, &st) < 0 || !S_ISFIFO(st.st_mode)) {
		snprintf(remedy, sizeof(remedy), "create it: mkfifo %s", path);
		move_check_add(refusals, KIND_TARGET_FILE, path, remedy,
			       "a named pipe that the application uses is missing on the target node");
	} else if (home &&
		   st.st_uid != json_integer_value(json_array_get(json_object_get(pipe, "owner"), 0))) {
		remedy_remove(path, remedy, sizeof(remedy));
		move_check_add(refusals, KIND_TARGET_NAME, path, remedy,
			       "another user's named pipe has this name on the target node");
	} else if (!home || !streams_has_pipe(home, path)) {
		json_object_set_new(existing, key_of(st.st_dev, st.st_ino).text, json_string(path));
		if (!home)
			check_owner(refusals, path, pipe, &st);
	}
}

void move_check_named_pipes(json_t *refusals, json_t *files)
{
	json_auto_t *existing = json_object();
	const char *key;
	json_t *pipe;

	json_object_foreach(files, key, pipe)
	{
		if (!strncmp(key, "|/", 2) && strlen(key) < PATH_MAX)
			check_pipe(refusals, files, key + 1, pipe, existing);
	}
	if (json_object_size(existing))
		refuse_used_pipes(refusals, existing);
}

/*
 * Open the parent directory of a socket owned by `uid`, resolving the path as CRIU's helpers do
 * (ckpt/files/unix_paths.c). Returns an fd or -errno.
 */
static int open_parent(const char *path, const char **last, uid_t uid)
{
	int fd = safe_path_above(path, last, false);

	return fd == -ELOOP ? safe_path_above_of(path, last, uid) : fd;
}

/*
 * True if this is the application's own socket, which ssi-streams kept on this node when the application
 * left.
 */
static bool is_proxied_socket(const char *app, int above, const char *last)
{
	char path[PATH_MAX];
	struct streams_name name;
	ssize_t n;

	n = readlink(fd_path(above).text, path, sizeof(path) - 1);
	if (n <= 0)
		return false;
	n += snprintf(path + n, sizeof(path) - (size_t)n, "%s%s", n > 1 ? "/" : "", last);
	return streams_name(&name, path, (size_t)n) && streams_holds(app, 0, &name);
}

/*
 * The restored socket replaces whatever has this path. That is acceptable only for a stale socket, such as
 * one from an earlier stay on this node.
 */
static void check_socket(json_t *refusals, const char *app, const char *path, json_t *socket)
{
	uid_t uid = (uid_t)field_int(socket, "uid");
	char remedy[PATH_MAX + 64];
	const char *last;
	_close_ int above = open_parent(path, &last, uid);
	struct stat st;

	if (above == -ELOOP)
		move_check_add(
			refusals, KIND_TARGET_NAME, path,
			"remove the symlink on the target node, or have the application listen elsewhere",
			"the path of the application's socket contains a user's symlink");
	if (above < 0 || fstatat(above, last, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return;
	remedy_remove(path, remedy, sizeof(remedy));
	if (!S_ISSOCK(st.st_mode))
		move_check_add(
			refusals, KIND_TARGET_NAME, path, remedy,
			"the path of the application's socket is taken by a file that is not a socket");
	else if (unix_name_taken(above, last) && !is_proxied_socket(app, above, last))
		move_check_add(refusals, KIND_TARGET_NAME, path,
			       "stop that program, or have one of the two listen elsewhere",
			       "another program's socket has this name on the target node");
	else if (st.st_uid != uid && !streams_is_made_socket(st.st_mode))
		move_check_add(refusals, KIND_TARGET_NAME, path, remedy,
			       "another user's stale socket has this name on the target node");
}

/* `key` is one digit for the socket type, followed by the name in hex. */
static bool is_abstract_taken(const char *key, struct streams_name *name)
{
	const char *hex = key + !!*key;

	*name = (struct streams_name){.len = 1};
	for (; name->len <= UNIX_ABSTRACT_MAX && hex[0] && hex[1] &&
	       sscanf(hex, "%2hhx", (unsigned char *)&name->text[name->len]) == 1;
	     hex += 2)
		name->len++;
	return unix_abstract_taken(*key - '0', name->text + 1, name->len - 1);
}

static void check_abstract(json_t *refusals, const char *app, const char *key, json_t *socket)
{
	struct streams_name name;

	if (is_abstract_taken(key, &name) && !streams_holds(app, 0, &name))
		move_check_add(refusals, KIND_TARGET_NAME, field_string(socket, "name") ?: "@",
			       "stop that program, or have one of the two listen elsewhere",
			       "another program's socket has this name on the target node");
}

static void add_unreachable(json_t *refusals, const char *name)
{
	move_check_add(
		refusals, KIND_SOCKET_OPTION, name,
		"upgrade the target's kernel, or configure the server with a socket in /run",
		"before Linux 6.7, the application cannot reach this socket of its home from the target");
}

/* See userland/run/app/localhost/aliased_names.h. */
static void check_aliased_names(json_t *refusals, json_t *names)
{
	struct streams_name name;
	char dir[PATH_MAX];
	const char *key;
	json_t *socket;

	if (unix_names_can_have_aliases())
		return;
	json_object_foreach(json_object_get(names, "abstract"), key, socket)
	{
		if (!field_true(socket, "shared") || !is_abstract_taken(key, &name))
			add_unreachable(refusals, field_text(socket, "name"));
	}
	json_object_foreach(json_object_get(names, "ends"), key, socket)
	{
		if (is_abstract_taken(key, &name))
			move_check_add(
				refusals, KIND_SOCKET_OPTION, field_text(socket, "name"),
				"accept the loss unless the program examines the names of its connections",
				"before Linux 6.7, a connection within the application loses this name, "
				"because it is in use on the target");
	}
	json_object_foreach(json_object_get(names, "paths"), key, socket)
	{
		if (*key != '/' || strlen(key) > STREAMS_NAME_MAX)
			continue;
		dir_of(key, dir);
		if (access(dir, F_OK) < 0 || data_absent_above(key))
			add_unreachable(refusals, key);
	}
}

void move_check_needed_file(json_t *refusals, json_t *files, const char *app, const char *key, json_t *file)
{
	if (*key == '/')
		check_file(refusals, files, app, key, file);
	else if (strncmp(key, "=@", 2) == 0)
		check_abstract(refusals, app, key + 2, file);
	else if (strcmp(key, "=names") == 0)
		check_aliased_names(refusals, file);
	else if (strncmp(key, "=/", 2) == 0)
		check_socket(refusals, app, key + 1, file);
}
