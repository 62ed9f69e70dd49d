// SPDX-License-Identifier: GPL-2.0
/*
 * Finds the runtime files that the application has not created in this run, but that a server finds in place and relies on.
 *
 * The journal has the names that earlier runs have created on this node. PID 1 is killed without notice, so each name is
 * appended at once. A mark on the files would change their ctime while the application uses them.
 *
 * No journal covers a unit before its conversion, tmpfiles.d or an earlier release. The directories that the application
 * works in, and those with its name, are therefore searched too. The files there may be another program's, so a migration
 * only copies them.
 */
#include <fnmatch.h>
#include <glob.h>
#include <signal.h>
#include <string.h>
#include <sys/mount.h>

#include "ckpt/files/created_int.h"
#include "ckpt/files/runfiles.h"
#include "userland/lib/appfiles/made_files.h"
#include "userland/lib/appfiles/made_mark.h"
#include "userland/lib/appfiles/pid_mark.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/proto/relay/local_services.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/util/text/format.h"

#define JOURNAL_NEW "+new" /* no application has this suffix */
#define PLACES_MAX  256
#define SEARCH_MAX  16384 /* unlisted entries of one place */

/* ---- the journal; see made_journal.h ---- */

static int journals = -1;

static int open_journal(const char *name, int flags)
{
	return journals < 0 ? -1 : openat(journals, name, flags | O_NOFOLLOW | O_CLOEXEC, 0600);
}

static bool write_line(int fd, const char *path, const char *key)
{
	json_auto_t *entry = json_pack("[ss]", path, key);
	_free_ char *line = json_dumps(entry, 0);

	return line && dprintf(fd, "%s\n", line) > 0;
}

