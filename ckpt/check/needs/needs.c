// SPDX-License-Identifier: GPL-2.0
/* Assembles the list of files and other resources that the target must provide, and trims it to the size of a message. */
#include <errno.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ckpt/check/check.h"
#include "ckpt/check/needs/parts.h"
#include "ckpt/fastpath/fastpath.h"
#include "ckpt/files/paths.h"
#include "ckpt/files/runfiles.h"
#include "ckpt/files/runfiles_stream.h"
#include "ckpt/files/written.h"
#include "ckpt/refusals.h"
#include "ckpt/sockets/inet/multicast.h"
#include "userland/lib/image/root.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"

/* The list must fit in one JSON line together with the rest of the program's description (JSONLINE_MAX). */
#define LIST_BYTES (880 << 10)

/* Returns the UID that was examined, so that the caller can skip repeats. */
static uid_t add_user(json_t *files, pid_t pid, uid_t last)
{
	char path[64], key[128];
	const struct passwd *pw;
	struct stat st;

	snprintf(path, sizeof(path), "/proc/%d", pid);
	if (stat(path, &st) < 0 || st.st_uid == last)
		return last;
	pw = getpwuid(st.st_uid);
	if (pw && snprintf(key, sizeof(key), "~%s", pw->pw_name) < (int)sizeof(key))
		json_object_set_new(files, key, json_pack("{si}", "uid", (int)st.st_uid));
	return st.st_uid;
}

/* The target reports an executable that will have another path there. */
static void add_executable(json_t *files, pid_t pid)
{
	char link[64], key[1 + PATH_MAX] = "^";

	snprintf(link, sizeof(link), "/proc/%d/exe", pid);
	if (readlink(link, key + 1, PATH_MAX - 1) <= 0)
		return;
	files_strip_deleted_suffix(key + 1);
	json_object_set_new(files, key, json_object());
}

static void add_closed_files(json_t *files, const pid_t *pids, char *const *data)
{
	json_t *created = runtime_files_list_migratable_closed_files(
		       &(struct migration_check){.pids = pids, .data = data}),
	       *file;
	char key[PATH_MAX + 1];
	const char *path;

	runtime_stream_add_requirements(files, created);
	json_object_foreach(created, path, file)
	{
		snprintf(key, sizeof(key), "%c%s", json_object_get(file, "type") ? '>' : '+', path);
		if (*key == '>' || !json_object_get(files, path))
			json_object_set(files, key, file);
	}
	json_decref(created);
}

static bool has_key(json_t *files, const char *prefix, const char *path)
{
	char key[PATH_MAX + 2];

	snprintf(key, sizeof(key), "%s%s", prefix, path);
	return json_object_get(files, key);
}

/* The entry of a watched file that is also open says whether the target can create it. */
static void drop_watched_duplicates(json_t *files)
{
	const char *key;
	json_t *file;
	void *next;

	json_object_foreach_safe(files, next, key, file)
	{
		if (*key == '?' && (has_key(files, "", key + 1) || has_key(files, "=", key + 1) ||
				    has_key(files, "|", key + 1)))
			json_object_del(files, key);
	}
}

/* ---- trimming the list to size ---- */

static bool is_closed_file(const char *name, json_t *file)
{
	return *name == '+' || *name == '>';
}

static bool has_locks(const char *name, json_t *file)
{
	return json_object_get(file, "locks");
}

static bool is_runtime_file(const char *name, json_t *file)
{
	return json_object_get(file, "made");
}

static bool is_socket(const char *name, json_t *file)
{
	return *name == '=';
}

static size_t size_with_digests(json_t *files)
{
	size_t bytes = json_dumpb(files, nullptr, 0, JSON_COMPACT);
	const char *name;
	json_t *file;

	json_object_foreach(files, name, file)
	{
		if (field_int(file, "size") > 0 && !field_true(file, "grows"))
			bytes += DIGEST_BYTES;
	}
	return bytes;
}

/*
 * A program with thousands of pipes, sockets and locks must still be able to migrate. These entries are
 * dropped first, because the target checks each again when it creates or acquires it (runfiles_restore.c,
 * unix_paths.c, locks.c) and rolls back on failure.
 */
