// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/kernel/cgroup_root.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"

const char *cgroup_root(void)
{
	static _Thread_local char root[PATH_MAX];
	_procfs_ struct procfs mounts = procfs_open(0, "mountinfo");
	struct procfs_mount mount;

	/* A mount of a subtree does not contain the scopes of the applications. */
	while (procfs_next_mount(&mounts, &mount)) {
		if (strcmp(mount.type, "cgroup2") == 0 && strcmp(mount.root, "/") == 0) {
			snprintf(root, sizeof(root), "%s", mount.path);
			return root;
		}
	}
	return NULL;
}
