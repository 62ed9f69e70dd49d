// SPDX-License-Identifier: GPL-2.0
/*
 * Lists the files, sockets and pipes that the processes use and that the target must provide. Paths are resolved
 * as the processes see them.
 *
 * CRIU migrates only deleted files. Every other file must exist on the target with the same size, and a
 * file open for writing must be the same file. There are two exceptions. An append-only log below /var/log
 * continues in the target's own file, which is created with its directories if necessary; elsewhere such a file could belong to
 * a database and must not be split. In /run and /tmp, which are emptied at boot, the target creates lock
 * files, PID files and the directories that hold them or sockets. The program's other runtime files there
 * are copied (runfiles.c).
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <linux/magic.h>
#include <sys/un.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "ckpt/files/runfiles.h"
#include "ckpt/check/check.h"
#include "ckpt/check/needs/parts.h"
#include "ckpt/sockets/inet/multicast.h"
#include "ckpt/files/paths.h"
#include "ckpt/proc/mqueue_fd.h"
#include "ckpt/refusals.h"
#include "ckpt/sockets/sockopt.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/appfiles/acls.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/appfiles/pid_mark.h"
#include "userland/lib/kernel/net/unix_name.h"
#include "userland/lib/kernel/net/unix_path.h"
#include "userland/lib/image/root.h"

#define FILES_BYTES  (640 << 10) /* of LIST_BYTES in needs.c */
#define UNLISTED_MAX 64		 /* directories with files that do not fit */
#define FILE_BYTES   112	 /* size of one entry, excluding its path */

/* ---- the list --------------------------------------------------------------------------------- */

struct files {
	json_t *list; /* see ckpt_list_target_requirements() */
	char *const *data;
	bool addresses; /* the list is for the check, and not only for its logs */
	bool remedies;	/* finding them reads files, which would lengthen a freeze */
	size_t bytes;	/* estimated size of the file and directory entries */
	unsigned int unlisted;
	struct created_tmp_file_list created;
	json_t *databases;    /* open SQLite databases */
	json_t *no_databases; /* for check_find_sqlite() */
	json_t *cwds;	      /* working directories that could be --data directories, as keys */
	pid_t pid;	      /* process being scanned */
	uid_t user;	      /* its effective UID */
};

static void select_process(struct files *fs, pid_t pid)
{
	if (fs->pid != pid)
		fs->user = process_effective_uid(pid);
	fs->pid = pid;
}

/*
 * Returns true if the existing entry is at least as strict. A reader of a log needs its content, and a
 * writer needs the very same file.
 */
static bool is_listed(const struct files *fs, const char *path, bool grows, bool log)
{
	json_t *there = json_object_get(fs->list, path);

	return there && (log || (!json_object_get(there, "log") && (!grows || field_true(there, "grows"))));
}

static void set_owner(const struct files *fs, json_t *file, const struct stat *st)
{
	json_object_set_new(file, "owner", json_pack("[II]", (json_int_t)st->st_uid, (json_int_t)st->st_gid));
	json_object_set_new(file, "own", json_boolean(fs->user == st->st_uid));
}

/* JSON cannot hold a name that is not UTF-8. The target checks only that such a file exists. */
static void add_binary_name(struct files *fs, const char *path, const char *shown)
{
	char key[PATH_MAX + 8], hex[2 * PATH_MAX] = "";

	if (!fs->addresses || image_root.file || runtime_file_strip_tmp_dir_prefix(path) ||
	    files_path_is_under_var_log(path) || files_path_is_provided_on_every_node(path) ||
	    files_path_is_in_data_dirs(fs->data, path) || fs->bytes >= FILES_BYTES)
		return;
	for (size_t i = 0; i < PATH_MAX - 1 && path[i]; i++)
		snprintf(hex + 2 * i, 3, "%02x", (unsigned char)path[i]);
	snprintf(key, sizeof(key), "*%s", shown);
	fs->bytes += strlen(key) + strlen(hex) + FILE_BYTES;
	json_object_set_new(fs->list, key, json_pack("{ss ss}", "kind", "name", "hex", hex));
}

/* netd reports a loss unless the directory is shared. The restore checks temporary files and logs itself. */
static void add_unlisted(struct files *fs, const char *path)
{
	char key[PATH_MAX + 1];

	snprintf(key, sizeof(key), "-%.*s", (int)(strrchr(path, '/') - path) ?: 1, path);
	if (!json_object_get(fs->created.paths, path) && !json_object_get(fs->list, key))
		json_object_set_new(fs->list, ++fs->unlisted < UNLISTED_MAX ? key : "-/", json_object());
}