static void trim_to_size(json_t *files)
{
	static bool (*const less[])(const char *name, json_t *file) = {is_closed_file, has_locks,
								       is_runtime_file, is_socket};
	const char *name;
	json_t *file;
	void *next;

	for (size_t i = 0; i < ARRAY_SIZE(less); i++) {
		if (size_with_digests(files) <= LIST_BYTES)
			return;
		json_object_foreach_safe(files, next, name, file)
		{
			if (!less[i](name, file))
				continue;
			if (less[i] == has_locks)
				json_object_del(file, "locks");
			else
				json_object_del(files, name);
		}
	}
}

/* ---- the list ---- */

/* Lists the needs of the open files, sockets and mappings. These come and go, so a round lists them in its freeze too. */
static json_t *list_open_objects(const pid_t *pids, char *const *data, enum needs_scope scope)
{
	_fds_snapshot_ *snapshot = fds_snapshot_begin(pids);
	json_t *files;

	multicast_groups_read_host_memberships();
	files = target_list_used_files(pids, data, scope);
	target_require_kernel_objects(files, pids);
	target_require_network_settings(files, pids, scope);
	return files;
}

/* Only the scan of the running processes knows the right remedy for a file. */
static void add_frozen(json_t *files, json_t *frozen)
{
	const char *key;
	json_t *need;

	json_object_foreach(frozen, key, need)
	{
		json_t *running = json_object_get(files, key);

		if (*key == '/') {
			json_object_set(need, "remedy", json_object_get(running, "remedy"));
			json_object_set(need, "cwd", json_object_get(running, "cwd"));
		}
		json_object_set(files, key, need);
	}
}

json_t *ckpt_list_target_requirements(const pid_t *pids, char *const *data, bool shadow, json_t *frozen)
{
	_fds_snapshot_ *snapshot = fds_snapshot_begin(pids);
	json_t *files = list_open_objects(pids, data, shadow ? NEEDS_OF_SHADOW : NEEDS_OF_MIGRATION);
	uid_t last = 0;

	runtime_files_exclude_used_by_others(files, pids);
	add_frozen(files, frozen);
	add_closed_files(files, pids, data);
	drop_watched_duplicates(files);
	target_require_kernel_features(files, pids);
	if (!shadow) { /* for a takeover, a missing daemon is one that has been stopped */
		target_require_loopback_udp_services(files, pids);
		target_require_unix_services(files, pids);
	}
	for (const pid_t *p = pids; p && *p && !image_root.file; p++) /* an image has its own users */
		last = add_user(files, *p, last);
	for (const pid_t *p = pids; p && *p && !image_root.file; p++)
		add_executable(files, *p);
	target_require_image(files);
	trim_to_size(files);
	return files;
}

/* ---- logs ------------------------------------------------------------------------------------- */

/* Adds to the list in the image directory, if there is one. */
static int save_logs(json_t *files, const char *dir)
{
	json_auto_t *logs = nullptr;
	char path[PATH_MAX];
	const char *name;
	json_t *file;

	snprintf(path, sizeof(path), "%s/" CKPT_LOGS_FILE, dir);
	logs = json_load_file(path, 0, nullptr) ?: json_object();
	json_object_foreach(files, name, file)
	{
		if (json_object_get(file, "log"))
			json_object_set(logs, name, json_object_get(file, "log"));
	}
	return json_dump_file(logs, path, JSON_COMPACT) < 0 ? -EIO : 0;
}

int ckpt_save_log_pid_and_lock_file_list(const pid_t *pids, char *const *data, const char *dir)
{
	json_auto_t *files = target_list_used_files(pids, data, NEEDS_OF_LOGS);

	return save_logs(files, dir);
}

json_t *ckpt_list_needs_of_round(const pid_t *pids, char *const *data, const char *images)
{
	json_auto_t *files = nullptr;

	fastpath_skip_exported_fds_in_scans(pids, images);
	files = list_open_objects(pids, data, NEEDS_OF_FROZEN_ROUND);
	fds_iteration_filter_clear();
	written_files_mark_requirements(images, files);
	return save_logs(files, images) ? nullptr : json_incref(files);
}
