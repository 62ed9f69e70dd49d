// SPDX-License-Identifier: GPL-2.0
#include "ckpt/root/watches.h"

#include <ftw.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>

#include "ckpt/proc/fds.h"
#include "userland/lib/image/root.h"
#include "userland/lib/kernel/procfs.h"

#define LIST_BYTES  (16 << 10) /* half of a request to CRIU */
#define ENTRY_BYTES 4	       /* protobuf's overhead for a path */
#define DEPTH	    16	       /* directories that nftw() keeps open */

/* The state is global because nftw() passes no argument. */
static struct {
	char *const *data;
	json_t *inodes; /* those not yet found, as keys "DEVICE:INODE" */
	json_t *paths;
	char root[32];	    /* the image's root, or "" if nothing is watched there */
	const char *prefix; /* replaces the first `skip` bytes of a visited path */
	size_t skip, bytes;
} search;

static unsigned int device_of(const struct stat *st)
{
	return major(st->st_dev) << 20 | minor(st->st_dev);
}

static bool is_image_root(pid_t pid, unsigned int device)
{
	char path[32];
	struct stat st;

	snprintf(path, sizeof(path), "/proc/%d/root", pid);
	return image_root.file && stat(path, &st) == 0 && device_of(&st) == device;
}

static bool is_on_overlay(const char *dir)
{
	struct statfs fs;

	return statfs(dir, &fs) == 0 && fs.f_type == OVERLAYFS_SUPER_MAGIC;
}

bool fsnotify_watch_search_covers_overlay(pid_t pid, char *const *data, unsigned int device)
{
	struct stat st;

	for (; data && *data; data++)
		if (stat(*data, &st) == 0 && device_of(&st) == device && is_on_overlay(*data))
			return true;
	return is_image_root(pid, device);
}

bool fsnotify_parse_fdinfo_watch(const char *line, unsigned long long *inode, unsigned int *device)
{
	return sscanf(line, "inotify wd:%*x ino:%llx sdev:%x", inode, device) == 2 ||
	       sscanf(line, "fanotify ino:%llx sdev:%x", inode, device) == 2;
}

static void collect(void *arg, const struct ckpt_process_fd *f)
{
	_procfs_ struct procfs info = {0};
	unsigned long long inode;
	unsigned int device;
	char name[32];

	if (strcmp(f->link, "anon_inode:inotify") != 0 && strcmp(f->link, "anon_inode:[fanotify]") != 0)
		return;
	snprintf(name, sizeof(name), "fdinfo/%d", f->fd);
	info = procfs_open(f->pid, name);
	while (procfs_next_line(&info)) {
		if (!fsnotify_parse_fdinfo_watch(info.line, &inode, &device) ||
		    !fsnotify_watch_search_covers_overlay(f->pid, search.data, device))
			continue;
		snprintf(name, sizeof(name), "%x:%llx", device, inode);
		json_object_set_new(search.inodes, name, json_null());
		if (is_image_root(f->pid, device))
			snprintf(search.root, sizeof(search.root), "/proc/%d/root/.", f->pid);
	}
}

static int visit(const char *path, const struct stat *st, int type, struct FTW *at)
{
	char key[32], full[PATH_MAX];

	snprintf(key, sizeof(key), "%x:%llx", device_of(st), (unsigned long long)st->st_ino);
	if (type == FTW_NS || json_object_del(search.inodes, key) < 0)
		return 0;
	search.bytes +=
		ENTRY_BYTES + (size_t)snprintf(full, sizeof(full), "%s%s", search.prefix, path + search.skip);
	if (search.bytes > LIST_BYTES)
		return 1;
	/* CRIU searches a listed directory recursively, so its children must come first. */
	json_array_insert_new(search.paths, 0, json_string_nocheck(full));
	return !json_object_size(search.inodes);
}

/* CRIU knows the directory `top` as `prefix`. */
static void search_below(const char *top, const char *prefix)
{
	if (!json_object_size(search.inodes))
		return;
	search.paths = search.paths ?: json_array();
	search.prefix = prefix;
	search.skip = strlen(top);
	nftw(top, visit, DEPTH, FTW_PHYS | FTW_MOUNT);
}

json_t *fsnotify_list_overlay_watch_paths(const pid_t *pids, char *const *data, bool *complete)
{
	bool possible = image_root.file;
	_fds_snapshot_ *snapshot = nullptr;

	*complete = true;
	for (char *const *dir = data; dir && *dir; dir++)
		possible |= is_on_overlay(*dir);
	if (!possible)
		return nullptr;
	search = (typeof(search)){.data = data, .inodes = json_object()};
	snapshot = fds_snapshot_begin(pids);
	fds_for_each(pids, collect, nullptr);
	if (*search.root)
		search_below(search.root, IMAGE_ROOT);
	for (; data && *data; data++)
		if (is_on_overlay(*data))
			search_below(*data, *data);
	*complete = !json_object_size(search.inodes) && search.bytes <= LIST_BYTES;
	json_decref(search.inodes);
	return search.paths;
}