/* `log` describes how to create the file if the target lacks it. If NULL, the file must exist. */
static void add_file(struct files *fs, const char *path, const struct stat *st, bool grows, json_t *log)
{
	json_auto_t *shown = jsonline_string(path, PATH_MAX);
	const char *key = json_string_value(shown);
	const bool has_content = S_ISREG(st->st_mode) && !log;
	json_t *file;

	if (key && strcmp(key, path) != 0) {
		add_binary_name(fs, path, key);
		return;
	}
	if (!key || path[0] != '/' || files_path_is_in_data_dirs(fs->data, path) ||
	    files_path_is_provided_on_every_node(path) || !(S_ISREG(st->st_mode) || S_ISDIR(st->st_mode)) ||
	    is_listed(fs, key, grows, log))
		return;
	if (fs->bytes >= FILES_BYTES) {
		if (has_content)
			add_unlisted(fs, path);
		return;
	}
	fs->bytes += strlen(key) + FILE_BYTES + (has_content && !grows ? DIGEST_BYTES : 0);
	file = json_pack("{sI sb sI sI}", "size",
			 (json_int_t)(has_content	     ? st->st_size
				      : S_ISREG(st->st_mode) ? 0
							     : -1),
			 "grows", grows, "inode", (json_int_t)st->st_ino, "written",
			 (json_int_t)st->st_mtim.tv_sec * 1000000000 + st->st_mtim.tv_nsec);
	if (!log || fs->user != 0) /* log rotation may change the owner */
		set_owner(fs, file, st);
	if (log)
		json_object_set(file, "log", log);
	json_object_set_new(fs->list, key, file);
}

/* Adds a parent directory below /run, /tmp or similar, which the target may create. */
static void add_dir(void *arg, const char *dir, const struct stat *in, const struct stat *st)
{
	json_t *log = json_pack("[iiisio*]", (int)st->st_mode, (int)st->st_uid, (int)st->st_gid, "",
				(int)in->st_uid, acls_read(dir));

	add_file(arg, dir, st, false, log);
	json_decref(log);
}

/*
 * Returns true for a directory that the application created. It is saved during the freeze, so the target
 * only has to be able to create it.
 */
static bool add_own_dir(struct files *fs, const char *path, const struct stat *st)
{
	char inside[PATH_MAX + 1];

	if (!S_ISDIR(st->st_mode) || !json_object_get(fs->created.paths, path))
		return false;
	snprintf(inside, sizeof(inside), "%s/", path);
	if (fs->addresses)
		runtime_file_for_each_parent_dir(inside, add_dir, fs);
	return true;
}

/* Temporary files come and go during the scan. Only those that exist during the freeze matter. */
static bool is_gone(const struct files *fs, const char *path, const struct stat *st)
{
	struct stat there;

	return runtime_file_strip_tmp_dir_prefix(path) &&
	       (check_stat_in_app_root(fs->pid, path, &there) < 0 || there.st_ino != st->st_ino);
}

/* Marks the entry as "made" if it is a runtime file that will be copied. */
static void mark_runtime_file(struct files *fs, const char *key, const char *path, const struct stat *st)
{
	json_t *file = json_object_get(fs->list, key);
	_close_ int found = -1;
	struct stat in;

	if (!file || json_object_get(file, "made") || json_object_get(file, "log"))
		return;
	found = runtime_file_open_if_eligible(path, st, fs->user, &fs->created, &in);
	if (found < 0 && is_gone(fs, path, st))
		json_object_del(fs->list, key);
	if (found < 0)
		return;
	runtime_file_for_each_parent_dir(path, add_dir, fs);
	if (fs->bytes >= FILES_BYTES) { /* its parent directory may not have fitted */
		json_object_del(fs->list, key);
		return;
	}
	if (created_file_is_of_unit(&fs->created, path))
		json_object_set_new(file, "of_unit", json_true());
	if (!runtime_file_is_own(found, path, &fs->created))
		json_object_set_new(file, "found", json_true());
	json_object_set_new(file, "made",
			    json_pack("{si sb}", "above", (int)in.st_uid, "numbered",
				      runtime_file_is_named_after_pid(path, fs->pid)));
}

