// SPDX-License-Identifier: GPL-2.0
#include "ckpt/check/blockers/check_data.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <linux/fs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/xattr.h>
#include <time.h>

#include "ckpt/check/size/data_cost.h"
#include "ckpt/datadir/data.h"
#include "ckpt/datadir/data_int.h"
#include "ckpt/datadir/data_links.h"
#include "ckpt/proc/refusal.h"
#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/appfiles/data_users.h"
#include "userland/lib/appfiles/linked_files.h"
#include "userland/lib/image/layers.h"
#include "userland/lib/image/root.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/text/quote.h"

#define RECENT_S     2	 /* a file that changed this recently will probably change again before the freeze */
#define LINKS_MAX    16	 /* link targets that are reported, besides the first on each further mount */
#define COMPARED_MAX 512 /* link targets that the other node compares */

struct totals {
	json_int_t bytes, inodes, top_entries;
	const char *linked_with; /* an earlier directory */
	bool xattrs, acls;
};

static struct survey {
	struct migration_check check;
	json_t *files;
	json_int_t entries, recent_bytes;
	struct data_freeze_cost_estimate cost;
	char *const *names; /* of the directories, as the application has them */
	void *hard_links;
	bool is_migration;
	json_t *mounts; /* those of the reported link targets */
	int links, compared;
	struct linked_files_budget budget;
	bool opens;	       /* files may be opened */
	bool holes_noted;      /* partial preallocation was reported */
	unsigned int flags;    /* the flags that were reported */
	int dir, number;       /* the directory that is being walked ... */
	size_t prefix;	       /* ... the length of its path, with a slash ... */
	struct totals current; /* ... and its totals */
} survey;

/* ---- symlinks ---- */

/* The target node compares its own version with this one. Returns false if that takes too much work. */
static bool require_same_files(const char *link, const char *real)
{
	_free_ char *key = must_format(LINKED_FILES_KEY "%s", real);
	uint32_t sum;

	if (json_object_get(survey.files, key))
		return true;
	sum = survey.compared++ < COMPARED_MAX ? linked_files_checksum(real, &survey.budget) : 0;
	return sum &&
	       json_object_set_new(survey.files, key,
				   json_pack("{ss sI}", "link", link, "checksum", (json_int_t)sum)) == 0;
}

/* A mount is shared or not as a whole. No limit may hide one, so this bypasses blockers_add(). */
static void report_link(const char *link, const char *real, uint64_t mount)
{
	_free_ char *key = must_format("%ju", (uintmax_t)mount), *word = words_quote(real);
	_free_ char *remedy = must_format(
		"also pass %s to --data, or move it into the data directory or to shared storage", word);
	json_t *loss;

	if (survey.links++ >= LINKS_MAX && json_object_get(survey.mounts, key))
		return;
	json_object_set(survey.mounts, key, json_true());
	loss = blocker_new(
		KIND_DATA_LINK, 0, -1, link,
		"this symbolic link leads out of the data directory, and the files there are not migrated",
		remedy);
	json_object_set_new(loss, "unless_shared", json_string(real));
	json_array_append_new(survey.check.notes, loss);
}

/* The symlinks of an image's program resolve within the image. */
static void check_symlink(const char *path)
{
	static char *const without_data[] = {"/dev", "/proc", "/sys", "/var/cache", nullptr};
	char real[PATH_MAX];
	struct statx sx;

	if (image_root.file || !realpath(path, real) || files_path_is_in_data_dirs(survey.check.data, real) ||
	    files_path_is_in_data_dirs(without_data, real) ||
	    statx(AT_FDCWD, real, 0, STATX_TYPE | STATX_MNT_ID, &sx) < 0 ||
	    !(S_ISDIR(sx.stx_mode) || S_ISREG(sx.stx_mode)))
		return;
	if (!linked_files_are_per_node(real) || !require_same_files(path, real))
		report_link(path, real, sx.stx_mnt_id);
}

/* ---- attributes ---- */

static void check_xattrs(const char *path)
{
	static char names[XATTR_LIST_MAX];
	ssize_t n = llistxattr(path, names, sizeof(names));

	for (const char *name = names; name < names + n; name += strlen(name) + 1) {
		survey.current.xattrs |=
			fnmatch("@(user.*|security.capability|trusted.!(netssi.*|overlay.*))", name,
				FNM_EXTMATCH) == 0;
		survey.current.acls |= strncmp(name, "system.posix_acl_", 17) == 0;
	}
}

