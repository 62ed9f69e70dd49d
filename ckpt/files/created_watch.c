// SPDX-License-Identifier: GPL-2.0
/*
 * Tracks the names that the application creates in the temporary directories, with fanotify. This runs in
 * PID 1 of the application's namespace, which sees the application's mounts. ssi-tmpwatch delivers only the
 * events of that namespace; see lib/proto/supervisor/tmpwatch.h.
 *
 * A tmpfs is watched as a whole. Any other file system may be the root file system, whose events would be
 * too many, so only the temporary directory itself and the directories that the application creates there
 * are watched. Names that no longer exist are dropped lazily, and another program can reuse a name without an
 * event. Each name is therefore listed with the key of its file.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/fanotify.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "ckpt/files/created.h"
#include "ckpt/files/created_int.h"
#include "ckpt/files/runfiles.h"
#include "ckpt/job.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/proto/supervisor/tmpwatch.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/system/fdpass.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/safe_path.h"

#define PATHS_MAX  262144 /* bounds the memory of PID 1 and the size of an answer */
#define PRUNE_STEP 256	  /* minimum growth of the list between two searches for removed names */
#define READS_MAX  1024	  /* events before PID 1 attends to other work */
#define WATCHER_S \
	20 /* for an answer from ssi-tmpwatch; loading a BPF program can occupy a slow CPU for seconds */

static struct root {
	const char *path;
	bool whole; /* its whole file system is watched */
	fsid_t fsid;
	struct timespec unwatched; /* its change time at the start, if it cannot be watched */
} roots[] = {{.path = "/tmp"}, {.path = "/var/tmp"}, {.path = "/run"}};

#define ROOTS_END (roots + ARRAY_SIZE(roots))

/* Its directory "run" has those that cover the node's. A worker mounts it and adds the mark. */
static const struct root covers = {.path = HOME_NAMES_TMPFS};

static struct {
	json_t *paths; /* maps each path to the key of its file */
	json_t *dirs;  /* maps the key of each directory with its own mark to its path */
	json_t *own; /* the part of `paths` that this run or an earlier one has created; the journal's content */
	json_t *found; /* the part of `paths` that a search has added */
	json_t *of_unit;
	struct created_scope scope;
	size_t prune_at;
	size_t appended;	 /* lines since the journal was rewritten */
	unsigned int unanswered; /* requests to ssi-tmpwatch */
	bool incomplete;
	int64_t began_ns; /* CLOCK_BOOTTIME at `since_ns` */
} list;

/* ---- directories ---- */

static bool is_of_covers(const void *fsid)
{
	struct statfs fs;
	struct statx st;

	return statfs(covers.path, &fs) == 0 && memcmp(&fs.f_fsid, fsid, sizeof(fs.f_fsid)) == 0 &&
	       statx(AT_FDCWD, covers.path, 0, 0, &st) == 0 && st.stx_attributes & STATX_ATTR_MOUNT_ROOT;
}

static const struct root *whole_root(const void *fsid)
{
	for (const struct root *r = roots; r < ROOTS_END; r++)
		if (memcmp(&r->fsid, fsid, sizeof(r->fsid)) == 0)
			return r->whole ? r : nullptr;
	return is_of_covers(fsid) ? &covers : nullptr;
}

static bool watch_directory(int fd, const char *path)
{
	char key[CREATED_KEY_SIZE];
	struct statfs fs;

	if (fstatfs(fd, &fs) < 0)
		return false;
	if (whole_root(&fs.f_fsid))
		return true;
	return created_file_key_from_fd(key, fd) &&
	       fanotify_mark(created_shared->fanotify, FAN_MARK_ADD, CREATED_EVENTS, fd, nullptr) == 0 &&
	       json_object_set_new(list.dirs, key, json_string(path)) == 0;
}

