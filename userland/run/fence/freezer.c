// SPDX-License-Identifier: GPL-2.0
/*
 * Up to version 255, systemd thaws a slice whenever it stops one of its scopes. While the slice is frozen, its
 * cgroup.freeze is therefore covered with a read-only mount.
 */
#include "userland/run/fence/freezer.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include "userland/lib/kernel/cgroup_files.h"
#include "userland/lib/kernel/cgroup_strays.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/run/system/cgroup.h"

static enum { FREEZER_UNKNOWN, FREEZER_THAWED, FREEZER_FROZEN } state;
static char slice[PATH_MAX], control[PATH_MAX + 16];

void freezer_init(void)
{
	snprintf(slice, sizeof(slice), "%s/" CGROUP_SLICE, cgroup_mount());
	snprintf(control, sizeof(control), "%s/cgroup.freeze", slice);
}

/* The mount is read-only before it is attached, so that its copies in other namespaces are too. */
static bool lock_control(void)
{
	_close_ int tree = open_tree(AT_FDCWD, control, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
	struct mount_attr read_only = {.attr_set = MOUNT_ATTR_RDONLY};

	return mount_setattr(tree, "", AT_EMPTY_PATH, &read_only, sizeof(read_only)) == 0 &&
	       move_mount(tree, "", AT_FDCWD, control, MOVE_MOUNT_F_EMPTY_PATH) == 0;
}

static void unlock_control(void)
{
	while (umount2(control, MNT_DETACH) == 0)
		;
}

/* The second write undoes a thaw that came before the lock. Returns 0 or -errno. */
static int freeze_and_lock(void)
{
	_close_ int fd = -1;

	mkdir(slice, 0755); /* the node's first application may be about to start */
	if (access(control, W_OK) < 0 && cgroup_shows(slice, "cgroup.freeze", "1"))
		return 0;
	unlock_control();
	fd = open(control, O_WRONLY | O_CLOEXEC);
	if (fd < 0 || write(fd, "1", 1) < 0)
		return -errno;
	if (!lock_control() && state != FREEZER_FROZEN)
		log_warn("cannot make %s read-only: %m; systemd may thaw the applications", control);
	return write(fd, "1", 1) < 0 ? -errno : 0;
}

void freezer_freeze(void)
{
	const int err = freeze_and_lock();

	cgroup_return_strays(cgroup_mount(), CGROUP_SLICE);
	if (err < 0)
		log_err("cannot write %s: %s", control, strerror(-err));
	else if (state != FREEZER_FROZEN)
		log_warn("the lease was not renewed: this node's applications are frozen");
	state = err < 0 ? FREEZER_UNKNOWN : FREEZER_FROZEN;
}

void freezer_thaw(void)
{
	int err;

	if (state == FREEZER_THAWED)
		return;
	unlock_control();
	err = cgroup_write(slice, "cgroup.freeze", "0");
	if (err < 0 && err != -ENOENT) {
		log_err("cannot write %s: %s", control, strerror(-err));
		return;
	}
	if (state == FREEZER_FROZEN)
		log_notice("this node's applications are no longer frozen");
	state = FREEZER_THAWED;
}

bool freezer_has_applications(void)
{
	return cgroup_shows(slice, "cgroup.events", "populated 1");
}

bool freezer_is_complete(void)
{
	return !freezer_has_applications() || cgroup_shows(slice, "cgroup.events", "frozen 1");
}
