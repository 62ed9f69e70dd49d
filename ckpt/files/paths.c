// SPDX-License-Identifier: GPL-2.0
/*
 * Secures the paths by which CRIU opens files; see paths.h. Before the restore, the paths in the images are
 * replaced by their symlink-free equivalents on this node, because symlinks are then disabled (nofollow.c).
 * After the restore, the opened and mapped files are verified. Paths that only root can modify need no such
 * verification.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "ckpt/files/runfiles.h"
#include "ckpt/criu/criu_files.h"
#include "ckpt/criu/criu_image.h"
#include "ckpt/datadir/data.h"
#include "ckpt/proc/fds.h"
#include "ckpt/proc/files.h"
#include "ckpt/files/paths.h"
#include "ckpt/files/owners.h"
#include "ckpt/criu/terminals.h"
#include "ckpt/root/provided.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/image/root.h"
#include "userland/lib/util/text/format.h"

#define LINKS_MAX   40 /* same limit as the kernel */
#define SOCKET_NAME sizeof(((struct sockaddr_un *)nullptr)->sun_path)
#define TAKEN	    ".cr_link" /* suffix that CRIU uses for an unlinked file whose old name is taken */

/* Fields of CRIU's images. More are in criu_files.h. */
enum fs_field { FS_CWD = 1, FS_ROOT = 2 };
enum mm_field { MM_MAPPING = 14 };
enum mapping_field { MAPPING_START = 1, MAPPING_FILE = 4, MAPPING_STATUS = 7 };
#define STATUS_FILE (1U << 6 | 1U << 7) /* private or shared file mapping */

struct name {
	uint64_t id;
	uint64_t file;	   /* for a FIFO, ID of the entry with its path; otherwise 0 */
	char *text, *real; /* real is text with symlinks resolved, or NULL if the same */
	bool is_socket, writes;
	bool external;	 /* a socket of another program */
	bool moved;	 /* text differs from the path in the images */
	uid_t owner;	 /* owner of a socket */
	uint32_t mode;	 /* mode of an open file */
	bool other_mode; /* the file has a different mode on this node */
	bool log;	 /* a log opened O_RDWR, whose size CRIU would check */
	enum { UNKNOWN, FIXED, LOOSE } way;
};

struct names {
	struct name *list; /* sorted by id */
	size_t n, size;	   /* elements used, bytes allocated */
	int dir;	   /* image directory */
};

/* ---- reading the images ---- */

static char *text_of(struct protobuf_reader r)
{
	return r.at < r.end ? must(strndup((const char *)r.at, (size_t)(r.end - r.at))) : nullptr;
}

static void add(struct names *names, struct protobuf_reader entry)
{
	struct protobuf_reader file = protobuf_get_field(entry, ENTRY_FILE).bytes,
			       sock = protobuf_get_field(entry, ENTRY_UNIX).bytes;
	uint64_t flags = protobuf_get_field(file, FILE_FLAGS).value;
	struct name n = {
		.id = protobuf_get_field(entry, ENTRY_ID).value,
		.file = protobuf_get_field(protobuf_get_field(entry, ENTRY_FIFO).bytes, FIFO_FILE).value,
		.is_socket = sock.at,
		.external = protobuf_get_field(sock, UNIX_USE).value & UNIX_USE_EXTERNAL,
		.owner =
			(uid_t)protobuf_get_field(protobuf_get_field(sock, UNIX_PERMS).bytes, PERMS_UID).value,
		.writes = flags & O_ACCMODE,
		.mode = (uint32_t)protobuf_get_field(file, FILE_MODE).value,
		.text = criu_files_img_entry_path(entry)};

	if (!n.text && file.at) /* an external file has a key instead of a path */
		n.text = text_of(protobuf_get_field(file, FILE_NAME).bytes);
	if (!n.text && !n.file)
		return;
	n.log = flags & O_APPEND && (flags & O_ACCMODE) == O_RDWR && n.text &&
		files_path_is_under_var_log(n.text);
	names->list = grow(names->list, &names->size, names->n * sizeof(n), sizeof(n));
	names->list[names->n++] = n;
}

