// SPDX-License-Identifier: GPL-2.0
/*
 * Preserves preallocated space, which databases reserve so that a later write cannot fail with ENOSPC. The
 * copy of such a file is sparse, because unwritten extents read as holes. The list data-N.space therefore has
 * an entry "BYTES PATH\0" for each file that the source has allocated completely.
 */
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <inttypes.h>
#include <limits.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>

#include "ckpt/datadir/data_int.h"
#include "userland/lib/util/cleanup.h"

#define DEPTH 16 /* directories that nftw() keeps open */

static void space_path(char out[PATH_MAX], const char *images, int i)
{
	snprintf(out, PATH_MAX, "%s/data-%d.space", images, i);
}

/* ---- source ---- */

/* Excess blocks can also be parity, as on ZFS, or the speculative preallocation of XFS. */
static bool excess_is_reserved(int fd)
{
	struct fsxattr attr;
	struct statfs fs;

	if (fd < 0 || fstatfs(fd, &fs) < 0)
		return false;
	if (fs.f_type == XFS_SUPER_MAGIC)
		return ioctl(fd, FS_IOC_FSGETXATTR, &attr) == 0 && attr.fsx_xflags & FS_XFLAG_PREALLOC;
	return fs.f_type == EXT4_SUPER_MAGIC || fs.f_type == BTRFS_SUPER_MAGIC || fs.f_type == TMPFS_MAGIC ||
	       fs.f_type == F2FS_SUPER_MAGIC || fs.f_type == OVERLAYFS_SUPER_MAGIC;
}

static bool is_allocated(uint64_t size, uint64_t allocated)
{
	return allocated >= size && allocated >= DATA_SLACK(0);
}

uint64_t data_file_get_bytes_to_preallocate(int fd, uint64_t size, uint64_t allocated)
{
	if (!is_allocated(size, allocated))
		return 0;
	return allocated >= size + DATA_SLACK(size) && excess_is_reserved(fd) ? allocated : size;
}

void data_prealloc_list_add_file(struct data_prealloc_list_writer *s, const char *path, uint64_t size,
				 uint64_t allocated)
{
	_close_ int fd = -1;
	char list[PATH_MAX];

	if (!is_allocated(size, allocated) || s->failed)
		return;
	fd = data_dir_open_regular_file(s->dir, path, O_RDONLY);
	allocated = data_file_get_bytes_to_preallocate(fd, size, allocated);
	space_path(list, s->images, s->i);
	s->out = s->out ?: fopen(list, "we");
	s->failed = !s->out || fprintf(s->out, "%" PRIu64 " %s%c", allocated, path, 0) < 0;
}

int data_prealloc_list_close(struct data_prealloc_list_writer *s)
{
	return (s->out && fclose(s->out) != 0) || s->failed ? -ENOSPC : 0;
}

static struct {
	struct data_prealloc_list_writer space;
	size_t prefix;
} walk; /* static, because nftw() passes no argument */

static int put_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
	if (type == FTW_F && S_ISREG(st->st_mode))
		data_prealloc_list_add_file(&walk.space, path + walk.prefix, (uint64_t)st->st_size,
					    (uint64_t)st->st_blocks * S_BLKSIZE);
	return 0;
}

int data_prealloc_list_write_for_whole_dir(const char *images, int i, int dir)
{
	char top[64];
	int err;

	walk.prefix = (size_t)snprintf(top, sizeof(top), "/proc/self/fd/%d/.", dir) + 1;
	walk.space = (struct data_prealloc_list_writer){.images = images, .i = i, .dir = dir};
	err = nftw(top, put_entry, DEPTH, FTW_PHYS) < 0 ? -errno : 0;
	return data_prealloc_list_close(&walk.space) ?: err;
}

/* ---- target ---- */

/* A file is missing if it vanished during pre-copy. Some file systems cannot reserve space at all. */
static int reserve(int into, const char *path, off_t bytes)
{
	_close_ int fd = data_dir_open_regular_file(into, path, O_WRONLY);
	struct stat st;

	if (fd < 0 || fstat(fd, &st) < 0 || (bytes <= st.st_size && lseek(fd, 0, SEEK_HOLE) >= bytes))
		return 0;
	if (fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, bytes) < 0)
		return errno == EOPNOTSUPP ? 0 : -errno;
	return futimens(fd, (struct timespec[]){{.tv_nsec = UTIME_OMIT}, st.st_mtim}) < 0 ? -errno : 0;
}

int data_prealloc_list_apply(const char *images, int i, int into)
{
	char list[PATH_MAX], *path;
	_free_ char *entry = nullptr;
	size_t room = 0;
	int err = 0;
	FILE *in;

	space_path(list, images, i);
	in = fopen(list, "re");
	if (!in)
		return errno == ENOENT ? 0 : -errno;
	while (!err && getdelim(&entry, &room, 0, in) > 0) {
		off_t bytes = strtoll(entry, &path, 10);

		err = *path != ' ' || bytes < 0 ? -EBADMSG : bytes ? reserve(into, path + 1, bytes) : 0;
	}
	fclose(in);
	unlink(list);
	return err;
}