/* Outside the temporary directories, a socket's parent directory must exist on the target, with any owner. */
static void need_dir(struct files *fs, const char *path)
{
	const char *slash = strrchr(path, '/');
	char dir[PATH_MAX];
	struct stat st;

	if (path[0] != '/' || slash == path)
		return;
	snprintf(dir, sizeof(dir), "%.*s", (int)(slash - path), path);
	if (json_object_get(fs->list, dir) || check_stat_in_app_root(fs->pid, dir, &st) < 0)
		return;
	add_file(fs, dir, &st, false, nullptr);
	json_object_del(json_object_get(fs->list, dir), "owner");
}

/* Adds the parent directories that `path` needs. */
static void add_parent_dirs(void *fs, const char *path)
{
	runtime_file_strip_tmp_dir_prefix(path) ? runtime_file_for_each_parent_dir(path, add_dir, fs)
						: need_dir(fs, path);
}

/* Adds a file whose content does not matter, unless it migrates with the application. */
static void need_name(struct files *fs, const char *path, const char *reason)
{
	if (!fs->addresses || image_root.file || fs->bytes >= FILES_BYTES ||
	    files_path_is_provided_on_every_node(path) || files_path_is_in_data_dirs(fs->data, path) ||
	    json_object_get(fs->created.paths, path))
		return;
	fs->bytes += strlen(path) + 2 * FILE_BYTES;
	target_require_path(fs->list, path, reason,
			    "copy it to the target node, or pass its directory to ssi-run --data");
}

/* CRIU adds each watch again by its path. */
static void add_watched(void *fs, const char *path)
{
	if (path[strlen(path) - 1] == '/')
		add_parent_dirs(fs, path);
	else
		need_name(fs, path, "a file that the application watches is missing on the target node");
}

/* The target creates the missing directories of a log. Those that exist may have any owner. */
static void add_log_dirs(struct files *fs, const char *log)
{
	char dir[PATH_MAX];
	struct stat in, st;

	for (const char *at = log; (at = strchr(at + 1, '/'));) {
		snprintf(dir, sizeof(dir), "%.*s", (int)(at - log), log);
		if (!files_path_is_under_var_log(dir) || json_object_get(fs->list, dir) ||
		    !runtime_file_stat_with_parent(dir, &in, &st))
			continue;
		add_dir(fs, dir, &in, &st);
		json_object_del(json_object_get(fs->list, dir), "owner");
	}
}

/*
 * Gets the path of a UNIX socket. A relative name is resolved with SIOCUNIXFILE, because the process may
 * have changed directory since bind().
 */
static bool unix_path(int fd, const struct sockaddr_un *un, char path[PATH_MAX])
{
	_close_ int file = *un->sun_path == '/' ? -1 : unix_path_open(fd);
	ssize_t n;

	snprintf(path, PATH_MAX, "%s", un->sun_path);
	if (file < 0)
		return *path == '/';
	n = readlink(fd_path(file).text, path, PATH_MAX - 1);
	path[n > 0 ? n : 0] = '\0';
	files_strip_deleted_suffix(path);
	return *path == '/';
}

/* A restore does not bind the name of a connection's end on the node. */
static bool binds_name(int fd, int *type)
{
	struct sockaddr_un peer;
	socklen_t len = sizeof(*type), peer_len = sizeof(peer);

	return getsockopt(fd, SOL_SOCKET, SO_TYPE, type, &len) == 0 &&
	       (*type == SOCK_DGRAM || getpeername(fd, (struct sockaddr *)&peer, &peer_len) < 0);
}

/* CRIU unlinks the path on the target before it binds it. A socket that has given up its path is bound elsewhere. */
static void add_unix(struct files *fs, const struct ckpt_process_fd *f, int fd, const struct sockaddr_un *un)
{
	char key[PATH_MAX + 1] = "=";
	enum unix_path is = unix_path_find(f->pid, fd, key + 1);
	bool moved = is == UNIX_PATH_CHROOTED || is == UNIX_PATH_RENAMED;
	_close_ int file = moved ? unix_path_open(fd) : -1;
	struct stat st = f->st;
	json_t *o;

	if (is == UNIX_PATH_NONE && sockopt_get(fd, SOL_SOCKET, SO_TYPE) == SOCK_DGRAM &&
	    streams_is_paired(fd))
		return;
	if (moved || *un->sun_path == '/')
		add_parent_dirs(fs, moved ? key + 1 : un->sun_path);
	if (!fs->addresses || !binds_name(fd, &(int){0}) || unix_path_is_given_up(fd) ||
	    (!moved && !unix_path(fd, un, key + 1)))
		return;
	if (fstat(file, &st) < 0)
		check_stat_in_app_root(f->pid, key + 1, &st);
	o = jsonline_string(key, sizeof(key));
	if (strcmp(json_string_value(o), key) == 0)
		json_object_set_new(fs->list, key, json_pack("{si}", "uid", (int)st.st_uid));
	json_decref(o);
}