static void report_flags(const char *path, enum error_kind kind, const char *letters)
{
	char reason[160];

	snprintf(reason, sizeof(reason),
		 "the file attributes '%s' are not migrated; other files may have them too", letters);
	if (*letters)
		migration_check_add(&survey.check, kind, 0, -1, path, reason,
				    "list them with `lsattr -R`, and remove them with chattr, or keep the "
				    "data on a volume");
}

/* Each flag is named once, with the first file that has it. The letters are those of lsattr(1). */
static void check_flags(const char *path, int fd)
{
	static const struct {
		unsigned int flag;
		char letter;
	} all[] = {{FS_APPEND_FL, 'a'},	 {FS_NOATIME_FL, 'A'},	    {FS_COMPR_FL, 'c'},
		   {FS_NOCOW_FL, 'C'},	 {FS_NODUMP_FL, 'd'},	    {FS_DIRSYNC_FL, 'D'},
		   {FS_ENCRYPT_FL, 'E'}, {FS_CASEFOLD_FL, 'F'},	    {FS_IMMUTABLE_FL, 'i'},
		   {FS_NOCOMP_FL, 'm'},	 {FS_JOURNAL_DATA_FL, 'j'}, {FS_PROJINHERIT_FL, 'P'},
		   {FS_SYNC_FL, 'S'},	 {FS_VERITY_FL, 'V'},	    {FS_DAX_FL, 'x'}};
	constexpr unsigned int ONLY_LAYOUT = FS_COMPR_FL | FS_NOCOW_FL | FS_NOCOMP_FL | FS_JOURNAL_DATA_FL;
	char lost[ARRAY_SIZE(all) + 1] = "", layout[ARRAY_SIZE(all) + 1] = "";
	unsigned int flags = 0;

	if (ioctl(fd, FS_IOC_GETFLAGS, &flags) < 0 || !(flags & ~survey.flags))
		return;
	for (size_t i = 0; i < ARRAY_SIZE(all); i++)
		if (flags & ~survey.flags & all[i].flag)
			*strchr(all[i].flag & ONLY_LAYOUT ? layout : lost, '\0') = all[i].letter;
	survey.flags |= flags;
	report_flags(path, KIND_FILE_ATTRIBUTES, lost);
	report_flags(path, KIND_PERFORMANCE, layout);
}

/* data_space.c preserves the preallocation of files without holes. */
static void check_preallocation(const char *path, int fd, const struct stat *st)
{
	off_t allocated = st->st_blocks * S_BLKSIZE, written = 0, from, to = 0;

	if (survey.holes_noted || allocated >= st->st_size)
		return;
	while ((from = lseek(fd, to, SEEK_DATA)) >= 0 && (to = lseek(fd, from, SEEK_HOLE)) > from)
		written += to - from;
	survey.holes_noted = data_file_get_bytes_to_preallocate(fd, (uint64_t)written, (uint64_t)allocated) >
			     (uint64_t)written;
	if (survey.holes_noted)
		migration_check_add(
			&survey.check, KIND_FILE_ATTRIBUTES, 0, -1, path,
			"the preallocated ranges of this sparse file become holes; other files may be "
			"affected too",
			"allocate the whole file with fallocate, or keep the data on a volume");
}

