// SPDX-License-Identifier: GPL-2.0
/*
 * Reads and writes the fast path's image. This file is also part of the library that is preloaded into CRIU.
 */
#include "ckpt/fastpath/image.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/kcmp.h>
#include <stdio.h>
#include <stdckdint.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"

static const size_t element_size[FASTPATH_SECTIONS] = {
	[FASTPATH_PROFILE] = sizeof(struct fastpath_sockopt_set),
	[FASTPATH_CONNECTION] = sizeof(struct fastpath_image_tcp_connection),
	[FASTPATH_FD] = sizeof(struct fastpath_image_fd),
	[FASTPATH_ENTRY] = sizeof(struct fastpath_image_epoll_entry),
	[FASTPATH_EPOLL] = sizeof(struct fastpath_image_epoll_set),
	[FASTPATH_BYTE] = 1,
};

static_assert(sizeof(struct fastpath_image_tcp_connection) == 120, "checkpoints contain this structure");

int fastpath_image_parse(struct fastpath_image *im, const void *data, size_t size)
{
	const void *section[FASTPATH_SECTIONS];
	size_t at = sizeof(im->header);

	if (size < at || memcmp(data, FASTPATH_MAGIC, sizeof(im->header.magic)) != 0)
		return -EBADMSG;
	memcpy(&im->header, data, at);
	for (int i = 0; i < FASTPATH_SECTIONS; i++) {
		size_t len;

		section[i] = (const char *)data + at;
		if (ckd_mul(&len, im->header.count[i], element_size[i]) || ckd_add(&at, at, len) || at > size)
			return -EBADMSG;
	}
	im->profile = section[FASTPATH_PROFILE];
	im->connection = section[FASTPATH_CONNECTION];
	im->fd = section[FASTPATH_FD];
	im->entry = section[FASTPATH_ENTRY];
	im->epoll = section[FASTPATH_EPOLL];
	im->byte = section[FASTPATH_BYTE];
	return at == size ? 0 : -EBADMSG;
}

/* Takes the result of open(), and closes it. */
static int map_file(struct fastpath_image *im, int opened)
{
	_close_ int fd = opened;
	struct stat st;
	void *map;
	int err;

	*im = (struct fastpath_image){0};
	if (fd < 0 || fstat(fd, &st) < 0)
		return -errno;
	map = mmap(nullptr, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
	if (map == MAP_FAILED)
		return -errno;
	im->map = map;
	im->map_size = (size_t)st.st_size;
	err = fastpath_image_parse(im, map, im->map_size);
	if (err)
		fastpath_image_close(im);
	return err;
}

int fastpath_image_open_at_dirfd(struct fastpath_image *im, int dir)
{
	return map_file(im, openat(dir, FASTPATH_IMAGE, O_RDONLY | O_CLOEXEC | O_NOFOLLOW));
}

int fastpath_image_open(struct fastpath_image *im, const char *dir)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" FASTPATH_IMAGE, dir);
	return map_file(im, open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW));
}

void fastpath_image_close(struct fastpath_image *im)
{
	if (im->map)
		munmap(im->map, im->map_size);
	*im = (struct fastpath_image){0};
}

int fastpath_image_write(const struct fastpath_image *im, const char *dir)
{
	const void *section[FASTPATH_SECTIONS] = {im->profile, im->connection, im->fd,
						  im->entry,   im->epoll,      im->byte};
	char path[PATH_MAX];
	bool written;
	FILE *f;

	snprintf(path, sizeof(path), "%s/" FASTPATH_IMAGE, dir);
	f = fopen(path, "wxe");
	if (!f)
		return -errno;
	written = fwrite(&im->header, sizeof(im->header), 1, f) == 1;
	for (int i = 0; written && i < FASTPATH_SECTIONS; i++)
		written = !im->header.count[i] ||
			  fwrite(section[i], element_size[i], im->header.count[i], f) == im->header.count[i];
	return fclose(f) == 0 && written ? 0 : -errno;
}

/* ---- validation ---- */

static bool in_bytes(const struct fastpath_image *im, uint64_t offset, uint64_t len)
{
	return offset <= fastpath_image_count_section_items(im, FASTPATH_BYTE) &&
	       len <= fastpath_image_count_section_items(im, FASTPATH_BYTE) - offset;
}

static bool is_before(const struct fastpath_image_fd *f, int pid, int fd)
{
	return f->pid != pid ? f->pid < pid : f->fd < fd;
}

static bool profile_valid(const struct fastpath_image *im, size_t i)
{
	for (int k = 0; k < FASTPATH_OPTIONS; k++)
		if (im->profile[i].option[k].len > FASTPATH_OPTION_SIZE)
			return false;
	return true;
}

static bool connection_valid(const struct fastpath_image *im, size_t i)
{
	const struct fastpath_image_tcp_connection *c = &im->connection[i];

	return c->profile < fastpath_image_count_section_items(im, FASTPATH_PROFILE) &&
	       c->first < fastpath_image_count_section_items(im, FASTPATH_FD) &&
	       im->fd[c->first].connection == i &&
	       in_bytes(im, c->queues, (uint64_t)c->state.unread + c->state.unacked);
}

static bool fd_valid(const struct fastpath_image *im, size_t i)
{
	const struct fastpath_image_fd *f = &im->fd[i];

	return f->pid > 0 && f->fd >= 0 && (!i || is_before(f - 1, f->pid, f->fd)) &&
	       (f->connection == FASTPATH_VISIBLE ||
		(f->connection < fastpath_image_count_section_items(im, FASTPATH_CONNECTION) &&
		 im->connection[f->connection].first <= i));
}

static bool entry_valid(const struct fastpath_image *im, size_t i)
{
	return !i || im->entry[i - 1].pid <= im->entry[i].pid;
}

static bool epoll_valid(const struct fastpath_image *im, size_t i)
{
	return in_bytes(im, im->epoll[i].text, im->epoll[i].len);
}

bool fastpath_image_is_valid(const struct fastpath_image *im)
{
	static bool (*const valid[FASTPATH_BYTE])(const struct fastpath_image *, size_t) = {
		profile_valid, connection_valid, fd_valid, entry_valid, epoll_valid};

	for (int section = 0; section < FASTPATH_BYTE; section++)
		for (size_t i = 0; i < im->header.count[section]; i++)
			if (!valid[section](im, i))
				return false;
	return fastpath_image_count_section_items(im, FASTPATH_PROFILE) <= FASTPATH_PROFILES;
}

/* ---- searching ---- */

size_t fastpath_image_fd_index_lower_bound(const struct fastpath_image *im, int pid, int fd)
{
	size_t low = 0, high = fastpath_image_count_section_items(im, FASTPATH_FD);

	while (low < high) {
		size_t middle = low + (high - low) / 2;

		if (is_before(&im->fd[middle], pid, fd))
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

uint32_t fastpath_image_connection_of_fd(const struct fastpath_image *im, int pid, int fd)
{
	const size_t i = fastpath_image_fd_index_lower_bound(im, pid, fd);

	return i < fastpath_image_count_section_items(im, FASTPATH_FD) && im->fd[i].pid == pid &&
			       im->fd[i].fd == fd
		       ? im->fd[i].connection
		       : FASTPATH_VISIBLE;
}

int fastpath_kcmp_open_files(int pid, int fd, int other_pid, int other_fd)
{
	long order = syscall(SYS_kcmp, pid, other_pid, KCMP_FILE, fd, other_fd);

	return order == 0 ? 0 : order == 1 ? -1 : order == 2 ? 1 : -2;
}
