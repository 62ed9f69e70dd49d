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
#define CONTENT	    VOLUME_MOUNT "/" VOLUME_CONTENT

#define STATE_HAS_ERRORS 2
#define FSCK_UNCORRECTED 4 /* and all higher exit statuses */

/* Offsets in the first block. The fields are little-endian, except for the second half of the UUID. */
enum { AT_STATE = 0x43a, AT_ID = 0x470, AT_WRITTEN = 0x578 };

static uint64_t field_at(const uint8_t *block, size_t offset)
{
	uint64_t value;

	memcpy(&value, block + offset, sizeof(value));
	return le64toh(value);
}

bool filesystem_read(const char *path, struct superblock *out)
{
	uint8_t block[FS_BLOCK];

	if (!read_first_block(path, block))
		return false;
	out->id = __builtin_bswap64(field_at(block, AT_ID));
	out->written_kib = field_at(block, AT_WRITTEN);
	out->has_errors = field_at(block, AT_STATE) & STATE_HAS_ERRORS;
	return true;
}

bool filesystem_belongs(const char *path, uint64_t id)
{
	struct superblock fs;

	return filesystem_read(path, &fs) && fs.id == id;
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

/* Returns the root directory or -1, and prints nothing. The mount ends with this process. */
static int open_root(const char *device)
{
	mkdir(VOLUME_MOUNT, 0700);
	if (unshare(CLONE_NEWNS) < 0 || mount(nullptr, "/", nullptr, MS_REC | MS_SLAVE, nullptr) < 0 ||
	    mount(device, VOLUME_MOUNT, "ext4", MS_NODEV | MS_NOSUID, VOLUME_MOUNT_OPTIONS) < 0)
		return -1;
	return open(VOLUME_MOUNT, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static int mount_privately(const char *device)
{
	const int root = open_root(device);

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

/* Returns 0, -VOLUME_EXIT_DAMAGED without a message if the content is at fault, or -1. */
static int test_mount(const char *device)
{
	const int root = open_root(device);
	const int err = root < 0 || access(CONTENT, F_OK) < 0 ? errno : 0;

	if (root >= 0)
		close(root);
	umount(VOLUME_MOUNT);
	if (err == EINVAL || err == EUCLEAN || err == EBADMSG || (err == ENOENT && root >= 0))
		return -VOLUME_EXIT_DAMAGED;
	return err ? fail("cannot mount the file system: %s", strerror(err)) : 0;
}

static int repair(const char *device)
{
	if (tool_status(WORDS("e2fsck", "-p", "-f", device)) >= FSCK_UNCORRECTED || test_mount(device))
		return fail("a repair of the file system could delete files; back up the copy and run "
			    "`e2fsck %s` on "
			    "that node, or see `netctl volume revert --help`",
			    device);
	return puts("e2fsck has repaired the file system") < 0 ? -1 : 0;
}

int filesystem_try(const struct volume_order *o)
{
	const struct volume_path device = drbd_device(o->number);
	struct superblock fs = {0};
	int err;

	filesystem_read(device.path, &fs);
	err = o->owner && fs.has_errors ? -VOLUME_EXIT_DAMAGED : test_mount(device.path);
	if (err != -VOLUME_EXIT_DAMAGED)
		return err;
	if (o->owner)
		return repair(device.path);
	fail("the copy's file system cannot be mounted; see `dmesg`");
	return err;
}

int filesystem_checkpoint(unsigned int number)
{
	_close_ int root = mount_privately(drbd_device(number).path);

	if (root < 0)
		return -1;
	return ioctl(root, EXT4_IOC_CHECKPOINT, &(uint32_t){0}) < 0 ? fail("cannot write the journal: %m")
								    : unmount(take_fd(root));
}

int filesystem_use_barriers(unsigned int number)
{
	_close_ int root = -1, context = -1;
	char options[48];

	snprintf(options, sizeof(options), "/proc/fs/ext4/drbd%u/options", number);
	if (!file_contains(options, "nobarrier"))
		return 0;
	root = mount_privately(drbd_device(number).path);
	context = fspick(root, "", FSPICK_EMPTY_PATH | FSPICK_CLOEXEC);
	if (fsconfig(context, FSCONFIG_SET_FLAG, "barrier", nullptr, 0) < 0 ||
	    fsconfig(context, FSCONFIG_CMD_RECONFIGURE, nullptr, nullptr, 0) < 0)
		return fail("cannot turn on the file system's barriers: %m");
	return 0;
}
