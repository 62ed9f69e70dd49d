// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps the record; see written.h. The most recently written files are examined again at growing intervals, because they
 * stop counting when they are gone. A file handle shows where one has gone, also on a kernel that has refused the probe
 * of names.c. A file that has to make room in that list is represented by its directory.
 */
#include <errno.h>
#include <libgen.h>
#include <sys/param.h>

#include "ckpt/files/created.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/appfiles/written_note.h"
#include "userland/lib/image/root.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/child.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/text/format.h"
#include "userland/run/app/control.h"
#include "userland/run/app/run.h"
#include "userland/run/app/written/reread.h"
#include "userland/run/app/written/written_int.h"

constexpr size_t FILES_MAX = 256;
constexpr size_t RECORD_MAX = 16; /* netd replicates the record */
constexpr size_t RECORD_BYTES = 3072;
constexpr int SEARCH_MAX = 1024; /* entries, after which a directory counts */
constexpr int REVIEW_MIN_MS = 500;
constexpr int REVIEW_MAX_MS = 64'000;

static struct file {
	char *path; /* NULL in a free slot */
	dev_t device;
	ino_t inode;
	struct file_handle *handle;
	int fd; /* instead of the handle, which overlayfs lacks */
} files[FILES_MAX];
static size_t next_file;
static json_t *directories; /* its keys count while they have any file */
static json_t *reduced;	    /* its keys have lost a file, and always count */
static json_t *temporary;   /* an array of paths that PID 1 has yet to list */
static int review_ms;

static void on_review(struct timer *t);
static struct timer review_timer = {.fn = on_review};

/* ---- sets of directories ---- */

/* Returns the length of the path of the deepest directory that contains both, or 0 for the root directory. */
static size_t common_length(const char *a, const char *b)
{
	size_t common = 0;

	for (size_t i = 0;; i++) {
		if (strchr("/", a[i]) && strchr("/", b[i]))
			common = i;
		if (!a[i] || a[i] != b[i])
			return common;
	}
}

static bool is_too_large(json_t *set)
{
	return json_object_size(set) > RECORD_MAX || json_dumpb(set, nullptr, 0, JSON_COMPACT) > RECORD_BYTES;
}

/* Returns the deepest directory that contains two entries. */
static char *closest_parent(json_t *set)
{
	const char *a, *b, *best = WRITTEN_UNKNOWN;
	size_t length = 1;
	json_t *value;

	json_object_foreach(set, a, value) json_object_foreach(set, b, value)
	{
		if (a != b && common_length(a, b) > length)
			length = common_length(best = a, b);
	}
	return must(strndup(best, length));
}

/* A name that JSON cannot hold is represented by its parent, and so are the entries of a set that is too large. */
static void set_add(json_t *set, const char *path)
{
	_free_ char *copy = must(strdup(path));

	for (char *dir = copy; json_object_set_new(set, dir, json_true()) < 0;)
		dir = dirname(dir);
	while (is_too_large(set)) {
		_free_ char *parent = closest_parent(set);
		json_t *value;
		void *next;

		json_object_foreach_safe(set, next, path, value)
		{
			if (sandbox_path_is_within(path, parent))
				json_object_del(set, path);
		}
		json_object_set_new(set, parent, json_true());
	}
}

/* A file in the root directory represents itself. */
static void set_add_directory_of(json_t *set, const char *file)
{
	_free_ char *dir = must(strndup(file, (size_t)(strrchr(file, '/') - file) ?: strlen(file)));

	set_add(set, dir);
}

/* ---- files ---- */

void record_directory(const char *path)
{
	set_add(directories, path);
}

void record_removal(const char *path)
{
	set_add_directory_of(reduced, path);
}

static bool exists(const char *path)
{
	return faccessat(AT_FDCWD, path, F_OK, AT_SYMLINK_NOFOLLOW) == 0 ||
	       (errno != ENOENT && errno != ENOTDIR);
}

