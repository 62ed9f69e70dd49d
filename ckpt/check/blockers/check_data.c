// SPDX-License-Identifier: GPL-2.0
#include "ckpt/check/blockers/check_data.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <linux/fs.h>
#include <linux/gfs2_ondisk.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>
#include <sys/xattr.h>

#include "ckpt/check/size/data_cost.h"
#include "ckpt/datadir/data.h"
#include "ckpt/datadir/data_int.h"
#include "ckpt/datadir/data_links.h"
#include "ckpt/files/runfiles.h"
#include "ckpt/proc/refusal.h"
#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/appfiles/data_users.h"
#include "userland/lib/image/layers.h"
#include "userland/lib/image/root.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/system/safe_path.h"

#define RECENT_S  2    /* a file that changed this recently will probably change again before the freeze */
#define WALK_MS	  2000 /* the supervisor relays no output during the walk */
#define WALK_DIRS 16   /* directories that nftw() may keep open */
#define LINKS_MAX 16   /* symlinks that are reported; the list of notes is limited */

struct totals {
	json_int_t bytes, inodes, top_entries;
	const char *linked_with; /* an earlier directory */
	bool xattrs, acls;
};

static struct survey {
	struct migration_check check;
	json_t *files;
	int64_t until_ms;
	json_int_t entries, recent_bytes;
	struct data_freeze_cost_estimate cost;
	char *const *names; /* of the directories, as the application has them */
	void *hard_links;
	bool is_migration;
	int links;
	bool opens;	       /* files may be opened */
	bool holes_noted;      /* a note about partial preallocation exists */
	unsigned int flags;    /* the flags that a note has named */
	int dir, number;       /* the directory that is being walked ... */
	size_t prefix;	       /* ... the length of its path, with a slash ... */
	struct totals current; /* ... and its totals */
} survey;		       /* static, because nftw() passes no argument */

/* ---- symlinks ---- */

/* Each node has its own programs, configuration, logs and runtime files. */
static bool is_per_node(const char *path)
{
	static char *const dirs[] = {"/usr", "/etc", "/var/log", "/run", "/dev", "/proc", "/sys", nullptr};

	return files_path_is_in_data_dirs(dirs, path);
}

static bool is_on_shared_storage(const char *path)
{
	static const unsigned int types[] = {NFS_SUPER_MAGIC,	CIFS_SUPER_MAGIC, SMB2_SUPER_MAGIC,
					     CEPH_SUPER_MAGIC,	V9FS_MAGIC,	  AFS_FS_MAGIC,
					     OCFS2_SUPER_MAGIC, GFS2_MAGIC};
	struct statfs fs;

	for (size_t i = 0; statfs(path, &fs) == 0 && i < ARRAY_SIZE(types); i++)
		if ((unsigned int)fs.f_type == types[i])
			return true;
	return false;
}

/* The symlinks of an image's program resolve within the image. */
static void check_symlink(const char *path)
{
	char to[1 + PATH_MAX] = "@", *real = to + 1;
	struct stat st;

	if (image_root.file || survey.links == LINKS_MAX || !realpath(path, real) ||
	    files_path_is_in_data_dirs(survey.check.data, real) || is_per_node(real) || stat(real, &st) < 0 ||
	    !(S_ISDIR(st.st_mode) || S_ISREG(st.st_mode)) || json_object_get(survey.files, to))
		return;
	survey.links++;
	if (S_ISDIR(st.st_mode) &&
	    !runtime_file_strip_tmp_dir_prefix(real)) /* a temporary directory may migrate too */
		json_object_set_new(survey.files, to, json_pack("{ss}", "link", path));
	if (is_on_shared_storage(real))
		return;
	migration_check_add(
		&survey.check, KIND_DATA_LINK, 0, -1, path,
		"this symbolic link leads out of the data directory, and the files there are not migrated",
		"also pass the linked directory to ssi-run --data, unless it is "
		"on shared storage or identical on all nodes");
}

/* ---- attributes ---- */

