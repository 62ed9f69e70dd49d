// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/kernel/cgroup_root.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"

static bool find_root(char root[PATH_MAX])
{
	_procfs_ struct procfs mounts = procfs_open(0, "mountinfo");
	struct procfs_mount mount;

	/* A mount of a subtree does not contain the scopes of the applications. */
	while (procfs_next_mount(&mounts, &mount)) {
		if (strcmp(mount.type, "cgroup2") == 0 && strcmp(mount.root, "/") == 0) {
			snprintf(root, PATH_MAX, "%s", mount.path);
			return true;
		}
	}
	return false;
}

/* netd calls this for each application, so the mount table is read only if the directory has changed. */
const char *cgroup_root(void)
{
	static thread_local char root[PATH_MAX];
	static thread_local struct stat known;
	struct stat now;

	if (stat(root, &now) == 0 && now.st_dev == known.st_dev && now.st_ino == known.st_ino)
		return root;
	return find_root(root) && stat(root, &known) == 0 ? root : nullptr;
}
