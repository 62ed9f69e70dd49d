// SPDX-License-Identifier: GPL-2.0
#include "ckpt/root/watches.h"

#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "ckpt/proc/fds.h"
#include "userland/lib/image/root.h"
#include "userland/lib/kernel/procfs.h"

#define LIST_BYTES  (16 << 10) /* half of a request to CRIU */
#define ENTRY_BYTES 4	       /* protobuf's overhead for a path */
#define DEPTH	    16	       /* directories that nftw() keeps open */

/* The state is global because nftw() passes no argument. */
static struct {
	json_t *inodes; /* those not yet found, as keys */
	json_t *paths;
	char top[32];
	size_t bytes;
} search;

bool root_is_overlay(pid_t pid, unsigned int device)
{
	char path[32];
	struct stat st;

	snprintf(path, sizeof(path), "/proc/%d/root", pid);
	return image_root.file && stat(path, &st) == 0 &&
	       (major(st.st_dev) << 20 | minor(st.st_dev)) == device;
}

static void collect(void *arg, const struct ckpt_fd *f)
{
	_procfs_ struct procfs info = {0};
	unsigned int device;
	char name[32];

	(void)arg;
	if (strcmp(f->link, "anon_inode:inotify") != 0)
		return;
	snprintf(name, sizeof(name), "fdinfo/%d", f->fd);
	info = procfs_open(f->pid, name);
	while (procfs_next_line(&info)) {
		if (sscanf(info.line, "inotify wd:%*x ino:%31s sdev:%x", name, &device) != 2 ||
		    !root_is_overlay(f->pid, device))
			continue;
		json_object_set_new(search.inodes, name, json_null());
		snprintf(search.top, sizeof(search.top), "/proc/%d/root/.", f->pid);
	}
}

static int visit(const char *path, const struct stat *st, int type, struct FTW *at)
{
	char key[32], full[PATH_MAX];

	(void)at;
	snprintf(key, sizeof(key), "%llx", (unsigned long long)st->st_ino);
	if (type == FTW_NS || json_object_del(search.inodes, key) < 0)
		return 0;
	search.bytes += ENTRY_BYTES +
			(size_t)snprintf(full, sizeof(full), IMAGE_ROOT "%s", path + strlen(search.top));
	if (search.bytes > LIST_BYTES)
		return 1;
	/* CRIU searches a listed directory recursively, so its children must come first. */
	json_array_insert_new(search.paths, 0, json_string_nocheck(full));
	return !json_object_size(search.inodes);
}

json_t *root_watched(const pid_t *pids, bool *complete)
{
	*complete = true;
	if (!image_root.file)
		return NULL;
	search = (typeof(search)){.inodes = json_object()};
	fds_each(pids, collect, NULL);
	if (json_object_size(search.inodes)) {
		search.paths = json_array();
		nftw(search.top, visit, DEPTH, FTW_PHYS | FTW_MOUNT);
	}
	*complete = !json_object_size(search.inodes) && search.bytes <= LIST_BYTES;
	json_decref(search.inodes);
	return search.paths;
}