static int open_by_handle(const struct file *f)
{
	_free_ char *copy = must(strdup(f->path));
	_close_ int above = -1;

	for (char *dir = copy; above < 0 && dir[1];)
		above = open(dir = dirname(dir), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return open_by_handle_at(above, f->handle, O_PATH | O_CLOEXEC);
}

/* Returns the present name of a file that was renamed, or linked and then removed. */
static bool find_new_name(const struct file *f, char path[PATH_MAX])
{
	_close_ int fd = f->handle ? open_by_handle(f) : dup(f->fd);
	struct stat st;

	memset(path, 0, PATH_MAX);
	return fd >= 0 && readlink(fd_path(fd).text, path, PATH_MAX - 1) > 0 && lstat(path, &st) == 0 &&
	       st.st_ino == f->inode && st.st_dev == f->device;
}

/* PID 1 learns only of new names, and outside a tmpfs only in some directories. */
static void add_if_temporary(const char *path)
{
	if (place_of(path) == PLACE_TEMPORARY)
		json_array_append_new(temporary, json_string(path));
}

static void forget(struct file *f)
{
	if (f->path)
		close_fd(&f->fd);
	free(f->path);
	free(f->handle);
	*f = (struct file){};
}

static void forget_all(void)
{
	for (struct file *f = files; f < files + FILES_MAX; f++)
		forget(f);
}

/* Follows a rename. A file that was replaced under its name stays, and one that was deleted is forgotten. */
static void follow(struct file *f)
{
	char path[PATH_MAX];
	struct stat st;
	const bool is_there = lstat(f->path, &st) == 0;

	if (is_there && st.st_ino == f->inode)
		return;
	if (find_new_name(f, path)) {
		free(f->path);
		f->path = must(strdup(path));
		add_if_temporary(path);
	} else if (!exists(f->path)) {
		forget(f);
	} else {
		close_fd(&f->fd);
		f->fd = -1;
	}
}

static void evict(struct file *f)
{
	if (f->path)
		follow(f);
	if (f->path && place_of(f->path) == PLACE_UNDECLARED)
		set_add_directory_of(directories, f->path);
	forget(f);
}

/* Returns the file's entry, or else a free slot. */
static struct file *slot_for(const struct stat *st)
{
	struct file *vacant = nullptr;

	for (struct file *f = files; f < files + FILES_MAX; f++) {
		if (f->path && f->inode == st->st_ino && f->device == st->st_dev)
			return f;
		vacant = f->path ? vacant : f;
	}
	if (!vacant)
		evict(vacant = &files[next_file++ % FILES_MAX]);
	return vacant;
}

void record_file(const char *path, int fd, const struct stat *st)
{
	struct file *f = slot_for(st);

	forget(f);
	*f = (struct file){must(strdup(path)), st->st_dev, st->st_ino,
			   must(malloc(sizeof(*f->handle) + MAX_HANDLE_SZ)), -1};
	f->handle->handle_bytes = MAX_HANDLE_SZ;
	if (name_to_handle_at(fd, "", f->handle, &(int){0}, AT_EMPTY_PATH) < 0) {
		free(take_ptr(f->handle));
		f->fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	}
	add_if_temporary(path);
	if (exists(path))
		return;
	/* The file has lost this name but has another, which without a handle is probably nearby. */
	follow(f);
	if (!f->path && place_of(path) == PLACE_UNDECLARED)
		set_add_directory_of(directories, path);
}

/* Writes through a mapping cause no event until its end. */
static void record_mappings(void)
{
	_free_ pid_t *pids = app_ns_list_pids(&run.ns);
	char buffer[PATH_MAX];
	struct procfs_map map;
	struct stat st;

	for (const pid_t *pid = pids; pid && *pid; pid++) {
		_procfs_ struct procfs maps = procfs_open(*pid, "maps");

		while (procfs_next_map(&maps, &map)) {
			const char *path = image_node_path(map.path, buffer);
			_close_ int fd = -1;

			if (!procfs_map_writes_file(&map) || *path != '/' ||
			    place_of(path) != PLACE_UNDECLARED)
				continue;
			if (watch_remote_mount(path))
				record_directory(watch_remote_mount(path));
			else if ((fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC)) >= 0 &&
				 fstat(fd, &st) == 0)
				record_file(path, fd, &st);
		}
	}
}

