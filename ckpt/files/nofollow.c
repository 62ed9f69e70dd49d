// SPDX-License-Identifier: GPL-2.0
/*
 * Disables symlinks during a restore. CRIU opens, creates, binds and chowns files by path as root,
 * including in directories where a user could plant a symlink at any moment. All of the application's
 * mounts are therefore set to nosymfollow. The mounts are private, so no other process is affected. paths.c
 * has already resolved root-owned symlinks in the images.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>

#include "ckpt/proc/files.h"
#include "ckpt/files/paths.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

static struct {
	char **mounts; /* mounts that were already nosymfollow and must stay so */
	size_t n, size;
} own;

static int set_nosymfollow(const char *mount, unsigned int flags, bool on)
{
	struct mount_attr attr = {0};

	*(on ? &attr.attr_set : &attr.attr_clr) = MOUNT_ATTR_NOSYMFOLLOW;
	return mount_setattr(AT_FDCWD, mount, flags, &attr, sizeof(attr)) < 0 ? -errno : 0;
}

static void save_nosymfollow_mounts(void)
{
	_procfs_ struct procfs mounts = procfs_open(0, "mountinfo");
	struct procfs_mount mount;

	while (procfs_next_mount(&mounts, &mount)) {
		if (!strstr(mount.options, "nosymfollow"))
			continue;
		own.mounts = grow(own.mounts, &own.size, own.n * sizeof(char *), sizeof(char *));
		own.mounts[own.n++] = must(strdup(mount.path));
	}
}

int ckpt_set_mounts_nosymfollow(bool on)
{
	const struct sandbox_rule *run_dir = sandbox_nearest_rule(SANDBOX_RUN_DIR);
	int err;

	if (on)
		save_nosymfollow_mounts();
	err = set_nosymfollow("/", AT_RECURSIVE, on);
	if (on && run_dir &&
	    run_dir->kind == SANDBOX_RUN) /* it is read-only, and has the links that CRIU's plugin needs */
		set_nosymfollow(SANDBOX_RUN_DIR, 0, false);
	if (on) /* CRIU needs the links in /proc to reach its own files */
		return err ?: set_nosymfollow("/proc", AT_RECURSIVE, false);
	for (; own.n; own.n--)
		set_nosymfollow(own.mounts[own.n - 1], 0, true); /* the mount may be gone */
	return err;
}