static void check_attributes(const char *path, const struct stat *st, bool is_top)
{
	const char *relative = is_top ? "." : path + survey.prefix;
	_close_ int fd = -1;

	check_xattrs(path);
	if (!survey.opens)
		return;
	fd = S_ISDIR(st->st_mode)
		     ? openat(survey.dir, relative, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
		     : data_dir_open_regular_file(survey.dir, relative, O_RDONLY);
	if (fd >= 0)
		check_flags(path, fd);
	if (fd >= 0 && S_ISREG(st->st_mode))
		check_preallocation(path, fd, st);
}

/* ---- the walk ---- */

static void check_hard_link(const char *path, const struct stat *st)
{
	const struct data_hardlink_first_path *first =
		data_hardlinks_find_or_add_inode(&survey.hard_links, survey.number, path, st);

	if (first)
		survey.current.linked_with = survey.names[first->dir];
}

static void check_entry(const char *path, const struct stat *st, int level)
{
	survey.entries++;
	survey.current.top_entries += level == 1;
	data_freeze_cost_add_dir_entry(&survey.cost, st);
	check_hard_link(path, st);
	survey.current.inodes += S_ISDIR(st->st_mode) || st->st_nlink == 1; /* a lower bound */
	if (S_ISREG(st->st_mode) && st->st_nlink)
		survey.current.bytes += st->st_blocks * S_BLKSIZE / (json_int_t)st->st_nlink;
	if (S_ISREG(st->st_mode) && st->st_ctime + RECENT_S >= time(nullptr))
		survey.recent_bytes += st->st_size;
	if (S_ISLNK(st->st_mode))
		check_symlink(path);
	else if (S_ISREG(st->st_mode) || S_ISDIR(st->st_mode))
		check_attributes(path, st, level == 0);
}

/* The program may remove entries meanwhile. A migration fails later, with a better message, if a path is too long. */
static void report_unexamined(const char *path, int err)
{
	char reason[160];

	snprintf(reason, sizeof(reason),
		 "this part of the data directory cannot be searched for symbolic links: %s", strerror(err));
	if (err != ENOENT && err != ENOTDIR && err != ELOOP && (err != ENAMETOOLONG || !survey.is_migration))
		migration_check_add(&survey.check, KIND_DATA_LINK, 0, -1, path, reason,
				    "check it with `find`");
}

/* `path` has `len` bytes, and leads to the entry `name` of `at`. */
static void walk(int at, const char *name, char path[PATH_MAX + NAME_MAX + 1], size_t len, int level)
{
	DIR *entries = nullptr;
	struct stat st;

	errno = ENAMETOOLONG;
	if (len >= PATH_MAX || fstatat(at, name, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
	    (S_ISDIR(st.st_mode) && !(entries = dir_open_at(at, name)))) {
		report_unexamined(path, errno);
		return;
	}
	check_entry(path, &st, level);
	dir_each(e, entries) {
		if (level || !data_mount_hides(e.dir, e.name))
			walk(e.dir, e.name, path, len + (size_t)sprintf(path + len, "/%s", e.name),
			     level + 1);
	}
}

static void walk_directory(const char *name, const char *real)
{
	_close_ int dir = safe_path_open(real, false);
	const struct totals *t = &survey.current;
	char key[1 + PATH_MAX], path[PATH_MAX + NAME_MAX + 1];

	survey.dir = dir;
	survey.prefix = strlen(real) + 1;
	survey.current = (struct totals){0};
	if (dir >= 0)
		walk(dir, ".", path, (size_t)snprintf(path, sizeof(path), "%s", real), 0);
	snprintf(key, sizeof(key), "#%s", name);
	json_object_set_new(survey.files, key,
			    json_pack("{sI sI sb sb sI ss*}", "bytes", t->bytes, "inodes", t->inodes,
				      "xattrs", t->xattrs, "acls", t->acls, "top_entries", t->top_entries,
				      "linked_with", t->linked_with));
	if (survey.is_migration)
		data_freeze_cost_finish_directory(&survey.cost, &survey.check, real);
}

/* The walk itself would put events into the application's fanotify group. */
static void check_directory(const char *name, const char *real)
{
	if (data_mount_is_tampered(real))
		migration_check_add(&survey.check, KIND_DATA_DIR, 0, -1, real, DATA_TAMPERED_REASON,
				    DATA_TAMPERED_REMEDY);
	switch (data_watch_find(survey.check.pids, real)) {
	case DATA_UNWATCHED:
		walk_directory(name, real);
		break;
	case DATA_READS_REPORTED:
		migration_check_add(
			&survey.check, KIND_DATA_LINK, 0, -1, real,
			"the application watches reads on this file system with fanotify, so the directory "
			"cannot be searched for symbolic links, and all of it is copied during the freeze",
			"put the watched files on another file system");
		break;
	case DATA_READS_GUARDED:
		migration_check_add(
			&survey.check, KIND_DATA_DIR, 0, -1, real,
			"copying the directory needs the permission of the application's fanotify group, "
			"which cannot answer while the application is frozen",
			"put the guarded files on another file system");
	}
}

json_t *ckpt_check_data_dirs_migratable(const pid_t *pids, char *const *data, json_t *reply)
{
	survey = (struct survey){.check = {.refusals = json_array(),
					   .notes = json_array(),
					   .pids = pids,
					   .data = data_dirs_resolve_symlinks(data)},
				 .files = json_object(),
				 .names = data,
				 .mounts = json_object(),
				 .budget = LINKED_FILES_BUDGET,
				 .is_migration = json_object_get(reply, "size"),
				 /* One of the blockers may be a lease, which an open() would break. */
				 .opens = !json_array_size(json_object_get(reply, "refusals"))};
	for (; data[survey.number]; survey.number++)
		check_directory(data[survey.number], survey.check.data[survey.number]);
	data_hardlinks_free_seen_inodes(&survey.hard_links);
	json_decref(survey.mounts);
	return json_pack("{so so so s{sI sI sI sI}}", "refusals", survey.check.refusals, "notes",
			 survey.check.notes, "files", survey.files, "size", "data_files", survey.entries,
			 "data_bytes", survey.recent_bytes, "data_walked", survey.cost.walked,
			 "data_compared", survey.cost.compared);
}