static int by_id(const void *a, const void *b)
{
	const struct name *x = a, *y = b;

	return x->id < y->id ? -1 : x->id > y->id;
}

static void names_free(struct names *names)
{
	for (size_t i = 0; i < names->n; i++) {
		free(names->list[i].text);
		free(names->list[i].real);
	}
	free(names->list);
	if (names->dir >= 0)
		close(names->dir);
}

#define _names_ _cleanup_(names_free) struct names

/* Calls fn for each message of an image. Returns 0 or -errno. */
static int each_message(struct names *names, const char *image, uint32_t kind,
			void (*fn)(void *arg, struct protobuf_reader m), void *arg)
{
	_free_ unsigned char *data = nullptr;
	struct protobuf_reader file, message;
	size_t size = 0;
	int err = criu_image_read_whole_file(names->dir, image, &data, &size);

	file = (struct protobuf_reader){data, data + size};
	err = err ?: criu_image_check_and_skip_magic(&file, kind);
	while (!err && (err = criu_image_next_entry(&file, &message)) > 0) {
		fn(arg, message);
		err = 0;
	}
	return err;
}

static void add_entry(void *arg, struct protobuf_reader m)
{
	add(arg, m);
}

static int names_load(struct names *names, const char *images, const char *image, char error[CKPT_ERROR_MAX])
{
	int err;

	*names = (struct names){.dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
	err = names->dir < 0 ? -errno : each_message(names, image, CRIU_IMAGE_FILES, add_entry, names);
	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot read the file table in the images: %s",
			 strerror(-err));
	else if (names->n)
		qsort(names->list, names->n, sizeof(*names->list), by_id);
	return err;
}

/* The last directory that was examined. Most files are libraries, and those share a few directories. */
struct last_dir {
	char path[PATH_MAX]; /* with a trailing slash; "" at first */
	bool root_controlled;
};

/* Returns true if only root can replace the file or any directory in its path. */
static bool is_root_controlled(struct last_dir *last, const char *name)
{
	int len = (int)(strrchr(name, '/') - name) + 1;
	char at[PATH_MAX];
	struct stat st;

	if (strncmp(last->path, name, (size_t)len) == 0 && !last->path[len])
		return last->root_controlled;
	snprintf(last->path, sizeof(last->path), "%.*s", len, name);
	last->root_controlled = safe_path(last->path, at) == 0 && stat(last->path, &st) == 0 &&
				!(st.st_mode & (S_IWGRP | S_IWOTH));
	return last->root_controlled;
}

static struct name *find(const struct names *names, uint64_t id)
{
	const struct name key = {.id = id};

	return names->n ? bsearch(&key, names->list, names->n, sizeof(key), by_id) : nullptr;
}

/* ---- before the restore ---- */

/*
 * Stores the target of the symlink `last` in `above` in `at`. A directory gets a trailing slash, because
 * the target may be "..".
 */
static int follow(int above, const char *last, const char *dir, char at[PATH_MAX])
{
	char to[PATH_MAX];
	ssize_t n = readlinkat(above, last, to, sizeof(to) - 1);
	struct stat st;
	bool is_dir = fstatat(above, last, &st, 0) == 0 && S_ISDIR(st.st_mode);

	if (n < 0)
		return -errno;
	to[n] = '\0';
	n = snprintf(at, PATH_MAX, "%s/%s%s", *to == '/' ? "" : dir, to, is_dir ? "/" : "");
	return n < PATH_MAX ? 0 : -ENAMETOOLONG;
}

/*
 * A user's socket path that contains ".." or /proc/self/cwd may resolve differently here than where it was
 * bound, possibly to a file of root's.
 */
static bool is_ambiguous_socket_path(const struct name *n)
{
	return n->is_socket && n->owner &&
	       (strstr(n->text, "/../") || strstr(n->text, "/proc/") || strstr(n->text, "/fd/"));
}

