// SPDX-License-Identifier: GPL-2.0
/* See preallocated.h. */
#include "ckpt/datadir/preallocated.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <linux/mman.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>

#include "userland/lib/util/cleanup.h"

#define SYSCALL_CACHESTAT 451 /* on all architectures; older headers lack it */
#define EXTENTS		  64
#define OFFSET_MAX	  (1ULL << 46)

/* ---- source ---- */

struct writer {
	int images, file;
	const char *list, *name;
	FILE *out;
	uint64_t start, end; /* the range that is not written yet */
	int err;
};

static void flush_range(struct writer *w)
{
	int fd;

	if (w->start == w->end || w->err)
		return;
	fd = w->out ? -1 : openat(w->images, w->list, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
	w->out = fd < 0 ? w->out : fdopen(fd, "a");
	if (!w->out ||
	    fprintf(w->out, "%" PRIu64 " %" PRIu64 " %s%c", w->start, w->end - w->start, w->name, 0) < 0)
		w->err = -errno;
}

static void add_range(struct writer *w, uint64_t start, uint64_t end)
{
	if (start != w->end) {
		flush_range(w);
		w->start = start;
	}
	w->end = end;
}

static void find_unwritten_extents(struct writer *w)
{
	_free_ struct fiemap *map = must(calloc(1, sizeof(*map) + EXTENTS * sizeof(*map->fm_extents)));

	map->fm_length = FIEMAP_MAX_OFFSET;
	map->fm_extent_count = EXTENTS;
	while (ioctl(w->file, FS_IOC_FIEMAP, map) == 0 && map->fm_mapped_extents) {
		for (const struct fiemap_extent *e = map->fm_extents;
		     e < map->fm_extents + map->fm_mapped_extents; e++) {
			map->fm_start = e->fe_logical + e->fe_length;
			if (e->fe_flags & FIEMAP_EXTENT_UNWRITTEN)
				add_range(w, e->fe_logical, map->fm_start);
		}
	}
}

/* The kernel only counts the pages in a range, so a mixed range is halved. Returns false before Linux 6.5. */
static bool find_pages(struct writer *w, uint64_t start, uint64_t end)
{
	const uint64_t page = (uint64_t)getpagesize(), pages = (end - start) / page;
	const uint64_t middle = start + pages / 2 * page;
	struct cachestat counts;

	if (syscall(SYSCALL_CACHESTAT, w->file, &(struct cachestat_range){start, end - start}, &counts, 0) <
	    0)
		return false;
	if (counts.nr_cache >= pages)
		add_range(w, start, end);
	else if (counts.nr_cache)
		return find_pages(w, start, middle) && find_pages(w, middle, end);
	return true;
}

static bool find_pages_in_holes(struct writer *w, uint64_t size)
{
	const uint64_t page = (uint64_t)getpagesize();

	for (off_t at = 0; at >= 0;) {
		const off_t hole = lseek(w->file, at, SEEK_HOLE);
		const uint64_t start = ((hole < 0 ? size : (uint64_t)hole) + page - 1) / page * page;

		at = lseek(w->file, (off_t)start, SEEK_DATA);
		if (start < OFFSET_MAX && !find_pages(w, start, at < 0 ? OFFSET_MAX : (uint64_t)at))
			return false;
	}
	return true;
}

int fallocated_ranges_save(int images, const char *list, int file, const char *name)
{
	struct writer w = {images, file, list, name};
	struct statfs fs;
	struct stat st;

	if (fstat(file, &st) < 0 || fstatfs(file, &fs) < 0 || !S_ISREG(st.st_mode) || !st.st_blocks)
		return 0;
	/* An older kernel reveals only a file that is allocated completely. */
	if (fs.f_type != TMPFS_MAGIC)
		find_unwritten_extents(&w);
	else if (!find_pages_in_holes(&w, (uint64_t)st.st_size) && st.st_blocks * S_BLKSIZE >= st.st_size)
		add_range(&w, 0, (uint64_t)st.st_blocks * S_BLKSIZE);
	flush_range(&w);
	return w.out && fclose(w.out) != 0 ? -errno : w.err;
}

/* ---- target ---- */

/* Some file systems cannot reserve space, and F_SEAL_GROW forbids it after the end of the file. */
static int reserve_range(int file, off_t start, off_t bytes)
{
	struct stat st;
	int err;

	if (fstat(file, &st) < 0 || !S_ISREG(st.st_mode))
		return -EBADMSG;
	if (fcntl(file, F_GET_SEALS) > 0 && fcntl(file, F_GET_SEALS) & F_SEAL_GROW &&
	    bytes > st.st_size - start)
		bytes = st.st_size - start;
	err = bytes > 0 ? (int)TEMP_FAILURE_RETRY(fallocate(file, FALLOC_FL_KEEP_SIZE, start, bytes)) : 0;
	if (err < 0)
		return errno == EOPNOTSUPP ? 0 : -errno;
	return futimens(file, (struct timespec[]){{.tv_nsec = UTIME_OMIT}, st.st_mtim}) < 0 ? -errno : 0;
}

static int restore_entry(const char *entry, preallocated_open_fn *open_file, void *arg)
{
	_close_ int file = -1;
	int64_t start, bytes;
	int name = 0;

	if (sscanf(entry, "%" SCNd64 " %" SCNd64 "%n", &start, &bytes, &name) != 2 || entry[name] != ' ' ||
	    start < 0)
		return -EBADMSG;
	file = open_file(arg, entry + name + 1);
	return file < 0 ? 0 : reserve_range(file, start, bytes);
}

int fallocated_ranges_restore(int images, const char *list, preallocated_open_fn *open_file, void *arg)
{
	const int fd = openat(images, list, O_RDONLY | O_CLOEXEC);
	_fclose_ FILE *in = fd < 0 ? nullptr : must(fdopen(fd, "r"));
	_free_ char *entry = nullptr;
	size_t size = 0;
	int err = in || errno == ENOENT ? 0 : -errno;

	while (in && !err && getdelim(&entry, &size, 0, in) > 0)
		err = restore_entry(entry, open_file, arg);
	return err;
}
