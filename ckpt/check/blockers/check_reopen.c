// SPDX-License-Identifier: GPL-2.0
/*
 * Checks that CRIU can save each file that the processes use. It copies a deleted file into the images, up to a
 * limit. Every other file must still be reachable under its path.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "ckpt/check/check.h"
#include "ckpt/criu/criu.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/array.h"

#define BLOCK_BYTES	  512		   /* the unit of st_blocks */
#define CRIU_GHOST_SUFFIX ".cr.FFFF.ghost" /* CRIU recreates a deleted file under such a name */

struct reopening {
	struct migration_check *check;
	pid_t viewer; /* a process that sees all mounts of the application */
};

/* /proc shows shared memory as deleted files, but CRIU saves it with the other memory. */
static bool is_shared_memory(const char *name)
{
	static const char *const prefixes[] = {"/memfd:", "/SYSV", "/dev/zero ", "/anon_hugepage "};

	for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++)
		if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0)
			return true;
	return false;
}

/* `name` lacks the suffix that /proc adds. */
static void check_deleted(struct migration_check *c, const struct ckpt_used_file *f, const char *name)
{
	if (!f->st.st_nlink && !S_ISDIR(f->st.st_mode) && !is_shared_memory(f->name) &&
	    strlen(basename(name)) > NAME_MAX - strlen(CRIU_GHOST_SUFFIX))
		migration_check_add(c, KIND_DELETED_FILE, f->pid, f->fd, f->name,
				    "a deleted file whose name has more than 241 bytes cannot be migrated",
				    "make the program close it");
	if (!f->st.st_nlink && f->st.st_blocks > CRIU_GHOST_LIMIT / BLOCK_BYTES && !is_shared_memory(f->name))
		migration_check_add(
			c, KIND_DELETED_FILE, f->pid, f->fd, f->name,
			"a deleted file of more than 1 GiB cannot be migrated",
			"make the program close it, or keep the file's name in a --data directory");
}

static bool links_to(pid_t pid, const char *link, const char *name)
{
	char path[64], target[PATH_MAX] = "";

	snprintf(path, sizeof(path), "/proc/%d/%s", pid, link);
	return readlink(path, target, sizeof(target) - 1) > 0 && strcmp(target, name) == 0;
}

static bool is_file(const struct statx *sx, const struct stat *st)
{
	return sx->stx_ino == st->st_ino && makedev(sx->stx_dev_major, sx->stx_dev_minor) == st->st_dev;
}

/* Returns the ID of the fd's mount, or 0 if the file has been closed, renamed or deleted since it was listed. */
static uint64_t mount_of_fd(const struct ckpt_used_file *f)
{
	char path[64], link[32];
	struct statx sx;

	snprintf(link, sizeof(link), "fd/%d", f->fd);
	snprintf(path, sizeof(path), "/proc/%d/%s", f->pid, link);
	if (!links_to(f->pid, link, f->name) || statx(AT_FDCWD, path, 0, STATX_INO | STATX_MNT_ID, &sx) < 0)
		return 0;
	return is_file(&sx, &f->st) ? sx.stx_mnt_id : 0;
}

static bool has_mount(pid_t pid, uint64_t id)
{
	_procfs_ struct procfs mounts = procfs_open(pid, "mountinfo");
	struct procfs_mount mount;

	while (procfs_next_mount(&mounts, &mount))
		if ((uint64_t)mount.id == id)
			return true;
	return false;
}

static void check_reachable(const struct reopening *r, const struct ckpt_used_file *f)
{
	char path[PATH_MAX + 32];
	struct statx sx;
	uint64_t mount;
	bool found;

	snprintf(path, sizeof(path), "/proc/%d/root%s", r->viewer, f->name);
	found = statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_INO | STATX_MNT_ID, &sx) == 0 &&
		is_file(&sx, &f->st);
	mount = f->fd < 0 ? 0 : mount_of_fd(f);
	if (!found && (f->fd < 0 || mount))
		migration_check_add(
			r->check, KIND_PATH, f->pid, f->fd, f->name,
			"this path no longer leads to the file that the program uses, because a file "
			"system was "
			"mounted over it or unmounted",
			"undo that change, or make the program close the file");
	else if (found && mount && mount != sx.stx_mnt_id && !has_mount(r->viewer, mount))
		migration_check_add(
			r->check, KIND_PATH, f->pid, f->fd, f->name,
			"this file was opened outside the application, or before its file system was "
			"mounted again",
			"make the program close it, or open it again by its path");
}

static void check_file(void *arg, const struct ckpt_used_file *f)
{
	const struct reopening *r = arg;
	char name[PATH_MAX];

	snprintf(name, sizeof(name), "%s", f->name);
	if (files_strip_deleted_suffix(name))
		check_deleted(r->check, f, name);
	else if (r->viewer && f->st.st_nlink && !files_path_is_provided_on_every_node(name))
		check_reachable(r, f);
}

static void check_working_directory(struct migration_check *c, pid_t pid)
{
	char link[64], path[PATH_MAX];

	snprintf(link, sizeof(link), "/proc/%d/cwd", pid);
	if (readlink(link, path, sizeof(path)) < 0 && errno == ENAMETOOLONG)
		migration_check_add(
			c, KIND_PATH, pid, -1, "",
			"a working directory whose path is longer than 4,095 bytes cannot be migrated",
			"make the program leave it, or move the directory");
}

void check_files_can_be_reopened(struct migration_check *c)
{
	struct reopening r = {.check = c};

	for (const pid_t *p = c->pids; p && *p && !r.viewer; p++)
		if (links_to(*p, "root", "/")) /* ssi-init is never in a chroot */
			r.viewer = *p;
	if (!r.viewer && c->pids && *c->pids) /* an image's program has no ssi-init, but its parent will do */
		r.viewer = procfs_stat(*c->pids).parent;
	files_for_each_used_by_pids(c->pids, check_file, &r);
	for (const pid_t *p = c->pids; p && *p; p++)
		check_working_directory(c, *p);
}
