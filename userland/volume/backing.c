// SPDX-License-Identifier: GPL-2.0
/*
 * The storage of a copy. Its directory has the files `data`, which is the image or a symlink to the block device, and
 * `meta`, DRBD's metadata. `meta` is created last, so a copy without it is incomplete. evidence.c adds the file `generation`.
 */
#include <linux/fs.h>
#include <linux/loop.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "userland/lib/kernel/storage/loop_device.h"
#include "volume.h"

#define RESERVE_BYTES  (256LL << 20) /* stays free, because the Raft log may be on the same file system */
#define BLKID_NOTHING  2
#define ALLOCATE_BYTES (1ULL << 30) /* at a time, because the file's other writers wait meanwhile */

struct volume_path backing_file(const struct volume_order *o, const char *name)
{
	struct volume_path p;

	snprintf(p.path, sizeof(p.path), VOLUME_STATE_DIR "/%s.%016llx/%s", o->name,
		 (unsigned long long)o->id, name);
	return p;
}

static bool exists(const struct volume_order *o, const char *name)
{
	struct stat st;

	return lstat(backing_file(o, name).path, &st) == 0 || errno != ENOENT;
}

static int sync_path(const char *path)
{
	_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);

	return fd < 0 || fsync(fd) < 0 ? fail("cannot flush %s: %m", path) : 0;
}

static int64_t size_of(const char *path)
{
	_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);

	return fd < 0 ? fail("cannot open %s: %m", path) : lseek(fd, 0, SEEK_END);
}

/* ---- space ---- */

static int64_t free_bytes(void)
{
	struct statvfs fs;

	mkdir(VOLUME_STATE_DIR, 0700);
	if (statvfs(VOLUME_STATE_DIR, &fs) < 0)
		return fail("cannot use " VOLUME_STATE_DIR ": %m");
	return MAX((int64_t)(fs.f_bavail * fs.f_frsize) - RESERVE_BYTES, 0);
}

static int check_blank(const char *device)
{
	struct stat st;
	int fd;

	if (stat(device, &st) < 0 || !S_ISBLK(st.st_mode))
		return fail("%s is not a block device; `lsblk -p` lists them", device);
	fd = open(device, O_RDONLY | O_EXCL | O_CLOEXEC);
	if (fd < 0)
		return fail("cannot use %s: %m", device);
	close(fd);
	if (tool_status(WORDS("blkid", "--probe", device)) != BLKID_NOTHING)
		return fail("%s is not empty; if its content is not needed, clear it with `wipefs -a`",
			    device);
	return 0;
}

int64_t backing_room(const struct volume_order *o)
{
	struct stat st = {0};
	int64_t room;

	if (*o->device)
		return !filesystem_belongs(o->device, o->id) && check_blank(o->device) ? -1
										       : size_of(o->device);
	room = free_bytes();
	lstat(backing_file(o, "data").path, &st);
	return room < 0 ? -1 : room + st.st_blocks * S_BLKSIZE;
}

static int check_room(const struct volume_order *o)
{
	const int64_t room = backing_room(o);

	if (room >= (int64_t)o->bytes)
		return 0;
	return fail("%s has room for only %lld MiB", *o->device ? o->device : VOLUME_STATE_DIR,
		    (long long)room / (1 << 20));
}

/* A write to an allocated file cannot fail because the node's disk is full. */
static int allocate(const char *path, uint64_t bytes)
{
	_close_ int fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	int err = fd < 0 ? errno : 0;

	for (uint64_t at = 0; !err && at < bytes; at += ALLOCATE_BYTES)
		err = posix_fallocate(fd, (off_t)at, (off_t)MIN(bytes - at, ALLOCATE_BYTES));
	return err ? fail("cannot allocate %s: %s", path, strerror(err)) : sync_path(path);
}

int backing_allocate(const struct volume_order *o)
{
	return *o->device ? 0 : allocate(backing_file(o, "data").path, o->bytes);
}

/* ---- devices ---- */