static void add_abstract(struct files *fs, int fd)
{
	char key[3 + 2 * UNIX_ABSTRACT_MAX + 1], shown[UNIX_ABSTRACT_MAX + 2] = "@";
	const size_t begins = offsetof(struct sockaddr_un, sun_path) + 1;
	struct sockaddr_un un;
	socklen_t len = sizeof(un);
	int type;

	if (getsockname(fd, (struct sockaddr *)&un, &len) < 0 || len <= begins || len > sizeof(un) ||
	    !binds_name(fd, &type))
		return;
	snprintf(key, sizeof(key), "=@%d", type);
	for (size_t i = 0; i < len - begins; i++)
		snprintf(key + 3 + 2 * i, 3, "%02hhx", un.sun_path[1 + i]);
	memcpy(shown + 1, un.sun_path + 1, len - begins);
	json_object_set_new(fs->list, key, json_pack("{so}", "name", jsonline_string(shown, sizeof(shown))));
}

static void add_socket(struct files *fs, const struct ckpt_process_fd *f)
{
	_close_ int fd = fds_dup_from_process(f);
	struct sockaddr_un un = {0};
	socklen_t len = sizeof(un) - 1;

	if (fs->addresses && fd >= 0)
		multicast_add_interfaces_to_requirements(fs->list, fd);
	if (fd < 0 || getsockname(fd, (struct sockaddr *)&un, &len) < 0 || un.sun_family != AF_UNIX)
		return;
	if (*un.sun_path && !image_root.file &&
	    !sandbox_is_private(un.sun_path)) /* the paths in an image's root are private */
		add_unix(fs, f, fd, &un);
	else if (!*un.sun_path && fs->addresses)
		add_abstract(fs, fd);
}

static void add_pipe(struct files *fs, const struct ckpt_process_fd *f)
{
	char key[PATH_MAX + 1];
	json_t *pipe;

	if (f->link[0] != '/' || !f->st.st_nlink || files_path_is_in_data_dirs(fs->data, f->link) ||
	    files_path_is_provided_on_every_node(f->link))
		return;
	snprintf(key, sizeof(key), "|%s", f->link);
	pipe = json_pack("{sb}", "grows", 1);
	set_owner(fs, pipe, &f->st);
	json_object_set_new(fs->list, key, pipe);
	mark_runtime_file(fs, key, f->link, &f->st);
}

static bool is_pid_or_lock_file(const struct ckpt_process_fd *f, char text[PID_MARK_MAX])
{
	_close_ int fd = -1;

	if (f->st.st_size >= PID_MARK_MAX || !S_ISREG(f->st.st_mode) ||
	    !runtime_file_strip_tmp_dir_prefix(f->link))
		return false;
	fd = fds_reopen_for_reading(f);
	return fd >= 0 && pid_mark_read(fd, text) == 0;
}

/*
 * Describes how to create the file on the target, or returns NULL. A log has mode, user and group. A lock
 * or PID file also has its content and the owner of its directory. ACLs come last. Another program's PID file that is
 * merely being read does not qualify, because its PID is meaningless on the target.
 */
static json_t *creation_attrs(const struct files *fs, const struct ckpt_process_fd *f, int flags)
{
	bool writes = (flags & O_ACCMODE) != O_RDONLY,
	     log = writes && flags & O_APPEND && files_path_is_under_var_log(f->link),
	     own = writes || (!f->st.st_size && f->st.st_uid == fs->user);
	char text[PID_MARK_MAX];
	struct stat in = {0}, st;

	if (!log &&
	    (!own || !is_pid_or_lock_file(f, text) || !runtime_file_stat_with_parent(f->link, &in, &st)))
		return nullptr;
	return json_pack("[iiis?io*]", (int)(f->st.st_mode & ALLPERMS), (int)f->st.st_uid, (int)f->st.st_gid,
			 log ? nullptr : text, (int)in.st_uid, acls_read(f->link));
}

