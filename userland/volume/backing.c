// SPDX-License-Identifier: GPL-2.0
/*
 * The storage of a copy. Its directory has the files `data`, which is the image or a symlink to the block device, and
 * `meta`, DRBD's metadata. `meta` is created last, so a copy without it is incomplete.
 */
#include <linux/loop.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "userland/lib/kernel/loop_device.h"
#include "volume.h"

#define RESERVE_BYTES (256LL << 20) /* stays free, because the Raft log may be on the same file system */
#define BLKID_NOTHING 2

static struct volume_path file_of(const struct volume_order *o, const char *name)
{
	struct volume_path p;

	snprintf(p.path, sizeof(p.path), VOLUME_STATE_DIR "/%s.%016llx/%s", o->name,
		 (unsigned long long)o->id, name);
	return p;
}

static bool exists(const struct volume_order *o, const char *name)
{
	struct stat st;

	return lstat(file_of(o, name).path, &st) == 0 || errno != ENOENT;
}

/* One bit for each 4 KiB, and the activity log. */
static uint64_t meta_bytes(uint64_t bytes)
{
	return roundup(bytes >> 15, 1 << 20) + (1 << 20);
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
	lstat(file_of(o, "data").path, &st);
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
	int err = fd < 0 ? errno : posix_fallocate(fd, 0, (off_t)bytes);

	return err ? fail("cannot allocate %s: %s", path, strerror(err)) : sync_path(path);
}

static int allocate_data(const struct volume_order *o)
{
	return *o->device ? 0 : allocate(file_of(o, "data").path, o->bytes);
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

/* `option` may be NULL. */
static int drbdmeta(const struct volume_order *o, const char *command, const char *option)
{
	return tool_run(WORDS("drbdmeta", "--force", drbd_device(o->number).path, "v08",
			      volume_run_file(o->number, "meta").path, "flex-external", command, option));
}

/* By default, DRBD splits all requests into 4 KiB until it has met a peer, which a single copy never does. */
static int create_meta(const struct volume_order *o)
{
	const struct volume_path fresh = file_of(o, "meta.new");

	unlink(fresh.path);
	if (allocate(fresh.path, meta_bytes(o->bytes)) || provide(o, fresh.path, "meta") ||
	    drbdmeta(o, "create-md", "--peer-max-bio-size=1048576") ||
	    allocate(fresh.path, meta_bytes(o->bytes)))
		return -1;
	if (rename(fresh.path, file_of(o, "meta").path) < 0)
		return fail("cannot rename %s: %m", fresh.path);
	return sync_path(file_of(o, "").path) ?: sync_path(VOLUME_STATE_DIR);
}

/* A mirror gets a small file system, whose UUID identifies the copy until the content has arrived. */
static int create_data(const struct volume_order *o)
{
	const struct volume_path data = file_of(o, "data");

	if (*o->device ? replace_symlink(o->device, data.path) : allocate_data(o))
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
	readlink(file_of(o, "data").path, device, sizeof(device) - 1);
	if ((strcmp(device, o->device) != 0 && backing_erase(o)) || check_room(o))
		return -1;
	mkdir(file_of(o, "").path, 0700);
	unlink(file_of(o, "meta").path);
	/* mkfs and drbdmeta may punch holes, so both files are allocated again afterwards. */
	return sync_path(file_of(o, "").path) ?: create_data(o) ?: allocate_data(o) ?: create_meta(o);
}

int64_t backing_open(const struct volume_order *o)
{
	const struct volume_path data = file_of(o, "data");
	int64_t size;

	if (o->stale && (!exists(o, "data") || !exists(o, "meta")) && backing_create(o))
		return -1;
	size = size_of(data.path);
	if (size < 0)
		return -1;
	/* The names of block devices can change at a reboot. */
	if (!filesystem_belongs(data.path, o->id))
		return fail("%s cannot be read, or does not contain this volume",
			    *o->device ? o->device : data.path);
	if (provide(o, data.path, "data") || provide(o, file_of(o, "meta").path, "meta") ||
	    drbdmeta(o, "apply-al", NULL))
		return -1;
	/* After an interrupted growth, the metadata may cover less than the order names. */
	size = MIN(size, (size_of(file_of(o, "meta").path) - (1 << 20)) << 15);
	return MIN(size, (int64_t)o->bytes);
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
	if (size_of(file_of(o, "data").path) < (int64_t)o->bytes && check_room(o))
		return -1;
	if (allocate(file_of(o, "meta").path, meta_bytes(o->bytes)) || update_loop(o, "meta"))
		return -1;
	return *o->device ? 0 : allocate_data(o) ?: update_loop(o, "data");
}

bool backing_undo_growth(const struct volume_order *o)
{
	const struct volume_path data = file_of(o, "data");
	const int64_t before = (int64_t)o->bytes_before;

	return size_of(drbd_device(o->number).path) == before &&
	       (*o->device || size_of(data.path) == before || truncate(data.path, before) == 0);
}

int backing_erase(const struct volume_order *o)
{
	const struct volume_path data = file_of(o, "data");
	struct stat st;

	if (stat(data.path, &st) == 0 && S_ISBLK(st.st_mode) && filesystem_belongs(data.path, o->id) &&
	    tool_run(WORDS("wipefs", "--all", data.path)))
		return -1;
	unlink(file_of(o, "meta").path);
	unlink(file_of(o, "meta.new").path);
	unlink(data.path);
	return rmdir(file_of(o, "").path) < 0 && errno != ENOENT
		       ? fail("cannot remove %s: %m", file_of(o, "").path)
		       : 0;
}
