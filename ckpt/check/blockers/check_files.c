// SPDX-License-Identifier: GPL-2.0
/*
 * Checks for files that block migration: inotify watches, and mounts in data directories.
 * needs_files.c lists the files that must exist on the target.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ckpt/check/check.h"
#include "ckpt/proc/files.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/image/root.h"
#include "ckpt/root/watches.h"

int check_stat_in_app_root(pid_t pid, const char *path, struct stat *st)
{
	_close_ int fd = files_open_in_app_root(pid, path, O_PATH);

	return fd < 0 ? -1 : fstat(fd, st);
}

/* ---- watches ---------------------------------------------------------------------------------- */

/* CRIU reopens watched files by handle. Overlayfs supports handles only when mounted with nfs_export. */
static bool lacks_file_handles(pid_t pid, unsigned int device)
{
	_procfs_ struct procfs mounts = procfs_open(pid, "mountinfo");
	struct procfs_mount mount;
	struct file_handle none = {.handle_bytes = 0};
	char inside[PATH_MAX + 32];
	int id;

	while (procfs_next_mount(&mounts, &mount)) {
		if (mount.device != device)
			continue;
		snprintf(inside, sizeof(inside), "/proc/%d/root%s", pid, mount.path);
		if (name_to_handle_at(AT_FDCWD, inside, &none, &id, 0) < 0 && errno == EOPNOTSUPP)
			return true;
	}
	return false;
}

/* Pipes, sockets and memfds are on file systems that are mounted nowhere. */
static bool is_mounted(pid_t pid, unsigned int device)
{
	_procfs_ struct procfs mounts = procfs_open(pid, "mountinfo");
	struct procfs_mount mount;

	while (procfs_next_mount(&mounts, &mount))
		if (mount.device == device)
			return true;
	return false;
}

bool check_has_unrestorable_inotify_watches(const struct migration_check *c, const struct ckpt_process_fd *f)
{
	unsigned int device, last = 0;
	unsigned long long inode;
	char path[64], line[512];
	bool lost = false;
	FILE *info;

	snprintf(path, sizeof(path), "/proc/%d/fdinfo/%d", f->pid, f->fd);
	info = fopen(path, "re");
	while (info && !lost && fgets(line, sizeof(line), info)) {
		if (!fsnotify_parse_fdinfo_watch(line, &inode, &device) || device == last)
			continue;
		lost = !fsnotify_watch_search_covers_overlay(f->pid, c->data, device) &&
		       (lacks_file_handles(f->pid, device) ||
			(!is_mounted(*c->pids, device) && !is_mounted(0, device)));
		last = device;
	}
	if (info)
		fclose(info);
	return lost;
}

void check_overlayfs_inotify_watches_migratable(struct migration_check *c)
{
	bool complete;

	json_decref(fsnotify_list_overlay_watch_paths(c->pids, c->data, &complete));
	if (!complete && !image_root.file)
		migration_check_add(
			c, KIND_WATCH, *c->pids, -1, "",
			"on a file system without file handles, such as an overlay, a file watch "
			"migrates only "
			"if it is one of a few hundred in a data directory, and the overlay has xino=on",
			"configure the program to poll, or to watch files on another file system");
	else if (!complete)
		migration_check_add(
			c, KIND_WATCH, *c->pids, -1, IMAGE_ROOT,
			"the program has inotify watches on deleted files of the image, or on hundreds of "
			"its files",
			"put the watched files into a volume with --data DIR:PLACE");
}

/* ---- data directories ---- */

static bool is_data_dir(char *const *data, const char *path)
{
	while (*data && strcmp(*data, path) != 0)
		data++;
	return *data;
}

void check_refuse_mounts_below_data_dirs(struct migration_check *c, pid_t pid, char *const *data)
{
	_procfs_ struct procfs mounts = procfs_open(pid, "mountinfo");
	struct procfs_mount mount;

	while (data && *data && procfs_next_mount(&mounts, &mount)) {
		if (!image_inner(mount.path) && files_path_is_in_data_dirs(data, mount.path) &&
		    !is_data_dir(data, mount.path) && !sandbox_has_mount(mount.path))
			migration_check_add(
				c, KIND_MOUNT, pid, -1, mount.path,
				"a file system mounted inside a data directory would not be migrated",
				"unmount it, or pass each of the neighbouring directories to --data "
				"separately");
	}
}