/* Points the symlink NUMBER.SUFFIX to a block device for `path`. A loop device stays open until the exit. */
static int provide(const struct volume_order *o, const char *path, const char *suffix)
{
	_close_ int fd = open(path, O_RDWR | O_CLOEXEC);
	char device[LOOP_DEVICE_SIZE];
	struct stat st;
	int loop;

	if (fd < 0 || fstat(fd, &st) < 0)
		return fail("cannot open %s: %m", path);
	if (S_ISBLK(st.st_mode))
		return replace_symlink(path, volume_run_file(o->number, suffix).path);
	fcntl(fd, F_SETFL, O_DIRECT); /* avoids a second page cache, if the file system supports it */
	loop = loop_device_open(fd, O_RDWR, device);
	if (loop < 0)
		return fail("cannot create a loop device: %s", strerror(-loop));
	return replace_symlink(device, volume_run_file(o->number, suffix).path);
}

/* The kernel chooses the sector size of a loop device from the disk below its file. */
int backing_sector_bytes(const struct volume_order *o)
{
	_close_ int fd = *o->device ? open(o->device, O_RDONLY | O_CLOEXEC)
				    : open(VOLUME_STATE_DIR, O_RDWR | O_TMPFILE | O_CLOEXEC, 0600);
	_close_ int loop = -1;
	int bytes = 0;

	fcntl(fd, F_SETFL, O_DIRECT);
	if (fd >= 0 && !*o->device)
		loop = loop_device_open(fd, O_RDWR, (char[LOOP_DEVICE_SIZE]){""});
	ioctl(*o->device ? fd : loop, BLKSSZGET, &bytes);
	return bytes;
}

/* `option` may be NULL. */
static int drbdmeta(const struct volume_order *o, const char *command, const char *option)
{
	return tool_run(WORDS("drbdmeta", "--force", drbd_device(o->number).path, "v08",
			      volume_run_file(o->number, "meta").path, "flex-external", command, option));
}

/* By default, DRBD splits all requests into 4 KiB until it has met a peer, which a single copy never does. */
static int create_meta(const struct volume_order *o)
{
	const struct volume_path fresh = backing_file(o, "meta.new");

	unlink(fresh.path);
	if (allocate(fresh.path, metadata_bytes(o->bytes)) || provide(o, fresh.path, "meta") ||
	    drbdmeta(o, "create-md", "--peer-max-bio-size=1048576") ||
	    (o->base ? metadata_seed_without_gaps(o, fresh.path)
		     : o->seeded && !*o->device && metadata_seed(o, fresh.path)) ||
	    allocate(fresh.path, metadata_bytes(o->bytes)))
		return -1;
	if (rename(fresh.path, backing_file(o, "meta").path) < 0)
		return fail("cannot rename %s: %m", fresh.path);
	return sync_path(backing_file(o, "").path) ?: sync_path(VOLUME_STATE_DIR);
}

/* A mirror gets a small file system, whose UUID identifies the copy until the content has arrived. */
static int create_data(const struct volume_order *o)
{
	const struct volume_path data = backing_file(o, "data");

	if (*o->device ? replace_symlink(o->device, data.path) : backing_allocate(o))
		return -1;
	if (!o->owner)
		return filesystem_belongs(data.path, o->id)
			       ? 0
			       : filesystem_make(data.path, o->id, VOLUME_BYTES_MIN);
	if (filesystem_make(data.path, o->id, o->bytes) || provide(o, data.path, "data"))
		return -1;
	return filesystem_fill(volume_run_file(o->number, "data").path, o->from);
}

/* A mirror keeps the blocks of an earlier copy, which then need not be sent. */
int backing_create(const struct volume_order *o)
{
	char device[VOLUME_DEVICE_SIZE] = "";

	if (o->owner && exists(o, "meta"))
		return 0;
	readlink(backing_file(o, "data").path, device, sizeof(device) - 1);
	if ((strcmp(device, o->device) != 0 && backing_erase(o)) || check_room(o))
		return -1;
	mkdir(backing_file(o, "").path, 0700);
	unlink(backing_file(o, "meta").path);
	unlink(backing_file(o, "generation").path);
	/* mkfs and drbdmeta may punch holes, so both files are allocated again afterwards. */
	return sync_path(backing_file(o, "").path) ?: create_data(o) ?: backing_allocate(o) ?: create_meta(o);
}

static int64_t damaged(const char *path, const char *how)
{
	fail("%s %s", path, how);
	return -VOLUME_EXIT_DAMAGED;
}

