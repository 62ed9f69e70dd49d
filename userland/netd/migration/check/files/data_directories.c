// SPDX-License-Identifier: GPL-2.0
#include "data_directories.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include <sys/xattr.h>

#include "userland/netd/migration/check/requirements.h"
#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/appfiles/data_users.h"
#include "userland/lib/appfiles/linked_files.h"
#include "userland/lib/appfiles/shadow_copy.h"
#include "userland/lib/image/layers.h"
#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/netd/apps/data/data.h"
#include "userland/lib/util/json/json_fields.h"

#define MB	       (1 << 20)
#define NOTED_RENAMES  1000
#define STAGING_INODES 2 /* DIR.netssi and the mark of the swap */

/* ---- the file system ---- */

/* The place where the copy is assembled: the nearest existing ancestor of a directory, or a mount point itself. */
struct parent {
	char path[PATH_MAX];
	struct stat st;
	int err;
};

static void find_parent(const char *dir, struct parent *p)
{
	char *slash;

	snprintf(p->path, sizeof(p->path), "%s%s", dir, data_mount_is(dir) ? "/" : "");
	do {
		slash = strrchr(p->path, '/');
		slash[slash == p->path] = '\0'; /* keep the leading "/" */
		p->err = stat(p->path, &p->st) < 0 ? errno : 0;
	} while (p->err && slash != p->path);
}

/* A file system that reports no blocks has no size limit. */
static bool check_writable(json_t *refusals, const struct parent *p)
{
	struct statvfs fs = {};
	int err = p->err;

	if (!err && !S_ISDIR(p->st.st_mode))
		err = ENOTDIR;
	else if (!err && statvfs(p->path, &fs) == 0 && fs.f_flag & ST_RDONLY)
		err = EROFS;
	else if (!err && fs.f_blocks && !fs.f_bavail)
		err = ENOSPC;
	if (err)
		move_check_add(refusals, err == ENOSPC ? KIND_NO_SPACE : KIND_DATA_DIR, p->path,
			       err == ENOSPC  ? "free some space on the target node"
			       : err == EROFS ? "mount it read-write on the target node"
					      : "make it a directory that root can write to",
			       strerror(err));
	return !err;
}

static const char *dir_at(const struct move_data_dir_requirements *d, size_t i)
{
	const char *dir = json_string_value(json_array_get(d->dirs, i));

	return dir && *dir == '/' ? dir : nullptr;
}

static json_t *needs_of(const struct move_data_dir_requirements *d, const char *dir, const char *what)
{
	char key[1 + PATH_MAX];

	snprintf(key, sizeof(key), "#%s", dir);
	return json_object_get(json_object_get(d->files, key), what);
}

/* Adds up the needs of the first `n` directories, as far as they share a file system with `p`. */
static uint64_t total_on(const struct move_data_dir_requirements *d, size_t n, const struct parent *p,
			 const char *what)
{
	struct parent other;
	uint64_t sum = 0;

	for (size_t i = 0; i < n; i++) {
		if (!dir_at(d, i))
			continue;
		find_parent(dir_at(d, i), &other);
		if (!other.err && other.st.st_dev == p->st.st_dev)
			sum += (uint64_t)json_integer_value(needs_of(d, dir_at(d, i), what));
	}
	return sum;
}

/* The old content is removed only after the migration, so its space does not count as free. */
static void check_space(const struct move_data_dir_requirements *d, size_t i, const struct parent *p,
			json_t *refusals)
{
	uint64_t bytes = total_on(d, i + 1, p, "bytes"), inodes = total_on(d, i + 1, p, "inodes");
	const char *what = image_is_layer(dir_at(d, i)) ? "the image's writable layer"
							: "the application's data";
	struct statvfs fs;
	char reason[192];

	if (statvfs(p->path, &fs) < 0)
		return;
	if (fs.f_blocks && bytes > (uint64_t)fs.f_bavail * fs.f_frsize)
		snprintf(reason, sizeof(reason), "%s needs %.1f MB, but this file system has %.1f MB free",
			 what, (double)bytes / MB, (double)fs.f_bavail * (double)fs.f_frsize / MB);
	else if (fs.f_files && inodes + STAGING_INODES > fs.f_favail)
		snprintf(reason, sizeof(reason), "%s needs %llu inodes, but this file system has %llu free",
			 what, (unsigned long long)inodes + STAGING_INODES, (unsigned long long)fs.f_favail);
	else
		return;
	move_check_add(refusals, KIND_NO_SPACE, p->path,
		       "free some space on the target node, or choose another node", reason);
}