/*
 * CRIU keeps a deleted file that has other hard links under a temporary link in its old directory, which the
 * target must therefore share. That does not apply to program files, which netd sends, or to the lower layers of
 * an overlay, which CRIU copies.
 */
static void need_link_dir(struct files *fs, const char *link, const char *name, dev_t device)
{
	static char *const programs[] = {"/usr", "/lib", "/opt", nullptr};
	char dir[PATH_MAX];
	struct statfs type;
	struct stat st;
	json_t *need;

	snprintf(dir, sizeof(dir), "%.*s/.", (int)(strrchr(name, '/') - name), name);
	if (image_root.file || files_path_is_provided_on_every_node(name) ||
	    files_path_is_in_data_dirs(programs, name) || files_path_is_in_data_dirs(fs->data, name) ||
	    statfs(link, &type) < 0 || type.f_type == OVERLAYFS_SUPER_MAGIC ||
	    check_stat_in_app_root(fs->pid, dir, &st) < 0)
		return;
	if (st.st_dev != device) /* a kernel object, such as the ring "/[aio]", only appears to be there */
		return;
	need = target_require_path(
		fs->list, dir,
		"the application uses a file that was deleted from this directory but has other hard links, "
		"and the directory is not on shared storage",
		"remove the other hard links, or make the program close the file");
	json_object_set_new(need, "inode", json_integer((json_int_t)st.st_ino));
}

/* CRIU briefly recreates a deleted file in its old directory, where only that directory may have kept it private. */
static void need_private_dir(struct files *fs, const char *name, const struct stat *st)
{
	const int len = (int)(strrchr(name, '/') - name);
	const bool is_restored = runtime_file_strip_tmp_dir_prefix(name);
	char key[PATH_MAX + 2];

	if (!len || !(st->st_mode & (S_IRGRP | S_IROTH)) || image_root.file || fs->bytes >= FILES_BYTES ||
	    files_path_is_provided_on_every_node(name) || files_path_is_in_data_dirs(fs->data, name))
		return;
	snprintf(key, sizeof(key), "*%.*s/", len, name);
	if (json_object_get(fs->list, key))
		return;
	fs->bytes += strlen(key) + FILE_BYTES;
	json_object_set_new(fs->list, key, json_pack("{ss sb}", "kind", "deleted", "restored", is_restored));
	runtime_file_for_each_parent_dir(name, add_dir, fs);
}

/* `link` is the file's link in /proc. CRIU restores anonymous shared memory as a memfd too. */
static void add_deleted(struct files *fs, const char *link, const char *name, const struct stat *st)
{
	if (!st->st_nlink)
		need_private_dir(fs, name, st);
	if (st->st_nlink)
		need_link_dir(fs, link, name, st->st_dev);
	else if (st->st_mode & S_IXUSR &&
		 (strncmp(name, "/memfd:", 7) == 0 || strcmp(name, "/dev/zero") == 0))
		json_object_set_new(fs->list, "!vm.memfd_noexec", json_pack("{si}", "most", 0));
}

/* A running process may have closed the fd, or reused its number, since it was listed. */
static bool is_still_open(const char *link, const struct ckpt_process_fd *f)
{
	struct stat st;

	return stat(link, &st) == 0 && st.st_ino == f->st.st_ino && st.st_dev == f->st.st_dev;
}

static void add_open_file(struct files *fs, const struct ckpt_process_fd *f)
{
	int flags = fds_read_fdinfo_number(f, "flags: %o");
	char name[PATH_MAX], link[64];
	json_t *log;

	snprintf(name, sizeof(name), "%s", f->link);
	snprintf(link, sizeof(link), "/proc/%d/fd/%d", f->pid, f->fd);
	if (flags < 0 || !is_still_open(link, f) || add_own_dir(fs, name, &f->st))
		return;
	if (files_strip_deleted_suffix(name))
		add_deleted(fs, link, name, &f->st);
	if (!f->st.st_nlink || strcmp(name, f->link) != 0)
		return;
	/*
	 * The lease blocks the migration. Checking the file on either node would open it and break the lease.
	 */
	if (fds_has_file_lease(f)) {
		json_object_del(fs->list, name);
		return;
	}
	log = creation_attrs(fs, f, flags);
	if (log && files_path_is_under_var_log(name))
		add_log_dirs(fs, name);
	else if (log)
		runtime_file_for_each_parent_dir(name, add_dir, fs);
	add_file(fs, name, &f->st, log || (flags & O_ACCMODE) != O_RDONLY, log);
	target_require_file_locks_acquirable(json_object_get(fs->list, name), f);
	mark_runtime_file(fs, name, name, &f->st);
	if (fs->remedies && !log && check_find_sqlite(f, fs->no_databases) == SQLITE_WRITABLE)
		json_array_append_new(fs->databases, json_string(name));
	json_decref(log);
}

