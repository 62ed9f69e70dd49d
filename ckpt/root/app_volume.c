// SPDX-License-Identifier: GPL-2.0
#include "ckpt/root/app_volume.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/ext4.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>

#include "ckpt/root/volume.h"
#include "userland/lib/appfiles/parents.h"
#include "userland/lib/image/root.h"
#include "userland/lib/proto/volume.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/safe_path.h"

/* The whole file system stays mounted here, because an unmount would add an RCU grace period to the freeze. */
#define CONTENT VOLUME_MOUNT "/" VOLUME_CONTENT

struct app_volume app_volume;

static int failed(char error[CKPT_ERROR_MAX], const char *verb, int err)
{
	if (err < 0)
		snprintf(error, CKPT_ERROR_MAX, "cannot %s volume %s at %.800s: %s", verb, app_volume.name,
			 app_volume.place,
			 err == -ELOOP ? "the path contains a symlink that is not owned by root"
				       : strerror(-err));
	return err;
}

/* A new volume belongs to the program's user. An image has its own rules; see volume.h. */
static int adopt_if_new(void)
{
	struct stat st;

	if (image_root.file || !app_volume.uid || stat(CONTENT, &st) < 0 || st.st_uid ||
	    !is_empty_directory_at(AT_FDCWD, CONTENT))
		return 0;
	return chown(CONTENT, app_volume.uid, app_volume.gid) < 0 ? -errno : 0;
}

/*
 * The volume remembers the parents of its mount point, so that a start or a failover creates missing ones as private as
 * they were. A node on which they admit more users does not replace that description.
 */
static int open_place(void)
{
	static const char attribute[] = "trusted.netssi.parents";
	char text[4096], reason[PARENTS_TEXT_MAX], remedy[PARENTS_TEXT_MAX];
	const ssize_t len = image_root.file ? -1 : getxattr(VOLUME_MOUNT, attribute, text, sizeof(text));
	json_auto_t *stored = len > 0 ? json_loadb(text, (size_t)len, 0, nullptr) : nullptr, *now = nullptr;
	const bool applies = field_equals(stored, "path", app_volume.place);
	const int place = (applies ? parents_create(stored) : 0) ?: safe_path_open(app_volume.place, true);
	size_t size;

	if (place < 0 || image_root.file || (applies && parents_admit_more(stored, nullptr, reason, remedy)))
		return place;
	now = parents_describe(app_volume.place);
	json_object_del(now, "file"); /* the volume hides it */
	size = json_dumpb(now, text, sizeof(text), JSON_COMPACT);
	/* A temporary mount elsewhere leaves the description of private parents alone. */
	if (size <= sizeof(text) && !json_equal(now, stored) &&
	    (applies || json_array_size(json_object_get(now, "barriers"))))
		setxattr(VOLUME_MOUNT, attribute, text, size, 0);
	return place;
}

static int mount_content(void)
{
	_free_ char *device = realpath(volume_device_link(app_volume.name).path, nullptr);
	_close_ int place = -1, content = -1;
	char options[64] = VOLUME_MOUNT_OPTIONS; /* unless netd has chosen others */

	if (!device)
		return -errno;
	readlink(volume_link(app_volume.name, "options").path, options, sizeof(options) - 1);
	mkdir(VOLUME_MOUNT, 0700);
	if (mount(device, VOLUME_MOUNT, "ext4", VOLUME_MOUNT_FLAGS, options) < 0)
		return -errno;
	place = open_place();
	if (place < 0)
		return place;
	content = open_tree(AT_FDCWD, CONTENT, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_SYMLINK_NOFOLLOW);
	if (content < 0 ||
	    move_mount(content, "", place, "", MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH) < 0)
		return -errno;
	return adopt_if_new();
}

int app_volume_mount(char error[CKPT_ERROR_MAX])
{
	return app_volume.name ? failed(error, "mount", mount_content()) : 0;
}

/* FIFREEZE would do the same, but would leave the file system frozen if this process were killed. */
int app_volume_flush(bool empty_journal, char error[CKPT_ERROR_MAX])
{
	_close_ int fd = -1;

	if (!app_volume.name)
		return 0;
	fd = open(CONTENT, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0 || syncfs(fd) < 0 || (empty_journal && ioctl(fd, EXT4_IOC_CHECKPOINT, &(uint32_t){0}) < 0))
		return failed(error, "flush", -errno);
	return 0;
}

bool app_volume_has_device_number(dev_t device)
{
	struct stat st;

	if (!app_volume.name)
		return false;
	if (stat(volume_device_link(app_volume.name).path, &st) == 0)
		return st.st_rdev == device;
	return stat(CONTENT, &st) == 0 && st.st_dev == device; /* a sandbox hides the device */
}

static int percent(uint64_t available, uint64_t total)
{
	return 100 - (int)(available * 100 / MAX(total, 1));
}

int app_volume_used_percent(pid_t pid)
{
	_close_ int root = -1, place = -1;
	struct statvfs fs;
	struct stat st;
	char path[32];

	snprintf(path, sizeof(path), "/proc/%d/root", pid);
	root = open(path, O_PATH | O_CLOEXEC);
	place = root < 0 ? -ESRCH : image_open(root, app_volume.place, O_PATH);
	if (place < 0)
		return place == -ENOENT ? -ENXIO : place;
	if (fstat(place, &st) < 0 || fstatvfs(place, &fs) < 0)
		return -errno;
	return app_volume_has_device_number(st.st_dev)
		       ? MAX(percent(fs.f_bavail, fs.f_blocks), percent(fs.f_favail, fs.f_files))
		       : -ENXIO;
}