static bool is_in_memory(const struct parent *p)
{
	struct statfs fs;

	return statfs(p->path, &fs) == 0 &&
	       (fs.f_type == TMPFS_MAGIC || fs.f_type == (__fsword_t)RAMFS_MAGIC);
}

static bool lacks(const struct parent *p, const char *attribute)
{
	return getxattr(p->path, attribute, nullptr, 0) < 0 && errno == EOPNOTSUPP;
}

static void check_features(const struct move_data_dir_requirements *d, const char *dir,
			   const struct parent *p, json_t *notes)
{
	static const char remedy[] = "put the directory on a file system such as ext4 or XFS on all nodes";

	if (json_is_true(needs_of(d, dir, "acls")) && lacks(p, "system.posix_acl_access"))
		move_check_add(notes, KIND_FILE_ATTRIBUTES, dir, remedy,
			       "ACLs are lost, because the target's file system lacks them");
	if (json_is_true(needs_of(d, dir, "xattrs")) && lacks(p, "user.netssi"))
		move_check_add(notes, KIND_FILE_ATTRIBUTES, dir, remedy,
			       "extended attributes are lost, because the target's file system lacks them");
}

static uint64_t mount_of(const struct parent *p)
{
	struct statx sx;

	return statx(AT_FDCWD, p->path, 0, STATX_MNT_ID, &sx) == 0 ? sx.stx_mnt_id : 0;
}

static void check_hard_links(const struct move_data_dir_requirements *d, const char *dir,
			     const struct parent *p, json_t *refusals)
{
	const char *linked = json_string_value(needs_of(d, dir, "linked_with"));
	char reason[PATH_MAX + 128];
	struct parent other;

	if (!linked || *linked != '/')
		return;
	find_parent(linked, &other);
	if (other.err || (other.st.st_dev == p->st.st_dev && mount_of(&other) == mount_of(p)))
		return;
	snprintf(reason, sizeof(reason),
		 "this directory has hard links to files in %s, which is on another mount on the target node",
		 linked);
	move_check_add(refusals, KIND_DATA_DIR, dir, "put both directories on one mount there", reason);
}

/* The source adds the note's field "renames" to its estimate. */
static void check_renames(const struct move_data_dir_requirements *d, const char *dir, json_t *notes)
{
	json_t *entries = needs_of(d, dir, "top_entries");
	const size_t index = json_array_size(notes);
	char reason[160];

	if (json_integer_value(entries) < NOTED_RENAMES || !data_mount_is(dir))
		return;
	snprintf(reason, sizeof(reason),
		 "this directory is a mount point on the target node, so the freeze renames its %lld entries",
		 json_integer_value(entries));
	move_check_add(notes, KIND_DURATION, dir,
		       "pass a directory below the mount point to --data if downtime matters", reason);
	json_object_set(json_array_get(notes, index), "renames", entries);
}

/* ---- the existing directory ---- */

static void check_unused(json_t *refusals, const char *dir, const char *app)
{
	char reason[128 + NAME_MAX], other[NAME_MAX + 1];
	struct data_user user;

	if (data_dirs_taken(dir, app, other)) {
		snprintf(reason, sizeof(reason), "application %s uses this directory, or a part of it",
			 other);
		move_check_add(refusals, KIND_DATA_IN_USE, dir,
			       "start one of the two with a different --data directory", reason);
	} else if (data_user_find(dir, &user)) {
		move_check_add(refusals, KIND_DATA_IN_USE, dir, DATA_USER_REMEDY, user.reason);
	}
}

static void check_mount_point(json_t *refusals, const char *dir)
{
	if (!data_mount_is_usable(dir))
		move_check_add(refusals, KIND_DATA_DIR, dir, DATA_MOUNT_REMEDY, DATA_MOUNT_REASON);
	else if (data_mount_is_tampered(dir))
		move_check_add(refusals, KIND_DATA_DIR, dir, DATA_TAMPERED_REMEDY, DATA_TAMPERED_REASON);
}