/* Files on shared storage need not migrate. */
static void watch_root(struct root *r)
{
	_close_ int fd = open(r->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
	struct statfs fs;
	struct stat st;

	if (fd < 0 || !runtime_file_is_on_local_fs(fd) || fstatfs(fd, &fs) < 0 || fstat(fd, &st) < 0)
		return;
	r->fsid = fs.f_fsid;
	r->whole = fs.f_type == TMPFS_MAGIC &&
		   fanotify_mark(created_shared->fanotify, FAN_MARK_ADD | FAN_MARK_FILESYSTEM, CREATED_EVENTS,
				 fd, nullptr) == 0;
	if (!watch_directory(fd, r->path))
		r->unwatched = st.st_ctim;
}

/* Older kernels cannot watch overlayfs or a Btrfs subvolume. Most applications never use such a root. */
static void check_unwatched_roots(void)
{
	struct stat st;

	for (const struct root *r = roots; r < ROOTS_END; r++)
		list.incomplete |=
			r->unwatched.tv_sec &&
			(stat(r->path, &st) < 0 || memcmp(&st.st_ctim, &r->unwatched, sizeof(st.st_ctim)));
}

/* Returns false if the directory has been removed, or is a part of the covers that the application does not see. */
static bool path_by_handle(const struct root *r, struct file_handle *h, char path[PATH_MAX])
{
	_close_ int mount = open(r->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	_close_ int fd = open_by_handle_at(mount, h, O_PATH | O_CLOEXEC);
	ssize_t n;

	n = readlink(fd_path(fd).text, path, PATH_MAX - 1);
	path[n > 0 ? n : 0] = '\0';
	if (r != &covers)
		return n > 0;
	if (strncmp(path, HOME_NAMES_TMPFS "/run/", strlen(HOME_NAMES_TMPFS "/run/")))
		return false;
	memmove(path, path + strlen(r->path), (size_t)n + 1 - strlen(r->path));
	return true;
}

/* The directory of the previous event, while events are read in a row. */
static char last_key[CREATED_KEY_SIZE], last_dir[PATH_MAX];

/* Returns false also for a further file in the same directory that is gone already, as most temporary files are. */
static bool path_of_event(struct fanotify_event_info_fid *info, char path[PATH_MAX])
{
	struct file_handle *h = (struct file_handle *)info->handle;
	const char *name = (const char *)h->f_handle + h->handle_bytes, *dir;
	const struct root *r = whole_root(&info->fsid);
	char key[CREATED_KEY_SIZE], found[PATH_MAX];

	created_file_key_from_handle(key, &info->fsid, h);
	if (!strcmp(key, last_key))
		return snprintf(path, PATH_MAX, "%s/%s", last_dir, name) < PATH_MAX &&
		       faccessat(AT_FDCWD, path, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
	dir = !r ? field_string(list.dirs, key) : path_by_handle(r, h, found) ? found : nullptr;
	if (!dir || snprintf(path, PATH_MAX, "%s/%s", dir, name) >= PATH_MAX)
		return false;
	strcpy(last_key, key);
	strcpy(last_dir, dir);
	return true;
}

/* ---- the list ---- */

static size_t list_size(void)
{
	return json_object_size(list.paths) + json_object_size(list.dirs);
}

/* Only one key is current for each path, so list.paths bounds list.dirs. */
static bool is_current_directory(const char *key, const char *path)
{
	const char *listed = field_string(list.paths, path);

	for (const struct root *r = roots; r < ROOTS_END; r++)
		if (strcmp(path, r->path) == 0)
			return true;
	return listed && strcmp(listed, key) == 0;
}

static int open_entry(const char *path)
{
	const char *last;
	_close_ int above = safe_path_above(path, &last, false);

	return above < 0 ? -1 : openat(above, last, O_PATH | O_NOFOLLOW | O_CLOEXEC);
}

bool created_is_listed(const char *path)
{
	_close_ int fd = json_object_get(list.paths, path) ? open_entry(path) : -1;

	return fd >= 0 && created_file_is_listed(list.paths, path, fd);
}

/* Each name is in the journal once, until the application creates it again. */
static void remember(const char *path, const char *key)
{
	if (field_equals(list.own, path, key))
		return;
	json_object_set_new(list.own, path, json_string(key));
	created_journal_append(path, key);
	if (++list.appended < 2 * json_object_size(list.own) + PRUNE_STEP)
		return;
	created_journal_rewrite(list.own);
	list.appended = 0;
}

static void keep_listed(json_t *part)
{
	const char *path;
	json_t *key;
	void *next;

	json_object_foreach_safe(part, next, path, key)
	{
		if (!json_equal(key, json_object_get(list.paths, path)))
			json_object_del(part, path);
	}
}

static void prune(void)
{
	const char *key;
	json_t *value;
	void *next;

	json_object_foreach_safe(list.paths, next, key, value)
	{
		if (faccessat(AT_FDCWD, key, F_OK, AT_SYMLINK_NOFOLLOW) < 0)
			json_object_del(list.paths, key);
	}
	keep_listed(list.own);
	keep_listed(list.found);
	json_object_foreach_safe(list.dirs, next, key, value)
	{
		if (!is_current_directory(key, json_string_value(value)))
			json_object_del(list.dirs, key);
	}
	list.prune_at = 2 * list_size() + PRUNE_STEP;
}

/* CRIU runs in the same namespace, and its files belong to the node. */
static bool is_tracked_place(const char *path)
{
	return runtime_file_strip_tmp_dir_prefix(path) && strncmp(path, "/run/netssi/", 12) != 0 &&
	       strncmp(path, "/run/criu", 9) != 0;
}

/*
 * Lists the file that has this name now, provided that its key is `expected` or that `expected` is NULL. A
 * name cannot be listed if the list is full or the name is not UTF-8.
 */
static bool add_path(const char *path, const char *expected, bool is_created)
{
	_close_ int fd = open_entry(path);
	char key[CREATED_KEY_SIZE];
	bool known = fd >= 0 && created_file_key_from_fd(key, fd);

	if (fd < 0 || (known && expected && strcmp(key, expected) != 0))
		return false;
	if (!known || (json_object_size(list.paths) >= PATHS_MAX && !json_object_get(list.paths, path)) ||
	    json_object_set_new(list.paths, path, json_string(key)) < 0) {
		list.incomplete = true;
		return false;
	}
	if (list.scope.is_server && is_created && runtime_file_is_younger(fd, created_shared->since_ns) &&
	    !files_path_is_in_data_dirs(list.scope.data, path))
		remember(path, key);
	return true;
}

/* Adds the entries of a directory that was renamed, or that was filled before it could be watched. */
static void add_entries(const char *path, int depth)
{
	const char *last;
	_close_ int above = safe_path_above(path, &last, false);
	int fd = openat(above, last, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	DIR *d = fd >= 0 && created_file_is_listed(list.paths, path, fd) ? fdopendir(fd) : nullptr;
	_free_ char *entry = must(malloc(PATH_MAX));
	struct dirent *e;

	if (!d) {
		close_fd(&fd);
		return;
	}
	list.incomplete |= depth == CREATED_DEPTH_MAX || !watch_directory(fd, path);
	while (depth < CREATED_DEPTH_MAX && (e = readdir(d))) {
		if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0 ||
		    snprintf(entry, PATH_MAX, "%s/%s", path, e->d_name) >= PATH_MAX)
			continue;
		if (add_path(entry, nullptr, true) && (e->d_type == DT_DIR || e->d_type == DT_UNKNOWN))
			add_entries(entry, depth + 1);
	}
	closedir(d);
}

static struct fanotify_event_info_fid *find_record(struct fanotify_event_metadata *event, int type)
{
	struct fanotify_event_info_fid *info;

	for (size_t at = event->metadata_len; at < event->event_len; at += info->hdr.len) {
		info = (void *)((char *)event + at);
		if (info->hdr.info_type == type)
			return info;
	}
	return nullptr;
}

/* home_place.c creates such a file in the directory of another program, which the application does not use. */
static bool is_mount_point_of_proxy(const char *path)
{
	struct statx st;

	return statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_MODE | STATX_TYPE, &st) == 0 &&
	       S_ISSOCK(st.stx_mode) &&
	       (streams_is_made_socket(st.stx_mode) || st.stx_attributes & STATX_ATTR_MOUNT_ROOT);
}

static void handle_event(struct fanotify_event_metadata *event)
{
	struct fanotify_event_info_fid *name = find_record(event, FAN_EVENT_INFO_TYPE_DFID_NAME);
	struct fanotify_event_info_fid *file = find_record(event, FAN_EVENT_INFO_TYPE_FID);
	char path[PATH_MAX], key[CREATED_KEY_SIZE];

	if (event->mask & FAN_Q_OVERFLOW || !name || !file) {
		list.incomplete = true;
		return;
	}
	if (event->mask & FAN_ONDIR)
		*last_key = '\0';
	if (!path_of_event(name, path) || !is_tracked_place(path))
		return;
	created_file_key_from_handle(key, &file->fsid, (struct file_handle *)file->handle);
	if (!is_mount_point_of_proxy(path) && whole_root(&name->fsid) != &covers)
		created_places_add_parent(&list.scope, path);
	if (add_path(path, key, true) && event->mask & FAN_ONDIR &&
	    (event->mask & FAN_MOVED_TO || !whole_root(&name->fsid)))
		add_entries(path, 0);
	if (list_size() >= list.prune_at)
		prune();
}

/* ---- the connection to ssi-tmpwatch ---- */

/* Without a reader, the group would only collect events. */
static void disconnect(struct created_files_shared_state *s)
{
	list.incomplete = true;
	close_fd(&s->fanotify);
	close_fd(&s->busy);
	close_fd(&s->events);
	s->fanotify = s->busy = s->events = -1;
}

static void connect_to_watcher(struct created_files_shared_state *s)
{
	int fds[TMPWATCH_FDS];

	s->events = tmpwatch_connect(WATCHER_S);
	fdpass_recv(s->events, &(char){0}, 1, fds, 2, 0);
	s->fanotify = fds[0];
	s->busy = fds[1];
	if (s->busy < 0)
		disconnect(s);
}

/* Returns false if no message has arrived. */
static bool read_message(int flags)
{
	union {
		struct fanotify_event_metadata head;
		char all[sizeof(struct fanotify_event_metadata) + 2 * (64 + MAX_HANDLE_SZ) + NAME_MAX];
	} event;
	ssize_t n;

	do
		n = recv(created_shared->events, &event, sizeof(event), flags);
	while (n < 0 && errno == EINTR);
	if (n == 0 || (n < 0 && errno != EAGAIN))
		disconnect(created_shared);
	if (n >= (ssize_t)sizeof(event.head))
		handle_event(&event.head);
	else if (n > 0)
		list.unanswered--;
	return n > 0;
}

static void read_events(void)
{
	for (int i = 0; i < READS_MAX && read_message(MSG_DONTWAIT); i++)
		;
}

/* Returns true when every earlier event has been processed. The answers to earlier requests may be late. */
static bool catch_up(void)
{
	if (send(created_shared->events, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL) < 0)
		return false;
	list.unanswered++;
	while (list.unanswered && read_message(0))
		;
	return !list.unanswered;
}

/* ---- requests ---- */

/* A directory that was found in place may contain other programs' files, which are not listed. */
static void add_existing(const char *path, const char *expected, bool is_created)
{
	const char *last;
	_close_ int above = add_path(path, expected, is_created) ? safe_path_above(path, &last, false) : -1;
	_close_ int dir = above < 0 ? -1
				    : openat(above, last, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	list.incomplete |= dir >= 0 && !watch_directory(dir, path);
}

static void add_requested(int from)
{
	json_t *paths = created_files_read_json_memfd(from), *path;
	size_t i;

	json_array_foreach(paths, i, path) add_existing(json_string_value(path), nullptr, true);
	json_decref(paths);
}

static void add_journal(void)
{
	const char *path;
	json_t *key;

	json_decref(list.own);
	list.own = created_journal_read();
	json_object_foreach(list.own, path, key) add_existing(path, json_string_value(key), false);
	prune();
	created_journal_rewrite(list.own);
}

/* Only a query searches, because the application's own sockets must be known, and most runs never migrate. */
static void add_places(void)
{
	json_auto_t *found = created_places_search(&list.scope);
	json_t *entry;
	size_t i;

	list.incomplete |= created_places_have_overflowed();
	json_array_foreach(found, i, entry)
	{
		const char *path = json_string_value(entry);

		if (!is_tracked_place(path) || created_is_listed(path))
			continue;
		add_existing(path, nullptr, false);
		json_object_set(list.found, path, json_object_get(list.paths, path));
	}
}

static void answer(int to)
{
	bool current = catch_up();
	const int64_t set_back_ns = created_shared->since_ns + clock_read_ns(CLOCK_BOOTTIME) - list.began_ns -
				    clock_read_ns(CLOCK_REALTIME);
	json_t *o;

	check_unwatched_roots();
	add_places();
	list.incomplete |= created_shared->lacks_mark;
	prune();
	o = json_pack("{sI sO sb sI sO sO sO}", "since", (json_int_t)created_shared->since_ns, "paths",
		      list.paths, "incomplete", list.incomplete || !current, "set_back",
		      (json_int_t)(set_back_ns > 0 ? set_back_ns : 0), "earlier", list.own, "found",
		      list.found, "of_unit", list.of_unit);
	created_files_write_json_memfd(to, o);
	json_decref(o);
}

static void handle_request(int sock)
{
	int fds[2];

	fdpass_recv(sock, &(char){0}, 1, fds, 2, MSG_DONTWAIT);
	if (fds[0] < 0)
		return;
	if (fds[1] < 0)
		add_requested(fds[0]);
	else
		answer(fds[0]);
	close_fd(&fds[0]);
	close_fd(&fds[1]);
}

/* ---- entry points ---- */

static bool is_empty(void)
{
	for (const struct root *r = roots; r < ROOTS_END; r++)
		if (r->unwatched.tv_sec)
			return false;
	return !json_object_size(list.paths) && !list.incomplete && !created_places_are_pending();
}

void created_files_watcher_handle_events(struct pollfd polls[CREATED_POLLS])
{
	if (!polls[0].revents && !polls[1].revents)
		return;
	created_shared->empty = false;
	*last_key = '\0';
	if (polls[1].revents)
		handle_request(polls[1].fd);
	else
		read_events();
	created_shared->empty = is_empty();
	polls[0].fd = created_shared->events;
}

void created_files_watcher_start(const char *app, const struct created_scope *scope,
				 struct pollfd polls[CREATED_POLLS])
{
	struct created_files_shared_state *s =
		mmap(nullptr, sizeof(*s), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	int ends[2];

	if (s == MAP_FAILED || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0 ||
	    ends[0] != CREATED_REQUEST_FD)
		_exit(1);
	snprintf(s->app, sizeof(s->app), "%s", app);
	s->since_ns = clock_read_ns(CLOCK_REALTIME);
	created_shared = s;
	list = (typeof(list)){.paths = json_object(),
			      .dirs = json_object(),
			      .own = json_object(),
			      .found = json_object(),
			      .scope = *scope,
			      .prune_at = PRUNE_STEP,
			      .began_ns = clock_read_ns(CLOCK_BOOTTIME)};
	connect_to_watcher(s);
	for (struct root *r = roots; r < ROOTS_END; r++)
		watch_root(r);
	if (scope->is_server)
		add_journal();
	list.of_unit = created_places_begin(scope);
	s->empty = is_empty();
	polls[0] = (struct pollfd){.fd = s->events, .events = POLLIN};
	polls[1] = (struct pollfd){.fd = ends[1], .events = POLLIN};
}