/*
 * Unlike a file, a socket is recorded under the unresolved path that the program bound. That path may
 * contain the user's own symlinks, as in Capistrano deployments.
 */
static int open_parent(const struct name *name, const char *at, const char **last)
{
	int fd = is_ambiguous_socket_path(name) ? -ELOOP : safe_path_above(at, last, false);

	return fd == -ELOOP && name->is_socket ? safe_path_above_of(at, last, name->owner) : fd;
}

/*
 * Resolves the path so that CRIU can open it without following symlinks. Returns 0, -ELOOP if it contains a
 * user's symlink, or another -errno.
 */
static int find_real(const struct name *name, char real[PATH_MAX])
{
	char at[PATH_MAX], dir[PATH_MAX];
	int err = 0;

	snprintf(at, sizeof(at), "%s", name->text);
	for (int i = 0; i < LINKS_MAX && !err; i++) {
		const char *last;
		_close_ int above = open_parent(name, at, &last);
		struct stat st;
		ssize_t n;

		if (above < 0)
			return above;
		n = readlink(fd_path(above).text, dir, sizeof(dir) - 1);
		if (n < 0)
			return -errno;
		dir[n > 1 ? n : 0] = '\0';
		if (snprintf(real, PATH_MAX, "%s%s%s", dir, *last || !*dir ? "/" : "", last) >= PATH_MAX)
			return -ENAMETOOLONG;
		if (fstatat(above, last, &st, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISLNK(st.st_mode) ||
		    S_ISLNK(name->mode)) /* the program has opened the link itself, with O_PATH */
			return 0;
		err = st.st_uid == geteuid() ? follow(above, last, dir, at) : -ELOOP;
	}
	return err ?: -ELOOP;
}

/*
 * CRIU rejects a file whose mode has changed, although an open file stays usable regardless of its mode.
 * Log rotation often changes the mode.
 */
static bool has_other_mode(const struct name *n, const char *real)
{
	struct stat st;

	return n->mode && lstat(real, &st) == 0 && st.st_mode != n->mode &&
	       !((st.st_mode ^ n->mode) & S_IFMT);
}

static struct criu_files_img_path_change change(void *arg, uint64_t id)
{
	const struct name *n = find(arg, id);

	if (!n || (!n->real && !n->other_mode && !n->log))
		return (struct criu_files_img_path_change){};
	return (struct criu_files_img_path_change){n->real ?: n->text, n->other_mode, n->log};
}

/*
 * Replaces the path prefix `was` with `is`, as for a data directory that was reached through a symlink on
 * the source.
 */
static void replace_prefix(struct names *names, const char *was, const char *is)
{
	size_t len = strlen(was);

	for (struct name *n = names->list; n < names->list + names->n && strcmp(was, is) != 0; n++) {
		char *text;

		if (!n->text || n->moved || strncmp(n->text, was, len) != 0 || !strchr("/", n->text[len]))
			continue;
		text = must_format("%s%s", is, n->text + len);
		free(n->text);
		n->text = text;
		n->moved = true;
	}
}

static void remap_data_dirs(struct names *names, char *const *data)
{
	int fd = openat(names->dir, CKPT_DATA_NAMES, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	FILE *f = fd < 0 ? nullptr : fdopen(fd, "r");
	_free_ char *was = nullptr;
	size_t room = 0;

	for (; f && data && *data && getdelim(&was, &room, 0, f) > 0; data++)
		replace_prefix(names, was, *data);
	if (f)
		fclose(f);
}

/* Applies the renames of runtime files whose original names are taken on this node. */
static void remap_runtime_files(struct names *names)
{
	int fd = openat(names->dir, RUNFILES_NAMES, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	FILE *f = fd < 0 ? nullptr : fdopen(fd, "r");
	_free_ char *was = nullptr, *is = nullptr;
	size_t room = 0, other = 0;

	while (f && getdelim(&was, &room, 0, f) > 0 && getdelim(&is, &other, 0, f) > 0)
		replace_prefix(names, was, is);
	if (f)
		fclose(f);
}

/* Redirects executables and libraries that have a different path on this node. */
static void remap_program_files(struct names *names, json_t *program)
{
	for (struct name *n = names->list; program && n < names->list + names->n; n++) {
		const char *path = n->text ? field_string(program, n->text) : nullptr;
		char *text = path ? must(strdup(path)) : nullptr;

		if (!text)
			continue;
		free(n->text);
		n->text = text;
		n->moved = true;
	}
}

/* Appends the pty number to the path of each pty master, and records the original path in TERMINALS_FILE. */
static int name_terminals(struct names *names)
{
	_cleanup_(terminals_free) struct terminals all;
	int err = terminals_load(&all, names->dir), fd;
	FILE *f;

	if (err || !all.n)
		return err;
	fd = openat(names->dir, TERMINALS_FILE, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	f = fd < 0 ? nullptr : fdopen(fd, "w");
	for (const struct terminal *t = all.list; f && t < all.list + all.n; t++) {
		struct name *n = find(names, t->file);
		char *is = nullptr;

		if (!n || !n->text)
			continue;
		is = must_format("%s.%u", n->real ?: n->text, t->number);
		fprintf(f, "%u %d %s\n", t->number, t->session, n->real ?: n->text);
		free(n->real);
		n->real = is;
	}
	return f && fclose(f) == 0 ? 0 : -EIO;
}

/* Determines the path that CRIU will open. Returns 0, or -ELOOP with a message in `error`. */
static int fix_name(struct name *n, char error[CKPT_ERROR_MAX])
{
	char real[PATH_MAX];
	int found = n->text && *n->text == '/' ? find_real(n, real) : -ENOENT;

	if (n->text && is_ambiguous_socket_path(n) && (found < 0 || strlen(real) >= SOCKET_NAME))
		found = -ELOOP;
	if (found == -ELOOP) {
		snprintf(error, CKPT_ERROR_MAX, "%.900s: the path contains a user's symlink on this node%s",
			 n->text, n->is_socket ? "" : ", which was not there when the file was opened");
		return found;
	}
	if (found < 0 && !n->moved) /* CRIU reports missing files */
		return 0;
	if (found < 0)
		snprintf(real, sizeof(real), "%s", n->text);
	n->other_mode = has_other_mode(n, real);
	if ((n->moved || strcmp(real, n->text) != 0) && (!n->is_socket || strlen(real) < SOCKET_NAME))
		n->real = must(strdup(real));
	return 0;
}

/* Resolves the directory of the program's path `inner` within the root. Returns 0 or -errno. */
static int find_real_in_image(int root, const char *inner, char real[PATH_MAX])
{
	const char *last = strrchr(inner, '/');
	_free_ char *parent = must(strndup(inner, (size_t)(last - inner) ?: 1));
	_close_ int dir = image_open(root, parent, O_PATH | O_DIRECTORY);
	ssize_t n;

	if (dir < 0)
		return dir;
	n = readlink(fd_path(dir).text, real, PATH_MAX);
	if (n < 0 || (size_t)n + strlen(last) >= PATH_MAX)
		return -ENAMETOOLONG;
	strcpy(real + n, last);
	return 0;
}

/*
 * Like fix_name(), for a path that an image's program has chosen. The kernel has resolved the paths of files,
 * and CRIU will follow no symlink. But a socket has the name that was given to bind(), which CRIU would look
 * up in the node's root.
 */
static int fix_name_in_image(int root, struct name *n, char error[CKPT_ERROR_MAX])
{
	const char *inner = image_inner(n->text) ?: n->text;
	_close_ int file = n->mode ? image_open_direct(root, inner, O_PATH) : -1;
	char real[PATH_MAX];
	struct stat st;

	if (!n->is_socket) {
		n->other_mode = file >= 0 && fstat(file, &st) == 0 && st.st_mode != n->mode &&
				!((st.st_mode ^ n->mode) & S_IFMT);
		return 0;
	}
	if (*inner != '/' || find_real_in_image(root, inner, real) < 0) /* its directory was removed */
		snprintf(real, sizeof(real), IMAGE_ROOT "/.socket-%llu", (unsigned long long)n->id);
	rootfs_link_node_path(root);
	if (strcmp(real, n->text) == 0)
		return 0;
	n->real = strlen(real) < SOCKET_NAME ? must(strdup(real)) : nullptr;
	if (n->real)
		return 0;
	snprintf(error, CKPT_ERROR_MAX, "%.900s: the path of this deleted socket is too long", n->text);
	return -ENAMETOOLONG;
}

static int fix_names(struct names *names, char error[CKPT_ERROR_MAX])
{
	_close_ int root = image_root.file ? open(IMAGE_ROOT, O_PATH | O_CLOEXEC) : -1;
	int err = 0;

	for (struct name *n = names->list; !err && n < names->list + names->n; n++) {
		bool in_image = image_root.file && n->text &&
				(image_inner(n->text) || (n->is_socket && !n->external));

		err = in_image ? fix_name_in_image(root, n, error) : fix_name(n, error);
	}
	return err;
}

static bool has_changed(const struct names *names)
{
	for (const struct name *n = names->list; n < names->list + names->n; n++)
		if (n->real || n->other_mode || n->log)
			return true;
	return false;
}

static int resolve_names(struct names *names, char *const *data, json_t *program, char error[CKPT_ERROR_MAX])
{
	remap_data_dirs(names, data);
	remap_runtime_files(names);
	remap_program_files(names, program);
	return fix_names(names, error);
}

int ckpt_translate_path_list_for_target(const char *images, char *const *data, json_t *program, char **paths,
					char error[CKPT_ERROR_MAX])
{
	_names_ names = {.dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
	int err;

	for (; paths[names.n]; names.n++) {
		names.list =
			grow(names.list, &names.size, names.n * sizeof(*names.list), sizeof(*names.list));
		names.list[names.n] = (struct name){.text = paths[names.n]};
	}
	err = resolve_names(&names, data, program, error);
	for (size_t i = 0; i < names.n; i++)
		paths[i] = take_ptr(names.list[i].real) ?: take_ptr(names.list[i].text);
	return err;
}

int ckpt_resolve_file_paths_in_images(const char *images, char *const *data, json_t *program,
				      char error[CKPT_ERROR_MAX])
{
	_names_ names;
	int err = names_load(&names, images, CRIU_FILES_NAME, error);

	if (err)
		return err;
	err = resolve_names(&names, data, program, error);
	if (err)
		return err;
	err = name_terminals(&names);
	if (!err && has_changed(&names))
		err = criu_files_img_change_paths(names.dir, change, &names);
	if (err)
		snprintf(error, CKPT_ERROR_MAX, "cannot update the file table in the images: %s",
			 strerror(-err));
	return err;
}

/* ---- after the restore ---- */

struct opened {
	struct names *names, *were;	  /* were holds the original paths; empty if none changed */
	struct saved_file_owners *owners; /* NULL if the images have no owners file */
	struct last_dir last_dir;
	pid_t pid;
	struct procfs maps;
	struct procfs_map map; /* range of the last line read from maps */
	char wrong[PATH_MAX];  /* path of a file that failed verification */
	const char *why;
};

static void record_mismatch(struct opened *o, const struct name *n, const char *why)
{
	snprintf(o->wrong, sizeof(o->wrong), "%s", n->text);
	o->why = why;
}

/* `removed` is set if the file is unlinked, as it was on the source. */
static void verify_owner(struct opened *o, const struct name *n, const struct stat *st, bool removed)
{
	const struct name *was = find(o->were, n->id) ?: n;
	char name[PATH_MAX + sizeof(DELETED)];
	int fits;

	if (!o->owners || files_path_is_provided_on_every_node(n->text) ||
	    !(S_ISREG(st->st_mode) || S_ISDIR(st->st_mode) || S_ISFIFO(st->st_mode)))
		return;
	snprintf(name, sizeof(name), "%s%s", was->text, removed ? DELETED : "");
	fits = file_owners_check_against_saved_owner(o->owners, name, st, n->writes);
	if (fits < 0 && S_ISDIR(st->st_mode) &&
	    !removed) { /* CRIU recreates a deleted directory under its old name */
		strcat(name, DELETED);
		fits = file_owners_check_against_saved_owner(o->owners, name, st, n->writes);
	}
	if (fits == 0 || (fits < 0 && n->way == LOOSE))
		record_mismatch(o, n,
				"this file has a different owner here than on the node where it was opened");
}

/*
 * Returns the entry if users could redirect its path, and NULL otherwise. For the other paths, checking the
 * owner once is enough.
 */
static const struct name *untrusted_name(struct opened *o, uint64_t id)
{
	struct name *n = find(o->names, id);
	struct stat st;

	if (n && n->file)
		n = find(o->names, n->file);
	if (!n || !n->text || *n->text != '/')
		return nullptr;
	if (n->way == UNKNOWN) {
		n->way = is_root_controlled(&o->last_dir, n->text) ? FIXED : LOOSE;
		if (n->way == FIXED && stat(n->text, &st) == 0)
			verify_owner(o, n, &st, false);
	}
	return n->way == LOOSE ? n : nullptr;
}

/* Returns true if CRIU created the file under this name and then unlinked it. */
static bool is_removed(const char *name, const char *path)
{
	size_t len = strlen(name);

	if (strncmp(path, name, len) != 0)
		return false;
	path += len;
	return strcmp(path, DELETED) == 0 || strcmp(path, TAKEN DELETED) == 0;
}

/* `link` is the /proc link to the file that CRIU opened for this entry. */
static void compare(struct opened *o, const struct name *n, const char *link)
{
	char path[PATH_MAX], name[PATH_MAX];
	ssize_t len = readlink(link, path, sizeof(path) - 1);
	bool removed;
	struct stat st;

	path[len > 0 ? len : 0] = '\0';
	if (strncmp(path, "socket:", 7) == 0 || strncmp(path, "pipe:", 5) == 0) /* see pipes.h */
		return;
	/* CRIU appends a slash to the /proc directory of a process; see preload/files/proc_dir.c. */
	snprintf(name, sizeof(name), "%s", n->text);
	if (strlen(name) > 1 && name[strlen(name) - 1] == '/')
		name[strlen(name) - 1] = '\0';
	removed = is_removed(name, path);
	if (!removed && strcmp(name, path) != 0)
		record_mismatch(o, n, "the path was changed while the file was being reopened");
	else if (stat(link, &st) == 0)
		verify_owner(o, n, &st, removed);
}

/* `in` is relative to /proc/PID. */
static void verify_link(struct opened *o, uint64_t id, const char *in)
{
	const struct name *n = untrusted_name(o, id);
	char link[64];

	snprintf(link, sizeof(link), "/proc/%d/%s", o->pid, in);
	if (n)
		compare(o, n, link);
}

static void verify_fd(void *arg, struct protobuf_reader m)
{
	char in[32];

	snprintf(in, sizeof(in), "fd/%d", (int)protobuf_get_field(m, FD_NUMBER).value);
	verify_link(arg, protobuf_get_field(m, FD_ID).value, in);
}

static void verify_cwd_and_root(void *arg, struct protobuf_reader m)
{
	verify_link(arg, protobuf_get_field(m, FS_CWD).value, "cwd");
	verify_link(arg, protobuf_get_field(m, FS_ROOT).value, "root");
}

/*
 * Stores the map_files link for the mapping at `address`, or "" if there is none. Addresses must be queried
 * in ascending order.
 */
static void mapped_at(struct opened *o, uint64_t address, char link[96])
{
	while (address >= o->map.end && procfs_next_map(&o->maps, &o->map))
		;
	/* The link, unlike the maps line, contains no escapes. */
	snprintf(link, 96, "/proc/%d/map_files/%lx-%lx", o->pid, o->map.start, o->map.end);
	if (address < o->map.start || address >= o->map.end)
		*link = '\0';
}

static void verify_mapping(struct opened *o, struct protobuf_reader m)
{
	/* ckpt/memory/target/layout.c uses the upper half of the ID. */
	const uint32_t id = (uint32_t)protobuf_get_field(m, MAPPING_FILE).value;
	const struct name *n =
		protobuf_get_field(m, MAPPING_STATUS).value & STATUS_FILE ? untrusted_name(o, id) : nullptr;
	char link[96];

	if (!n)
		return;
	if (!o->maps.file)
		o->maps = procfs_open(o->pid, "maps");
	if (!o->maps.file)
		return;
	mapped_at(o, protobuf_get_field(m, MAPPING_START).value, link);
	compare(o, n, link);
}

static void verify_mappings(void *arg, struct protobuf_reader mm)
{
	struct protobuf_field f;

	while (protobuf_decode_next_field(&mm, &f) > 0)
		if (f.number == MM_MAPPING)
			verify_mapping(arg, f.bytes);
}

static void take_id(void *arg, struct protobuf_reader m)
{
	*(uint64_t *)arg = protobuf_get_field(m, IDS_FILES).value;
}

static int verify_process(struct opened *o, pid_t pid)
{
	pid_t inner = process_pid_in_own_namespace(pid);
	uint64_t files = 0;
	char image[64];
	int err;

	o->pid = pid;
	snprintf(image, sizeof(image), "ids-%d.img", inner);
	err = each_message(o->names, image, CRIU_IMAGE_IDS, take_id, &files);
	if (err == -ENOENT) /* a zombie */
		return 0;
	snprintf(image, sizeof(image), "fdinfo-%llu.img", (unsigned long long)files);
	err = err ?: each_message(o->names, image, CRIU_IMAGE_FDINFO, verify_fd, o);
	if (err == -ENOENT) /* the process has no open files */
		err = 0;
	snprintf(image, sizeof(image), "fs-%d.img", inner);
	err = err ?: each_message(o->names, image, CRIU_IMAGE_FS, verify_cwd_and_root, o);
	snprintf(image, sizeof(image), "mm-%d.img", inner);
	err = err ?: each_message(o->names, image, CRIU_IMAGE_MM, verify_mappings, o);
	procfs_close(&o->maps);
	o->map = (struct procfs_map){0};
	return err;
}

int ckpt_verify_restored_open_files(const pid_t *pids, const char *images, char error[CKPT_ERROR_MAX])
{
	_names_ names, were = {.dir = -1};
	_cleanup_(file_owners_free) struct saved_file_owners owners = {0};
	struct opened o = {.names = &names, .were = &were};
	int err = names_load(&names, images, CRIU_FILES_NAME, error), has;

	if (!err && faccessat(names.dir, CRIU_FILES_ORIGINAL, F_OK, 0) == 0)
		err = names_load(&were, images, CRIU_FILES_ORIGINAL, error);
	has = err ?: file_owners_load_from_images(&owners, names.dir);
	if (!err && has < 0 && has != -ENOENT)
		snprintf(error, CKPT_ERROR_MAX, "cannot read the saved file owners: %s",
			 strerror(-(err = has)));
	o.owners = has < 0 ? nullptr : &owners;
	for (; !err && pids && *pids && !*o.wrong; pids++) {
		err = verify_process(&o, *pids);
		if (err)
			snprintf(error, CKPT_ERROR_MAX, "cannot verify the open files of process %d: %s",
				 *pids, strerror(-err));
	}
	if (err || !*o.wrong)
		return err;
	snprintf(error, CKPT_ERROR_MAX, "%.900s: %s", o.wrong, o.why);
	return -EPERM;
}