/* A link can name the next node only in a cluster whose table of data directories is not yet in use. */
static void check_current(json_t *refusals, const char *dir, json_t *recorded)
{
	const uint64_t identity = data_place_identity(dir), wanted = (uint64_t)json_integer_value(recorded);
	char node[DATA_LINK_MAX], reason[128];

	if (data_place_link(dir, node)) {
		snprintf(reason, sizeof(reason), "the directory was migrated again, to %s", node);
		move_check_add(refusals, KIND_DATA_ELSEWHERE, dir, "start the application on that node",
			       reason);
	} else if (!identity) {
		move_check_add(
			refusals, KIND_DATA_ELSEWHERE, dir,
			"mount its file system there, return to an old copy with `netctl data revert`, or "
			"start afresh after `netctl data forget`",
			"the directory does not exist on the target node");
	} else if (wanted && identity != wanted) {
		move_check_add(refusals, KIND_DATA_ELSEWHERE, dir, DATA_FOREIGN_REMEDY, DATA_FOREIGN_REASON);
	} else if (!recorded && data_place_unsettled(dir)) {
		move_check_add(refusals, KIND_DATA_ELSEWHERE, dir, DATA_UNSETTLED_REMEDY,
			       DATA_UNSETTLED_REASON);
	}
}

static void check_linked_files(json_t *notes, json_t *files)
{
	struct linked_files_budget budget = LINKED_FILES_BUDGET;
	const size_t prefix = strlen(LINKED_FILES_KEY);
	char reason[PATH_MAX + 128];
	const char *key;
	json_t *entry;

	json_object_foreach(files, key, entry)
	{
		if (strncmp(key, LINKED_FILES_KEY, prefix) ||
		    linked_files_checksum(key + prefix, &budget) == field_int(entry, "checksum"))
			continue;
		snprintf(reason, sizeof(reason),
			 "this symbolic link leads to %s, which is missing or different on the target node",
			 key + prefix);
		move_check_add(notes, KIND_DATA_LINK, field_text(entry, "link"),
			       "make it the same on both nodes, or move it into the data directory", reason);
	}
}

/* COMPAT(0.6): only its supervisors and checkpoints have these requirements. */
static void check_linked_directories(json_t *refusals, json_t *files)
{
	char reason[PATH_MAX + 128];
	const char *key;
	json_t *entry;
	struct stat st;

	json_object_foreach(files, key, entry)
	{
		if (*key != '@' || (stat(key + 1, &st) == 0 && S_ISDIR(st.st_mode)))
			continue;
		snprintf(reason, sizeof(reason),
			 "the symbolic link %s leads to this directory, which is missing on the target node",
			 field_string(entry, "link") ?: "?");
		move_check_add(refusals, KIND_TARGET_FILE, key + 1,
			       "also pass it to ssi-run --data, or provide it on the target node", reason);
	}
}

/* ---- entry points ---- */

uint64_t move_check_data_dirs(const struct move_data_dir_requirements *d, json_t *refusals, json_t *notes)
{
	uint64_t in_memory = 0;
	struct parent p;

	for (size_t i = 0; i < json_array_size(d->dirs); i++) {
		const char *dir = dir_at(d, i);

		if (!dir)
			continue;
		check_unused(refusals, dir, d->app);
		if (d->there && !image_is_layer(dir)) { /* the target creates a new layer */
			check_current(refusals, dir, json_object_get(d->recorded, dir));
			continue;
		}
		find_parent(dir, &p);
		/* The new copy takes the space of a shadow's copy. */
		if (!shadow_copy_exists(dir) && check_writable(refusals, &p))
			check_space(d, i, &p, refusals);
		if (is_in_memory(&p))
			in_memory += (uint64_t)json_integer_value(needs_of(d, dir, "bytes"));
		check_features(d, dir, &p, notes);
		check_hard_links(d, dir, &p, refusals);
		check_mount_point(refusals, dir);
		check_renames(d, dir, notes);
	}
	check_linked_files(notes, d->files);
	check_linked_directories(refusals, d->files);
	return in_memory;
}

bool move_data_dir_is_usable(const char *dir)
{
	json_t *refusals = json_array();
	struct parent p;
	bool works;

	find_parent(dir, &p);
	check_unused(refusals, dir, "");
	check_writable(refusals, &p);
	check_mount_point(refusals, dir);
	works = !json_array_size(refusals);
	json_decref(refusals);
	return works;
}