/* ---- the record ---- */

static bool has_files(const char *path, int *budget)
{
	struct stat st;

	if (--*budget < 0 || !strcmp(path, WRITTEN_UNKNOWN))
		return true;
	if (watch_remote_mount(path))
		return place_of_directory(path) == PLACE_UNDECLARED;
	if (lstat(path, &st) < 0)
		return exists(path);
	if (!S_ISDIR(st.st_mode))
		return !S_ISSOCK(st.st_mode) && !S_ISFIFO(st.st_mode) && place_of(path) == PLACE_UNDECLARED;
	if (place_of_directory(path) != PLACE_UNDECLARED)
		return false;
	dir_each(e, dir_open_at(AT_FDCWD, path)) {
		_free_ char *entry = must_format("%s/%s", path, e.name);

		if (has_files(entry, budget))
			return true;
	}
	return false;
}

static void follow_files(void)
{
	places_refresh(nullptr);
	watch_drain();
	for (struct file *f = files; f < files + FILES_MAX; f++)
		if (f->path)
			follow(f);
}

/* A directory can become data while the application runs. */
static void drop_declared_directories(void)
{
	const char *dir;
	json_t *value;
	void *next;

	json_object_foreach_safe(reduced, next, dir, value)
	{
		if (place_of_directory(dir) != PLACE_UNDECLARED)
			json_object_del(reduced, dir);
	}
}

static void drop_empty_directories(void)
{
	const char *dir;
	json_t *value;
	void *next;

	json_object_foreach_safe(directories, next, dir, value)
	{
		if (!has_files(dir, &(int){SEARCH_MAX}))
			json_object_del(directories, dir);
	}
}

/* The remedy for a directory includes its subdirectories, unless those are on another file system. */
static bool is_covered(json_t *set, const char *path)
{
	struct stat inner, outer;
	const char *dir;
	json_t *value;

	json_object_foreach(set, dir, value)
	{
		if (dir != path && dir[1] && sandbox_path_is_within(path, dir) && !watch_remote_mount(path) &&
		    stat(path, &inner) == 0 && stat(dir, &outer) == 0 && inner.st_dev == outer.st_dev)
			return true;
	}
	return false;
}

/* The nearest directory that still exists stands for one that was removed, so that shared storage can be proved. */
static void add_reduced(json_t *set, const char *path)
{
	_free_ char *dir = must(strdup(path));

	while (strrchr(dir, '/') > dir && !watch_remote_mount(dir) && !exists(dir))
		*strrchr(dir, '/') = '\0';
	set_add(set, dir);
}

static json_t *entry_for(const char *dir)
{
	const char *path;
	json_t *value;

	json_object_foreach(reduced, path, value)
	{
		if (dir[1] && sandbox_path_is_within(path, dir))
			return json_sprintf("%s/", dir);
	}
	return json_string(dir);
}

static json_t *current_record(void)
{
	json_auto_t *set = json_copy(directories);
	json_t *record = json_array(), *value;
	const char *dir;

	for (const struct file *f = files; f < files + FILES_MAX; f++)
		if (f->path && place_of(f->path) == PLACE_UNDECLARED)
			set_add_directory_of(set, f->path);
	json_object_foreach(reduced, dir, value) add_reduced(set, dir);
	json_object_foreach(set, dir, value)
	{
		size_t at = json_array_size(record);

		while (at && strcmp(json_string_value(json_array_get(record, at - 1)), dir) > 0)
			at--;
		if (!is_covered(set, dir))
			json_array_insert_new(record, at, entry_for(dir));
	}
	return record;
}

/* A child waits for the disk, so that the application's output and its migration do not. */
static void sync_note(const char *path)
{
	if (!child_fork_detached())
		return;
	close_range(0, ~0U, 0);
	fsync(open(path, O_RDONLY));
	fsync(open(WRITTEN_NOTES, O_RDONLY));
	_exit(0);
}

