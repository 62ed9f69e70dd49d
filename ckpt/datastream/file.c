// SPDX-License-Identifier: GPL-2.0
#include "ckpt/datastream/file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "ckpt/datastream/attributes.h"
#include "userland/lib/appfiles/data_mount.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/fnv.h"

#define PROBE_BYTES    4096
#define PROBE_SLOWNESS 32 /* SEEK_HOLE passes about this many blocks in the time of one system call */

int file_open_beneath_dir(int dir, const char *path, int flags)
{
	struct open_how how = {.flags = (unsigned int)(flags | O_NOFOLLOW | O_CLOEXEC),
			       .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_XDEV};
	int fd = (int)syscall(SYS_openat2, dir, *path ? path : ".", &how, sizeof(how));

	return fd < 0 ? -errno : fd;
}

int file_reopen_o_path_fd(int fd, int flags)
{
	int opened = open(fd_path(fd).text, flags | O_NOATIME | O_NONBLOCK | O_CLOEXEC);

	return opened < 0 ? -errno : opened;
}

ssize_t file_pread_full(int fd, void *buf, size_t len, uint64_t at)
{
	size_t done = 0;

	for (ssize_t n = 1; n > 0 && done < len; done += (size_t)n) {
		n = pread(fd, (char *)buf + done, len - done, (off_t)(at + done));
		if (n < 0)
			return -errno;
	}
	return (ssize_t)done;
}

/* SEEK_HOLE may search to the end of the file, so the blocks of a comparatively small range are probed instead. */
static off_t find_hole(int fd, uint64_t data, uint64_t end, uint64_t size)
{
	if (size <= end || (size - end) / PROBE_SLOWNESS <= end - data)
		return lseek(fd, (off_t)data, SEEK_HOLE);
	do
		data = (data / PROBE_BYTES + 1) * PROBE_BYTES;
	while (data < end && lseek(fd, (off_t)data, SEEK_DATA) == (off_t)data);
	return (off_t)data;
}

int file_find_next_data_range(int fd, uint64_t *from, uint64_t *to, uint64_t end, uint64_t size)
{
	off_t data = lseek(fd, (off_t)*from, SEEK_DATA);
	off_t hole = data < 0 || (uint64_t)data >= end ? data : find_hole(fd, (uint64_t)data, end, size);

	if (hole < 0 && errno != ENXIO)
		return -errno;
	*from = hole < 0 || (uint64_t)data > end ? end : (uint64_t)data;
	*to = hole < 0 || (uint64_t)hole > end ? end : (uint64_t)hole;
	return 0;
}

int file_read_chunk_and_checksum_blocks(struct block_checksum_context *s, int fd, uint64_t at, size_t len,
					struct data_block_checksum sums[CHUNK_BLOCKS])
{
	const size_t blocks = (len + DATA_BLOCK - 1) / DATA_BLOCK;
	const ssize_t n = file_pread_full(fd, s->chunk, len, at);

	if (n < 0)
		return (int)n;
	memset((char *)s->chunk + n, 0, blocks * DATA_BLOCK - (size_t)n);
	for (size_t i = 0; i < blocks; i++)
		sums[i] = data_block_compute_checksum(s->key, s->chunk + i * DATA_WORDS);
	return (int)blocks;
}

/* ---- digests ---- */

static bool is_zero(const uint64_t *block)
{
	return !*block && !memcmp(block, block + 1, DATA_BLOCK - sizeof(*block));
}

static int digest_chunk(struct block_checksum_context *s, int fd, uint64_t at,
			struct data_block_checksum *content)
{
	struct data_block_checksum sums[CHUNK_BLOCKS];
	const int n = file_read_chunk_and_checksum_blocks(s, fd, at, RECORD_CHUNK, sums);

	for (int i = 0; i < n; i++) {
		const uint64_t offset = at + (uint64_t)i * DATA_BLOCK;

		if (is_zero(s->chunk + i * DATA_WORDS))
			continue;
		content->low = fnv1a_bytes(content->low, &sums[i], sizeof(*sums));
		content->high = fnv1a_bytes(content->high, &offset, sizeof(offset));
	}
	return n < 0 ? n : 0;
}

static int digest_regular(struct block_checksum_context *s, int path_fd, struct file_verification_digest *d,
			  void (*progress)(void *arg), void *arg)
{
	_close_ int fd = file_reopen_o_path_fd(path_fd, O_RDONLY);
	uint64_t at = 0, to = 0;
	int err = fd < 0 ? fd : 0;

	while (!err && at < d->size && !(err = file_find_next_data_range(fd, &at, &to, d->size, d->size)) &&
	       at < d->size)
		for (at -= at % RECORD_CHUNK; !err && at < to; at += RECORD_CHUNK) {
			err = digest_chunk(s, fd, at, &d->content);
			if (progress)
				progress(arg);
		}
	return err;
}

/* Sockets are not copied, because CRIU binds them again. */
static int count_entries(int path_fd, uint64_t *n)
{
	const int fd = file_reopen_o_path_fd(path_fd, O_RDONLY | O_DIRECTORY);
	_cleanup_(close_dir) DIR *dir = fd < 0 ? nullptr : must(fdopendir(fd));
	struct dirent *e;
	struct stat st;

	for (*n = 0; dir && (e = readdir(dir));)
		*n += fstatat(fd, e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && !S_ISSOCK(st.st_mode) &&
		      !data_mount_hides(fd, e->d_name);
	return fd < 0 ? fd : 0;
}

int file_compute_digest(struct block_checksum_context *s, int fd, struct file_verification_digest *d,
			void (*progress)(void *arg), void *arg)
{
	char target[PATH_MAX];
	struct stat st;
	ssize_t n;

	if (fstat(fd, &st) < 0)
		return -errno;
	*d = (struct file_verification_digest){.mode = st.st_mode,
					       .uid = st.st_uid,
					       .gid = st.st_gid,
					       .mtime_s = (uint64_t)st.st_mtime,
					       .attributes = file_attrs_hash_xattrs(fd)};
	switch (st.st_mode & S_IFMT) {
	case S_IFREG:
		d->size = (uint64_t)st.st_size;
		return digest_regular(s, fd, d, progress, arg);
	case S_IFDIR:
		return count_entries(fd, &d->size);
	case S_IFLNK:
		n = readlinkat(fd, "", target, sizeof(target));
		d->content.low = fnv1a_bytes(FNV1A_START, target, n < 0 ? 0 : (size_t)n);
		return n < 0 ? -errno : 0;
	default:
		d->size = st.st_rdev;
		d->mtime_s = 0; /* the data that passes through a FIFO changes it */
		return 0;
	}
}
