// SPDX-License-Identifier: GPL-2.0
/* The ext4 file system of a volume. Its UUID ends with the volume's ID. */
#include <endian.h>
#include <linux/ext4.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include "volume.h"

#define UUID_PREFIX "6e657473-7369-8000"
#define ID_OFFSET   (1024 + 0x68 + 8) /* the second half of the superblock's UUID */
#define CONTENT	    VOLUME_MOUNT "/" VOLUME_CONTENT

bool filesystem_belongs(const char *path, uint64_t id)
{
	_close_ int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	uint64_t found;

	return pread(fd, &found, sizeof(found), ID_OFFSET) == sizeof(found) && be64toh(found) == id;
}

/* Lazy initialization would punch holes into the image, and would write to both copies for a long time. */
int filesystem_make(const char *path, uint64_t id, uint64_t bytes)
{
	char uuid[40], blocks[24];

	snprintf(uuid, sizeof(uuid), UUID_PREFIX "-%04x-%012llx", (unsigned int)(id >> 48),
		 id & 0xffffffffffffULL);
	snprintf(blocks, sizeof(blocks), "%llu", (unsigned long long)bytes / FS_BLOCK);
	return tool_run(WORDS("mkfs.ext4", "-q", "-F", "-b", "4096", "-m", "0", "-e", "remount-ro", "-U",
			      uuid, "-E", "nodiscard,lazy_itable_init=0,lazy_journal_init=0", path, blocks));
}

/* Returns the root directory or -1. The mount ends with this process. */
static int mount_privately(const char *device)
{
	int root = -1;

	mkdir(VOLUME_MOUNT, 0700);
	if (unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) == 0 &&
	    mount(device, VOLUME_MOUNT, "ext4", MS_NODEV | MS_NOSUID, VOLUME_MOUNT_OPTIONS) == 0)
		root = open(VOLUME_MOUNT, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return root < 0 ? fail("cannot mount the file system: %m") : root;
}

static int unmount(int root)
{
	return syncfs(root) < 0 || close(root) < 0 || umount(VOLUME_MOUNT) < 0
		       ? fail("cannot write the file system: %m")
		       : 0;
}

/* With -a alone, cp ignores extended attributes that it cannot copy. */
static int copy_files(const char *from)
{
	if (!tool_status(WORDS("cp", "-a", "-H", "--preserve=xattr", "--sparse=auto", "--", from, CONTENT)))
		return 0;
	return strstr(tool_last_line(), strerror(ENOSPC))
		       ? fail("the files of %.128s do not fit; use a larger --size", from)
		       : fail("cp failed: %s", tool_last_line());
}

int filesystem_fill(const char *device, const char *from)
{
	_close_ int root = mount_privately(device);

	if (root < 0)
		return -1;
	if (!*from && mkdir(CONTENT, 0755) < 0)
		return fail("cannot create a directory in the file system: %m");
	return *from && copy_files(from) ? -1 : unmount(take_fd(root));
}

int filesystem_grow(const char *device, uint64_t bytes)
{
	_close_ int root = mount_privately(device);
	uint64_t blocks = bytes / FS_BLOCK;

	if (root < 0)
		return -1;
	return ioctl(root, EXT4_IOC_RESIZE_FS, &blocks) < 0 ? fail("cannot grow the file system: %m")
							    : unmount(take_fd(root));
}
