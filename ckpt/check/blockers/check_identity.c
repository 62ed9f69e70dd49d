// SPDX-License-Identifier: GPL-2.0
/*
 * Finds the programs that remember a file's inode number or creation time. Both change unless the file is on a volume.
 *
 * These engines are not affected: PostgreSQL, InnoDB, Redis, bbolt, LMDB, H2 and Kafka do not compare a file with its
 * earlier identity. Berkeley DB stores an ID in the file, RocksDB has used the identity only as a cache key, and TDB
 * uses it only to reject a second open().
 */
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include "ckpt/check/check.h"
#include "ckpt/datadir/data.h"
#include "ckpt/files/runfiles.h"
#include "ckpt/proc/files.h"
#include "ckpt/root/app_volume.h"
#include "userland/lib/appfiles/sqlite_file.h"
#include "userland/lib/appfiles/file_lock.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/format.h"

#define USE_VOLUME "keep the data on a volume (netctl volume create --from, --volume)"

static bool matches(const char *pattern, const char *text)
{
	return fnmatch(pattern, text, FNM_EXTMATCH) == 0;
}

/* ---- SQLite ---- */

constexpr size_t SEARCH_MAX = 64 << 20;
constexpr int64_t SQLITE_LOCKS = 0x40000000;
constexpr int64_t SQLITE_LOCK_BYTES = 512;
constexpr unsigned int SQLITE_FLAGS = O_NOFOLLOW | O_CLOEXEC;
constexpr unsigned int SQLITE_FLAGS_MASK = SQLITE_FLAGS | O_APPEND | O_WRONLY | O_NONBLOCK | O_SYNC |
					   O_DIRECT;

static bool has_sqlite_header(const struct ckpt_process_fd *f)
{
	_close_ int fd = fds_reopen_for_reading(f);

	return sqlite_file_has_header(fd);
}

static bool maps_sqlite(pid_t pid)
{
	_procfs_ struct procfs maps = fds_open_maps(pid);
	struct procfs_map map;

	while (procfs_next_map(&maps, &map))
		if (map.perms[2] == 'x' && matches("*sql@(ite|cipher)*", basename(map.path)))
			return true;
	return false;
}

static bool may_be_heap(const struct procfs_map *map)
{
	return !strcmp(map->perms, "rw-p") && !map->inode;
}

/* A connection keeps the name of its journal in memory. Returns true if the memory is too large to search. */
static bool may_name_journal(const struct ckpt_process_fd *f)
{
	_procfs_ struct procfs maps = fds_open_maps(f->pid);
	_free_ char *journal = must_format("%s-journal", strrchr(f->link, '/') ?: f->link);
	struct procfs_map map;
	size_t total = 0;

	while (procfs_next_map(&maps, &map)) {
		const size_t size = map.end - map.start;
		_free_ char *copy = nullptr;

		if (!may_be_heap(&map))
			continue;
		total += size;
		if (total > SEARCH_MAX)
			return true;
		copy = must(malloc(size));
		if (process_vm_readv(f->pid, &(struct iovec){copy, size}, 1,
				     &(struct iovec){(void *)map.start, size}, 1, 0) != (ssize_t)size ||
		    memmem(copy, size, journal, strlen(journal)))
			return true;
	}
	return false;
}

/*
 * An empty or encrypted database has no header. A transaction, and any connection with WAL, locks SQLite's own range.
 * An idle connection shows only that it has opened whole pages with O_NOFOLLOW and O_CLOEXEC, which other programs do
 * too for their temporary and lock files.
 */
static bool is_used_like_sqlite(const struct ckpt_process_fd *f)
{
	_procfs_ struct procfs info = {};
	unsigned int flags = 0;
	struct file_lock lock;
	bool is_locked = false;
	char name[32];

	snprintf(name, sizeof(name), "fdinfo/%d", f->fd);
	info = procfs_open(f->pid, name);
	while (procfs_next_line(&info)) {
		if (sscanf(info.line, "flags: %o", &flags) == 1 || !file_lock_parse(info.line, &lock))
			continue;
		if (lock.start >= SQLITE_LOCKS && lock.start < SQLITE_LOCKS + SQLITE_LOCK_BYTES)
			return true;
		is_locked = true;
	}
	return !is_locked && (flags & SQLITE_FLAGS_MASK) == SQLITE_FLAGS &&
	       f->st.st_size % SQLITE_MIN_PAGE == 0 &&
	       (matches("*.@(db|db3|sqlite|sqlite3)", f->link) ||
		(!matches("@(tmp????????*|*.@(lock|lck|pid))", basename(f->link)) && maps_sqlite(f->pid))) &&
	       may_name_journal(f);
}

static bool is_wal_index(const struct ckpt_process_fd *f)
{
	_free_ char *database = matches("*-shm", f->link) ? must(strndup(f->link, strlen(f->link) - 4))
							  : nullptr;
	struct stat st;

	return database && check_stat_in_app_root(f->pid, database, &st) == 0;
}

enum sqlite_evidence check_find_sqlite(const struct ckpt_process_fd *f, json_t *others)
{
	char key[48];