static void add_fd(void *arg, const struct ckpt_process_fd *f)
{
	struct files *fs = arg;

	select_process(fs, f->pid);
	if (S_ISSOCK(f->st.st_mode) && !open_socket_is_plain(&f->socket))
		add_socket(fs, f);
	if (S_ISFIFO(f->st.st_mode))
		add_pipe(fs, f);
	if (strcmp(f->link, "anon_inode:inotify") == 0 || strcmp(f->link, "anon_inode:[fanotify]") == 0)
		check_for_each_watched_file(f, add_watched, fs);
	if ((S_ISCHR(f->st.st_mode) || S_ISLNK(f->st.st_mode)) && f->st.st_nlink)
		need_name(fs, f->link,
			  "a device or symbolic link that the application has open is missing on the target "
			  "node");
	if ((S_ISREG(f->st.st_mode) || S_ISDIR(f->st.st_mode)) && !is_mqueue(f->pid, f->fd, &f->st))
		add_open_file(fs, f);
}

static void add_mapped(struct files *fs, struct procfs_map *map)
{
	char link[96];
	struct stat st;

	snprintf(link, sizeof(link), "/proc/%d/map_files/%" PRIx64 "-%" PRIx64, fs->pid, map->start,
		 map->end);
	if (files_strip_deleted_suffix(map->path)) {
		if (fs->addresses && stat(link, &st) == 0)
			add_deleted(fs, link, map->path, &st);
	} else if (!procfs_map_writes_file(map) && json_object_get(fs->list, map->path) &&
		   !runtime_file_strip_tmp_dir_prefix(map->path)) {
		return; /* forked processes map the same libraries */
	} else if (check_stat_in_app_root(fs->pid, map->path, &st) == 0) {
		add_file(fs, map->path, &st, procfs_map_writes_file(map), nullptr);
		mark_runtime_file(fs, map->path, map->path, &st);
	}
}

static void add_maps(struct files *fs, pid_t pid)
{
	_procfs_ struct procfs maps = fds_open_maps(pid);
	struct procfs_map map;
	char last[PATH_MAX] = "";
	bool written = false;

	while (procfs_next_map(&maps, &map)) {
		if (*map.path != '/')
			continue;
		if (strcmp(map.path, last) != 0 || procfs_map_writes_file(&map) > written) {
			snprintf(last, sizeof(last), "%s", map.path);
			written = procfs_map_writes_file(&map);
			add_mapped(fs, &map);
		}
		if (map.perms[2] == 'x')
			json_object_set_new(json_object_get(fs->list, last), "code", json_true());
	}
}

/* The directory of a chroot must exist, like the working directory. */
static void add_root(struct files *fs, pid_t pid)
{
	char link[64], root[PATH_MAX] = "";
	struct stat st;

	snprintf(link, sizeof(link), "/proc/%d/root", pid);
	if (!image_root.file && readlink(link, root, sizeof(root) - 1) > 1 && stat(link, &st) == 0 &&
	    st.st_nlink && !add_own_dir(fs, root, &st))
		add_file(fs, root, &st, false, nullptr);
}

static void add_cwd(struct files *fs, pid_t pid)
{
	char path[64], cwd[PATH_MAX];
	struct stat st;
	ssize_t n;

	snprintf(path, sizeof(path), "/proc/%d/cwd", pid);
	n = readlink(path, cwd, sizeof(cwd) - 1);
	if (n <= 0 || stat(path, &st) < 0)
		return;
	cwd[n] = '\0';
	if (fs->remedies && !data_dirs_shared(cwd))
		json_object_set_new(fs->cwds, cwd, json_true());
	if (files_strip_deleted_suffix(cwd)) /* CRIU briefly recreates it at its old path */
		add_parent_dirs(fs, cwd);
	else if (!add_own_dir(fs, cwd, &st))
		add_file(fs, cwd, &st, false, nullptr);
}