/* See written_note.h. A migration reports its own losses. */
static void update_note(void)
{
	_free_ char *path = must_format(WRITTEN_NOTES "/%s", run.opts.name);
	_free_ char *draft = must_format(WRITTEN_NOTES "/.%s", run.opts.name);

	if (!run.opts.service)
		return;
	if (!json_array_size(run.opts.written) || run.state == RUN_DUMPED) {
		unlink(path);
		return;
	}
	mkdir(WRITTEN_NOTES, 0700);
	if (json_dump_file(run.opts.written, draft, JSON_COMPACT) == 0 && rename(draft, path) == 0)
		sync_note(path);
}

static void on_emptied(void)
{
	watch_end();
	if (run.state == RUN_DUMPED)
		update_note();
}

static void publish(void)
{
	json_auto_t *record = current_record();

	if (json_array_size(temporary) && created_files_add_paths_through(run.ns.init, temporary))
		json_array_clear(temporary);
	if (json_equal(record, run.opts.written) || run_is_receptive() || run.state == RUN_RESTORED)
		return;
	json_decref(run.opts.written);
	run.opts.written = json_incref(record);
	update_note();
	supervisor_event(EVENT_OF(written, .written = record));
}

void record_changed(void)
{
	publish();
	if (review_ms > REVIEW_MIN_MS)
		loop_timer(&review_timer, review_ms = REVIEW_MIN_MS);
}

void written_reconsider(void)
{
	if (!directories)
		return;
	follow_files();
	drop_empty_directories();
	drop_declared_directories();
	publish();
}

/* An fd keeps the space of a deleted file until the next review. */
static bool holds_fds(void)
{
	for (const struct file *f = files; f < files + FILES_MAX; f++)
		if (f->path && f->fd >= 0)
			return true;
	return false;
}

/* Reading the mappings of many processes is slow, so it gets at most a thousandth of the time. */
static void on_review(struct timer *t)
{
	static int64_t mappings_at_ns;
	const int64_t began_ns = monotonic_ns();

	if (run_is_live() && !app_signals_held()) {
		if (began_ns >= mappings_at_ns) {
			record_mappings();
			mappings_at_ns = began_ns + 1000 * (monotonic_ns() - began_ns);
		}
		written_reconsider();
	}
	if (run.ns.init <= 0)
		forget_all();
	else
		loop_timer(t,
			   review_ms = MIN(2 * review_ms, holds_fds() ? 2 * REVIEW_MIN_MS : REVIEW_MAX_MS));
}

void written_begin(json_t *earlier)
{
	json_t *dir;
	size_t i;

	forget_all();
	json_decref(directories);
	directories = json_object();
	json_decref(reduced);
	reduced = json_object();
	json_decref(temporary);
	temporary = json_array();
	json_array_foreach(earlier, i, dir)
	{
		const char *entry = json_string_value(dir) ?: "";

		if (entry[written_directory_length(entry)])
			record_removal(entry);
		else if (strlen(entry) > strlen(WRITTEN_UNKNOWN))
			record_directory(entry);
	}
	run.ns.emptied = on_emptied;
	watch_begin();
	reread_begin();
	loop_timer(&review_timer, review_ms = REVIEW_MIN_MS);
}

void written_exclude_images(const char *images)
{
	places_refresh(nullptr);
	watch_drain();
	places_refresh(images);
}

/* The dump has already asked PID 1 for its list. */
void written_add_late_temporary_files(json_t *notes, const pid_t *pids)
{
	_cleanup_(created_files_free_list) struct created_tmp_file_list created = {};
	json_t *entry;
	size_t i;

	follow_files();
	if (json_array_size(temporary))
		created = created_files_query_list(pids);
	json_array_foreach(temporary, i, entry)
	{
		const char *path = json_string_value(entry);

		if (!json_object_get(created.paths, path) && exists(path))
			blockers_add(notes,
				     blocker_new(KIND_TEMPORARY_FILES, 0, -1, path,
						 "the application wrote this file just before the freeze",
						 "try again"));
	}
}