	snprintf(key, sizeof(key), "%jx %jx", (uintmax_t)f->st.st_dev, (uintmax_t)f->st.st_ino);
	if (!S_ISREG(f->st.st_mode) || !f->st.st_nlink || json_object_get(others, key))
		return SQLITE_NONE;
	if (has_sqlite_header(f))
		return fds_access_mode(f) == O_RDONLY ? SQLITE_OPEN : SQLITE_WRITABLE;
	if (is_wal_index(f) || is_used_like_sqlite(f))
		return SQLITE_OPEN;
	json_object_set_new_nocheck(others, key, json_null());
	return SQLITE_NONE;
}

/* ---- other programs ---- */

/* The patterns are those of fnmatch() with FNM_EXTMATCH. For `command`, see command_of(). */
static const struct engine {
	const char *path, *command, *reason;
	const char *alternative; /* to a volume */
	bool only_readers;
} engines[] = {
	{"*/@(write|node).lock", "*",
	 "Lucene, as in OpenSearch and Solr, would refuse to write, because this lock file gets a new "
	 "creation time"},
	{"*/dovecot*.index.log", "*",
	 "Dovecot identifies this index by its inode number, so the session would fail",
	 ", or set mail_index_path = MEMORY"},
	{"*/pid/master.pid", "*",
	 "Postfix names its queue files after their inode numbers, so new mail could replace queued mail"},
	{"*.fdb", "*", "Firebird finds the locks of this database by its inode number"},
	{"!(*.@(tdb|ldb|dat|pid|log)|*/log.*|*/msg.lock/*)", "@(smbd|ganesha.nfsd)*",
	 "the file server identifies this open file by its inode number, so other clients would ignore its "
	 "locks",
	 ", or try again when the client has closed the file"},
	{"*", "@(@(filebeat|fluent-bit|promtail|alloy) *|otelcol*|ruby*/fluentd *|java *org.logstash.*)",
	 "this log shipper identifies files by their inode numbers, so it would send them again"},
	{"*", "@(rsyslogd|syslog-ng|telegraf|tail?( *) @(-*([a-z])F|--follow=name))*",
	 "the program follows this file by its inode number, so it would read the file again",
	 .only_readers = true},
};

/* Returns the program's base name and its arguments, each followed by a space. `cache` owns the result. */
static const char *command_of(pid_t pid, json_t *cache)
{
	char path[32], text[16384] = "";
	_close_ int fd = -1;
	const char *name;
	ssize_t n;

	snprintf(path, sizeof(path), "/proc/%d/cmdline", pid);
	if (json_object_get(cache, path))
		return field_text(cache, path);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	n = read(fd, text, sizeof(text) - 1);
	name = basename(text);
	for (ssize_t i = 0; i < n; i++)
		text[i] = text[i] ?: ' ';
	json_object_set_new(cache, path, json_string_nocheck(name));
	return field_text(cache, path);
}

static const struct engine *find_engine(const struct ckpt_process_fd *f, json_t *cache)
{
	const char *command = command_of(f->pid, cache);

	for (const struct engine *e = engines; e < engines + ARRAY_SIZE(engines); e++)
		if (matches(e->command, command) && matches(e->path, f->link) &&
		    (!e->only_readers || fds_access_mode(f) == O_RDONLY))
			return e;
	return nullptr;
}

static bool is_copied(const struct migration_check *c, const struct ckpt_process_fd *f)
{
	return f->st.st_nlink &&
	       (files_path_is_in_data_dirs(c->data, f->link) || runtime_file_strip_tmp_dir_prefix(f->link) ||
		sandbox_is_private(f->link) || sandbox_path_is_within(f->link, CKPT_SHM)) &&
	       !app_volume_has_device_number(f->st.st_dev);
}

/* The remedy for undeclared files is --data, which would lead to the refusal below. */
static void correct_remedy(const struct migration_check *c, const struct ckpt_process_fd *f)
{
	json_t *note;
	size_t i;

	json_array_foreach(c->notes, i, note)
	{
		if (error_kind_of(note) == KIND_UNDECLARED_FILES && *field_text(note, "path") &&
		    sandbox_path_is_within(f->link, field_text(note, "path")) &&
		    (check_find_sqlite(f, c->no_databases) || find_engine(f, c->no_databases)))
			json_object_set_new(note, "remedy",
					    json_string(USE_VOLUME
							", or pass --no-data if the files are disposable"));
	}
}

/*
 * Without WAL, SQLite refuses to write to a file with another inode. In any mode, the connections that are opened
 * later ignore the locks of the earlier ones.
 */
void check_file_identity(struct migration_check *c, const struct ckpt_process_fd *f)
{
	const struct engine *engine;
	enum sqlite_evidence sqlite;
	char remedy[256];

	if (!is_copied(c, f)) {
		correct_remedy(c, f);
		return;
	}
	sqlite = check_find_sqlite(f, c->no_databases);
	engine = sqlite ? nullptr : find_engine(f, c->no_databases);
	if (sqlite)
		migration_check_add_fd(
			c, sqlite == SQLITE_WRITABLE ? KIND_SQLITE : KIND_FILE_IDENTITY, f,
			"SQLite would not recognise this open database after migration and could corrupt it",
			USE_VOLUME ", or make the program close the database and try again");
	if (!engine)
		return;
	snprintf(remedy, sizeof(remedy), USE_VOLUME "%s", engine->alternative ?: "");
	migration_check_add_fd(c, KIND_FILE_IDENTITY, f, engine->reason, remedy);
}