/* ---- remedies ---- */

static bool has_database(const struct files *fs, const char *dir)
{
	char *const dirs[] = {(char *)dir, nullptr};
	json_t *path;
	size_t i;

	json_array_foreach(fs->databases, i, path)
	{
		if (files_path_is_in_data_dirs(dirs, json_string_value(path)))
			return true;
	}
	return false;
}

/* A program needs its working directory too, so --data for a subdirectory of it would not be enough. */
static void mark_below_cwd(const struct files *fs, const char *dir, json_t *file)
{
	char above[PATH_MAX], other[NAME_MAX + 1], *slash;

	snprintf(above, sizeof(above), "%s", dir);
	while ((slash = strrchr(above, '/'))) {
		*slash = '\0';
		if (json_object_get(fs->cwds, above) && !has_database(fs, above) &&
		    !data_dirs_taken(above, "", other))
			json_object_set_new(file, "cwd", json_integer(slash - above));
	}
}

/*
 * The target's default remedy is to migrate the directory with --data. Overrides it where that would be
 * refused as well.
 */
static void override_remedy(const struct files *fs, const char *path, json_t *file)
{
	char dir[PATH_MAX], other[NAME_MAX + 1];

	if (!field_true(file, "grows") || json_object_get(file, "log") || *path != '/')
		return;
	snprintf(dir, sizeof(dir), "%.*s", (int)(strrchr(path, '/') - path) ?: 1, path);
	if (has_database(fs, dir))
		json_object_set_new(
			file, "remedy",
			json_sprintf(
				"SQLite identifies an open database by its inode: stop the program, copy %s "
				"to a volume with `netctl volume create --from`, and start it with --volume",
				dir));
	else if (!data_dirs_shared(dir) && data_dirs_taken(dir, "", other))
		json_object_set_new(file, "remedy",
				    json_sprintf("application %s also uses %s: make this program write to "
						 "its own directory, and pass "
						 "that to ssi-run --data",
						 other, dir));
	else
		mark_below_cwd(fs, dir, file);
}

/* The target must check the files of a --mount under their paths on the node. */
static void translate_image_paths(json_t *files)
{
	json_t *listed = image_root.file ? json_copy(files) : nullptr, *file;
	char path[PATH_MAX], key[PATH_MAX + 1];
	const char *name;

	json_object_foreach(listed, name, file)
	{
		int is_pipe = *name == '|';

		if (!image_inner(name + is_pipe))
			continue;
		snprintf(key, sizeof(key), "%.*s%s", is_pipe, name, image_node_path(name + is_pipe, path));
		json_object_del(files, name);
		json_object_set_new(file, "mounted",
				    json_true()); /* a copy in the file store would not be used */
		json_object_set(files, key, file);
	}
	json_decref(listed);
}

json_t *target_list_used_files(const pid_t *pids, char *const *data, enum needs_scope scope)
{
	_fds_snapshot_ *snapshot = fds_snapshot_begin(pids);
	json_auto_t *no_databases = json_object();
	struct files fs = {.list = json_object(),
			   .no_databases = no_databases,
			   .data = data,
			   .addresses = scope != NEEDS_OF_LOGS,
			   .remedies = scope == NEEDS_OF_MIGRATION || scope == NEEDS_OF_SHADOW,
			   .created = created_files_query_list(pids),
			   .databases = json_array(),
			   .cwds = json_object()};
	const char *path;
	json_t *file;

	for (const pid_t *p = pids; p && *p; p++) {
		if (fds_process_is_redundant(*p))
			continue;
		select_process(&fs, *p);
		add_maps(&fs, *p);
		add_cwd(&fs, *p);
		add_root(&fs, *p);
	}
	fds_for_each(pids, add_fd, &fs);
	translate_image_paths(fs.list);
	json_object_foreach(fs.list, path, file)
	{
		if (fs.remedies)
			override_remedy(&fs, path, file);
	}
	json_decref(fs.databases);
	json_decref(fs.cwds);
	created_files_free_list(&fs.created);
	return fs.list;
}

/* netd sends the image to the target's file store, as it does with executables. */
void target_require_image(json_t *files)
{
	struct stat st;

	if (image_root.file && stat(image_root.file, &st) == 0)
		add_file(&(struct files){.list = files}, image_root.file, &st, false, nullptr);
}