static void check_xattrs(const char *path)
{
	static char names[XATTR_LIST_MAX];
	ssize_t n = llistxattr(path, names, sizeof(names));

	for (const char *name = names; name < names + n; name += strlen(name) + 1) {
		survey.current.xattrs |= strncmp(name, "user.", 5) == 0;
		survey.current.acls |= strncmp(name, "system.posix_acl_", 17) == 0;
	}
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
	char letters[ARRAY_SIZE(all) + 1] = "", reason[160];
	unsigned int flags = 0;
	size_t n = 0;

	if (ioctl(fd, FS_IOC_GETFLAGS, &flags) < 0)
		return;
	for (size_t i = 0; i < ARRAY_SIZE(all); i++)
		if (flags & ~survey.flags & all[i].flag)
			letters[n++] = all[i].letter;
	survey.flags |= flags;
	snprintf(reason, sizeof(reason),
		 "the file attributes '%s' are not migrated; other files may have them too", letters);
	if (n)
		migration_check_add(
			&survey.check, KIND_FILE_ATTRIBUTES, 0, -1, path, reason,
			"list them with `lsattr -R`, and set them on the target node with chattr");
}

/* data_space.c preserves the preallocation of files without holes. */
static void check_preallocation(const char *path, int fd, const struct stat *st)
{
	off_t allocated = st->st_blocks * S_BLKSIZE, written = 0, from, to = 0;

	if (survey.holes_noted || allocated >= st->st_size)
		return;
	while ((from = lseek(fd, to, SEEK_DATA)) >= 0 && (to = lseek(fd, from, SEEK_HOLE)) > from)
		written += to - from;
	survey.holes_noted = allocated > written + DATA_SLACK(written);
	if (survey.holes_noted)
		migration_check_add(
			&survey.check, KIND_PERFORMANCE, 0, -1, path,
			"the preallocated ranges of this sparse file become holes; other files may be "
			"affected too",
			"keep enough space free on the target node, or run fallocate there");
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

static int check_entry(const char *path, const struct stat *st, int type, struct FTW *where)
{
	if (type == FTW_NS || (where->level && data_mount_hides(survey.dir, path + survey.prefix)))
		return 0;
	survey.entries++;
	survey.current.top_entries += where->level == 1;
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
		check_attributes(path, st, where->level == 0);
	return monotonic_ms() > survey.until_ms;
}

static void walk_directory(const char *name, const char *real)
{
	_close_ int dir = safe_path_open(real, false);
	const struct totals *t = &survey.current;
	char key[1 + PATH_MAX];

	survey.dir = dir;
	survey.prefix = strlen(real) + 1;
	survey.current = (struct totals){0};
	if (nftw(real, check_entry, WALK_DIRS, FTW_PHYS) > 0)
		migration_check_add(
			&survey.check, KIND_DURATION, 0, -1, real,
			"the directory has too many files for a complete check of its size, symbolic links "
			"and file attributes",
			"compare `du -s` with `df` on the target node");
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
		migration_check_add_refusal(&survey.check, KIND_DATA_DIR, 0, -1, real, DATA_TAMPERED_REASON,
					    DATA_TAMPERED_REMEDY);
	switch (data_watch_find(survey.check.pids, real)) {
	case DATA_UNWATCHED:
		walk_directory(name, real);
		break;
	case DATA_READS_REPORTED:
		migration_check_add(
			&survey.check, KIND_DURATION, 0, -1, real,
			"the application watches reads on this file system with fanotify, so the directory "
			"is not examined, and all of it is copied during the freeze",
			"put the watched files on another file system if downtime matters");
		break;
	case DATA_READS_GUARDED:
		migration_check_add_refusal(
			&survey.check, KIND_DATA_DIR, 0, -1, real,
			"copying the directory needs the permission of the application's fanotify group, "
			"which cannot answer while the application is frozen",
			"put the guarded files on another file system");
	}
}

void ckpt_check_data_dirs_migratable(const pid_t *pids, char *const *data, json_t *reply)
{
	json_t *refusals = json_object_get(reply, "refusals");

	survey = (struct survey){.check = {.refusals = refusals,
					   .notes = json_object_get(reply, "notes"),
					   .pids = pids,
					   .data = data_dirs_resolve_symlinks(data)},
				 .files = json_object_get(reply, "files"),
				 .names = data,
				 .is_migration = json_object_get(reply, "size"),
				 .until_ms = monotonic_ms() + WALK_MS,
				 /* One of the blockers may be a lease, which an open() would break. */
				 .opens = !json_array_size(refusals)};
	for (; data && survey.check.data && data[survey.number]; survey.number++)
		check_directory(data[survey.number], survey.check.data[survey.number]);
	data_hardlinks_free_seen_inodes(&survey.hard_links);
	json_object_update_new(json_object_get(reply, "size"),
			       json_pack("{sI sI sI sI}", "data_files", survey.entries, "data_bytes",
					 survey.recent_bytes, "data_walked", survey.cost.walked,
					 "data_compared", survey.cost.compared));
}