/* A writer would keep a unit's sandbox from making the mount read-only, so the journal has a mount of its own. */
json_t *created_journal_read(void)
{
	json_t *paths = json_object();
	_close_ int dir = safe_path_open(MADE_JOURNALS, true);
	_fclose_ FILE *file = nullptr;
	_free_ char *line = nullptr;
	size_t size = 0;

	journals = open_tree(dir, "", AT_EMPTY_PATH | OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
	file = fdopen(open_journal(created_shared->app, O_RDONLY), "r");
	while (file && getline(&line, &size, file) > 0) {
		json_auto_t *entry = json_loads(line, 0, nullptr);
		const char *path, *key;

		if (json_unpack(entry, "[ss]", &path, &key) == 0)
			json_object_set_new(paths, path, json_string(key));
	}
	return paths;
}

void created_journal_append(const char *path, const char *key)
{
	_close_ int fd = open_journal(created_shared->app, O_WRONLY | O_CREAT | O_APPEND);

	if (fd >= 0)
		write_line(fd, path, key);
}

void created_journal_rewrite(json_t *paths)
{
	char name[sizeof(created_shared->app) + sizeof(JOURNAL_NEW)];
	_close_ int fd = -1;
	bool is_whole = true;
	const char *path;
	json_t *key;

	if (!json_object_size(paths)) {
		unlinkat(journals, created_shared->app, 0);
		return;
	}
	snprintf(name, sizeof(name), "%s" JOURNAL_NEW, created_shared->app);
	fd = open_journal(name, O_WRONLY | O_CREAT | O_TRUNC);
	json_object_foreach(paths, path, key)
		is_whole = is_whole && write_line(fd, path, json_string_value(key));
	if (!is_whole || renameat(journals, name, journals, created_shared->app) < 0)
		unlinkat(journals, name, 0);
}

/* ---- the places: the directories and files that are searched ---- */

static json_t *places; /* maps each path to true until it has been searched */
static bool overflowed;

bool created_places_have_overflowed(void)
{
	return overflowed;
}

static bool belongs_to_node(const char *path)
{
	char inside[PATH_MAX + 1];

	snprintf(inside, sizeof(inside), "%s/", path);
	return node_names_has(inside);
}

static void forget_removed_places(void)
{
	const char *path;
	json_t *is_pending;
	void *next;

	json_object_foreach_safe(places, next, path, is_pending)
	{
		if (faccessat(AT_FDCWD, path, F_OK, AT_SYMLINK_NOFOLLOW) < 0)
			json_object_del(places, path);
	}
}

static bool add_place(const char *path)
{
	places = places ?: json_object();
	if (overflowed || json_object_get(places, path) || belongs_to_node(path))
		return false;
	if (json_object_size(places) == PLACES_MAX)
		forget_removed_places();
	overflowed = json_object_size(places) == PLACES_MAX;
	return !overflowed && json_object_set_new(places, path, json_true()) == 0;
}

/* A sticky directory such as /run/lock is for everybody. */
static void select_topmost(void *place, const char *dir, const struct stat *in, const struct stat *st)
{
	if (!*(char *)place && !(st->st_mode & S_ISVTX))
		snprintf(place, PATH_MAX, "%s", dir);
}

void created_places_add_parent(const struct created_scope *scope, const char *path)
{
	char place[PATH_MAX] = "";

	if (!scope->is_server && !sandbox_path_is_within(path, "/run"))
		return;
	runtime_file_for_each_parent_dir(path, select_topmost, place);
	if (*place && !created_is_listed(place))
		add_place(place);
}

static void add_named(json_t *own, const char *name, size_t len)
{
	_cleanup_(globfree) glob_t found = {0};
	char pattern[PATH_MAX];

	snprintf(pattern, sizeof(pattern), "/{run,run/lock,tmp,var/tmp}/%.*s{,.*}", (int)len, name);
	glob(pattern, GLOB_BRACE, nullptr, &found);
	for (size_t i = 0; i < found.gl_pathc; i++)
		if (add_place(found.gl_pathv[i]) && own)
			json_array_append_new(own, json_string(found.gl_pathv[i]));
}

/* The instances of a template unit share the places with the template's name. */
json_t *created_places_begin(const struct created_scope *scope)
{
	const char *unit = scope->unit, *end = unit ? strchr(unit, '@') ?: strrchr(unit, '.') : nullptr;
	json_t *of_unit = json_array(), *dir;
	size_t i;

	if (end)
		add_named(*end == '@' ? nullptr : of_unit, unit, (size_t)(end - unit));
	if (scope->is_server)
		add_named(nullptr, created_shared->app, strcspn(created_shared->app, "@"));
	json_array_foreach(scope->directories, i, dir)
	{
		const char *path = json_string_value(json_array_get(dir, 0));

		if (path && runtime_file_strip_tmp_dir_prefix(path))
			add_place(path);
	}
	return of_unit;
}

bool created_places_are_pending(void)
{
	const char *path;
	json_t *is_pending;

	json_object_foreach(places, path, is_pending)
	{
		if (json_is_true(is_pending))
			return true;
	}
	return false;
}

/* ---- the search ---- */

struct search {
	const struct created_scope *scope;
	dev_t device;
	json_t *directories, *files; /* arrays of paths, parents first */
	json_t *bound;		     /* the paths of the node's sockets, as keys; NULL until needed */
	size_t entries;
	bool is_shared; /* another program serves a socket there */
};

static json_t *list_bound_paths(void)
{
	_fclose_ FILE *list = fopen("/proc/self/net/unix", "re");
	json_t *bound = json_object();
	_free_ char *line = nullptr;
	size_t size = 0;

	while (list && getline(&line, &size, list) > 0) {
		const char *path = strchr(line, '/');

		if (path && !strncmp(path, "/var/run/", strlen("/var/run/")))
			path += strlen("/var");
		if (path)
			json_object_setn_new(bound, path, strcspn(path, "\n"), json_true());
	}
	return bound;
}

/* The number of another process, or of an earlier run, would mislead the programs on the target. */
static bool is_foreign_pid_file(int above, const char *last)
{
	_close_ int fd = fnmatch("*@(pid|lock)", last, FNM_EXTMATCH)
				 ? -1
				 : openat(above, last, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	char text[PID_MARK_MAX];

	return fd >= 0 && pid_mark_read(fd, text) == 0 && atoi(text) > 0 && kill(atoi(text), 0) < 0;
}

/* A younger file that is not listed is another program's. */
static bool may_be_own_file(int above, const char *last, const struct stat *st)
{
	_close_ int fd = openat(above, last, O_PATH | O_NOFOLLOW | O_CLOEXEC);

	return fd >= 0 && runtime_file_birth_time_ns(fd) < created_shared->since_ns &&
	       fnmatch("*" MADE_CONFLICT, last, 0) && !made_app_is_other(fd, created_shared->app) &&
	       !(S_ISREG(st->st_mode) && is_foreign_pid_file(above, last));
}

/* The entries that are listed already have their own limit. */
static void search_entry(struct search *s, int above, const char *last, const char *path, int depth)
{
	const bool is_listed = created_is_listed(path);
	struct stat st;

	if (files_path_is_in_data_dirs(s->scope->data, path) || (s->entries += !is_listed) > SEARCH_MAX ||
	    fstatat(above, last, &st, AT_SYMLINK_NOFOLLOW) < 0 || st.st_dev != s->device)
		return;
	if (S_ISSOCK(st.st_mode) && !is_listed) {
		s->bound = s->bound ?: list_bound_paths();
		s->is_shared |= json_object_get(s->bound, path) != nullptr;
	} else if (!S_ISDIR(st.st_mode)) {
		if (s->scope->is_server && !is_listed && may_be_own_file(above, last, &st))
			json_array_append_new(s->files, json_string(path));
	} else if (depth == CREATED_DEPTH_MAX) {
		s->entries += SEARCH_MAX;
	} else {
		json_array_append_new(s->directories, json_string(path));
		dir_each(e, dir_open_at(above, last)) {
			_free_ char *entry = nullptr;

			entry = must_format("%s/%s", path, e.name);
			if (s->entries <= SEARCH_MAX)
				search_entry(s, e.dir, e.name, entry, depth + 1);
		}
	}
}

/* A place with a device of its own is a mount, such as the directory of a socket on the home node. */
static void search_place(const struct created_scope *scope, const char *path, json_t *found)
{
	struct search s = {.scope = scope, .directories = json_array(), .files = json_array()};
	const char *last;
	_close_ int above = safe_path_above(path, &last, false);
	struct stat in;

	if (above >= 0 && fstat(above, &in) == 0) {
		s.device = in.st_dev;
		search_entry(&s, above, last, path, 0);
	}
	overflowed |= s.entries > SEARCH_MAX && scope->is_server && !s.is_shared;
	if (s.entries <= SEARCH_MAX)
		json_array_extend(found, s.directories);
	if (s.entries <= SEARCH_MAX && !s.is_shared)
		json_array_extend(found, s.files);
	json_decref(s.directories);
	json_decref(s.files);
	json_decref(s.bound);
}

json_t *created_places_search(const struct created_scope *scope)
{
	json_t *found = json_array(), *is_pending;
	const char *path;

	json_object_foreach(places, path, is_pending)
	{
		if (json_is_true(is_pending))
			search_place(scope, path, found);
		json_object_set_new(places, path, json_false());
	}
	return found;
}