/* Returns the size that the metadata records. The order can name a larger size, to which the copy has yet to grow. */
static int64_t check_files(const struct volume_order *o)
{
	const struct volume_path data = backing_file(o, "data"), meta = backing_file(o, "meta");
	const char *shown = *o->device ? o->device : data.path;
	uint8_t block[FS_BLOCK];
	struct superblock fs;
	uint64_t bytes;

	if (!filesystem_read(data.path, &fs))
		return fail("cannot read %s: %m", shown);
	if (fs.id != o->id) /* the names of block devices can change at a reboot */
		return *o->device ? fail("%s does not contain this volume", shown)
				  : damaged(shown, "does not contain this volume");
	if (!read_first_block(meta.path, block))
		return fail("cannot read %s: %m", meta.path);
	if (!metadata_is_valid(block))
		return damaged(meta.path, "is not DRBD's metadata");
	bytes = metadata_copy_bytes(block, o->bytes_before);
	if (bytes < o->bytes_before || size_of(data.path) < (int64_t)bytes)
		return damaged(shown, "is smaller than the volume");
	return (int64_t)bytes;
}

int64_t backing_open(const struct volume_order *o)
{
	int64_t bytes;

	if (o->stale && (!exists(o, "data") || !exists(o, "meta")) && backing_create(o))
		return -1;
	bytes = check_files(o);
	if (bytes < 0)
		return bytes;
	if (provide(o, backing_file(o, "data").path, "data") ||
	    provide(o, backing_file(o, "meta").path, "meta") || drbdmeta(o, "apply-al", nullptr))
		return -1;
	return bytes;
}

int backing_flush(unsigned int number)
{
	return sync_path(volume_run_file(number, "data").path);
}

static int update_loop(const struct volume_order *o, const char *suffix)
{
	_close_ int fd = open(volume_run_file(o->number, suffix).path, O_RDONLY | O_CLOEXEC);

	return fd < 0 || ioctl(fd, LOOP_SET_CAPACITY, 0) < 0 ? fail("cannot resize a loop device: %m") : 0;
}

int backing_grow(const struct volume_order *o)
{
	if (size_of(backing_file(o, "data").path) < (int64_t)o->bytes && check_room(o))
		return -1;
	if (allocate(backing_file(o, "meta").path, metadata_bytes(o->bytes)) || update_loop(o, "meta"))
		return -1;
	return *o->device ? 0 : backing_allocate(o) ?: update_loop(o, "data");
}

/* DRBD would mark the added space, so its device is created again. The open files keep the loop devices meanwhile. */
int backing_resize_mirror(const struct volume_order *o)
{
	const struct volume_path meta = volume_run_file(o->number, "meta");
	_close_ int data_fd = open(volume_run_file(o->number, "data").path, O_RDONLY | O_CLOEXEC);
	_close_ int meta_fd = open(meta.path, O_RDONLY | O_CLOEXEC);

	return drbd_down(o->number) ?: drbdmeta(o, "apply-al", nullptr) ?: metadata_grow(meta.path, o->bytes) ?: drbd_attach(o->number, o->bytes);
}

bool backing_undo_growth(const struct volume_order *o)
{
	const struct volume_path data = backing_file(o, "data");
	const int64_t before = (int64_t)o->bytes_before;

	return size_of(drbd_device(o->number).path) == before &&
	       (*o->device || size_of(data.path) == before || truncate(data.path, before) == 0);
}

int backing_erase(const struct volume_order *o)
{
	const struct volume_path data = backing_file(o, "data");
	struct stat st;

	if (stat(data.path, &st) == 0 && S_ISBLK(st.st_mode) && filesystem_belongs(data.path, o->id) &&
	    tool_run(WORDS("wipefs", "--all", data.path)))
		return -1;
	unlink(backing_file(o, "meta").path);
	unlink(backing_file(o, "meta.new").path);
	unlink(backing_file(o, "generation").path);
	versions_remove(o, UINT32_MAX);
	unlink(data.path);
	return rmdir(backing_file(o, "").path) < 0 && errno != ENOENT
		       ? fail("cannot remove %s: %m", backing_file(o, "").path)
		       : 0;
}
