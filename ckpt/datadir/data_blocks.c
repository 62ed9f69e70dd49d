// SPDX-License-Identifier: GPL-2.0
/*
 * Block-level pre-copy of large files, so that changing one page of a 1 GB database lengthens the freeze by only
 * that page. The source keeps a checksum of every block, computed from the bytes actually sent. It
 * therefore knows what the target has even if the program wrote during the read, and sends the differing
 * blocks in the next iteration. Holes are preserved. Files that have more than content, owner, mode and
 * mtime (hard links, xattrs) are left to tar.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "ckpt/datadir/data_int.h"
#include "ckpt/datadir/data_sum.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/system/safe_path.h"

#define BLOCK	   DATA_BLOCK
#define CHUNK_SIZE (32 * BLOCK) /* read size, and maximum length of a piece */
#define NONE	   UINT64_MAX

/* Header of each file in the stream. It is followed by the path and by pieces that lie within `size`. */
struct file {
	uint64_t size;
	int64_t mtime_s;
	uint32_t mtime_ns, uid, gid, mode;
	uint32_t fresh; /* the target has no earlier copy */
	uint32_t path;	/* length of the path */
};

struct piece {
	uint64_t at;
	uint32_t len; /* 0 ends the file */
	uint32_t hole;
};

/*
 * Checksum of one block. The checksum file, kept for the next iteration, holds the key and then, for each
 * file, its path, a count and that many checksums. Holes have no checksum.
 */
struct sum {
	uint64_t block, low, high;
};

#define SUMS_AT_ONCE (CHUNK_SIZE / sizeof(struct sum))

struct data_blocks {
	const char *images, *base;
	int i, dir;
	FILE *out, *before, *after; /* before, after: old and new checksum files */
	char *next;		    /* path of the next file in `before`, or NULL at the end */
	size_t room;
	uint64_t left;	/* unread checksums of that file */
	struct sum had; /* next block of the current file that the target has */
	uint64_t size;	/* size of the current file */
	uint64_t n;	/* checksums written to `after` for the current file */
	uint64_t key[DATA_WORDS], buf[CHUNK_SIZE / 8];
};

static struct sum checksum(const uint64_t *key, const uint64_t *data, uint64_t block)
{
	const struct data_block_checksum sum = data_block_compute_checksum(key, data);

	return (struct sum){block, sum.low, sum.high};
}

static uint64_t round_up(uint64_t size)
{
	return (size + BLOCK - 1) / BLOCK * BLOCK;
}

/*
 * Opens `path` strictly below `dir`, following no symlinks. With O_CREAT, replaces any existing file and
 * creates missing parents; tar sets their owner and mode later. Returns an fd or -errno.
 */
static int open_below(int dir, const char *path, int flags)
{
	_close_ int up = openat(dir, ".", O_PATH | O_DIRECTORY | O_CLOEXEC);
	char name[NAME_MAX + 1];
	int fd;

	for (;; path++) {
		size_t n = strcspn(path, "/");

		if (!n || n > NAME_MAX || strncmp(path, "..", n) == 0)
			return -EBADMSG;
		memcpy(name, path, n);
		name[n] = '\0';
		path += n;
		if (!*path)
			break;
		if (flags & O_CREAT)
			mkdirat(up, name, 0700);
		fd = openat(up, name, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
		if (fd < 0)
			return -errno;
		close(up);
		up = fd;
	}
	if (flags & O_CREAT)
		unlinkat(up, name, 0);
	fd = openat(up, name, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
	return fd < 0 ? -errno : fd;
}

static void blocks_path(char *out, size_t size, const char *images, int i)
{
	snprintf(out, size, "%s/data-%d.blocks", images, i);
}

static void sums_path(char *out, size_t size, const char *base, int i, const char *suffix)
{
	snprintf(out, size, "%s/.sums-%d%s", base, i, suffix);
}

/* ---- checksums, sorted by path ---- */

static void next_sums(struct data_blocks *b)
{
	if (getdelim(&b->next, &b->room, 0, b->before) > 0 &&
	    fread(&b->left, sizeof(b->left), 1, b->before) == 1)
		return;
	free(b->next);
	b->next = nullptr;
}

static bool find_sums(struct data_blocks *b, const char *path)
{
	while (b->next && strcmp(b->next, path) < 0) {
		fseeko(b->before, (off_t)(b->left * sizeof(struct sum)), SEEK_CUR);
		next_sums(b);
	}
	return b->next && strcmp(b->next, path) == 0;
}

static void next_target_sum(struct data_blocks *b)
{
	if (b->left && fread(&b->had, sizeof(b->had), 1, b->before) == 1)
		b->left--;
	else
		b->had.block = NONE;
}

static void put_path(struct data_blocks *b, const char *path, uint64_t n)
{
	fwrite(path, strlen(path) + 1, 1, b->after);
	fwrite(&n, sizeof(n), 1, b->after);
}

int data_block_delta_keep_file_checksums(struct data_blocks *b, const char *path)
{
	size_t n;

	if (!find_sums(b, path))
		return 0;
	put_path(b, path, b->left);
	for (; b->left; b->left -= n) {
		n = b->left < SUMS_AT_ONCE ? b->left : SUMS_AT_ONCE;
		if (fread(b->buf, sizeof(struct sum), n, b->before) != n)
			return -EIO;
		fwrite(b->buf, sizeof(struct sum), n, b->after);
	}
	return ferror(b->after) ? -ENOSPC : 0;
}

/* ---- source ---------------------------------------------------------------------------------------- */

static void put_piece(struct data_blocks *b, uint64_t at, const void *data, size_t len)
{
	const struct piece p = {.at = at, .len = (uint32_t)len, .hole = !data};

	fwrite(&p, sizeof(p), 1, b->out);
	if (data)
		fwrite(data, len, 1, b->out);
}

/* Emits holes for the blocks before `block` that the target has but the file no longer contains. */
static void put_holes(struct data_blocks *b, uint64_t block)
{
	for (; b->had.block < block; next_target_sum(b)) {
		uint64_t at = b->had.block * BLOCK;

		put_piece(b, at, nullptr, b->size - at < BLOCK ? b->size - at : BLOCK);
	}
}

static bool target_has(struct data_blocks *b, const struct sum *s)
{
	bool same = b->had.block == s->block && b->had.low == s->low && b->had.high == s->high;

	if (b->had.block == s->block)
		next_target_sum(b);
	return same;
}

/* Sends the parts of buf that the target lacks. buf holds whole blocks except at the end of the file. */
static void put_data(struct data_blocks *b, uint64_t at, size_t len)
{
	char *data = (char *)b->buf;
	size_t from = 0;

	put_holes(b, at / BLOCK);
	for (size_t i = 0; i < len; i += BLOCK) {
		struct sum s = checksum(b->key, b->buf + i / 8, (at + i) / BLOCK);

		fwrite(&s, sizeof(s), 1, b->after);
		b->n++;
		if (!target_has(b, &s))
			continue;
		if (i > from)
			put_piece(b, at + from, data + from, i - from);
		from = i + BLOCK;
	}
	if (len > from)
		put_piece(b, at + from, data + from, len - from);
}

/* Returns less than `len` only at end of file. */
static ssize_t read_at(int fd, char *buf, size_t len, uint64_t at)
{
	size_t done = 0;
	ssize_t n = 1;

	for (; n > 0 && done < len; done += (size_t)n) {
		n = pread(fd, buf + done, len - done, (off_t)(at + done));
		if (n < 0)
			return -errno;
	}
	return (ssize_t)done;
}

/*
 * If the file shrinks during the read, the rest is sent as zeros until the next iteration, so that the
 * target keeps no stale data.
 */
static int put_range(struct data_blocks *b, int fd, uint64_t at, uint64_t end)
{
	for (; at < end; at += CHUNK_SIZE) {
		size_t len = end - at < CHUNK_SIZE ? end - at : CHUNK_SIZE;
		ssize_t n = read_at(fd, (char *)b->buf, len, at);

		if (n <= 0)
			return (int)n;
		memset((char *)b->buf + n, 0, round_up(len) - (size_t)n);
		put_data(b, at, len);
		if (ferror(b->out) || ferror(b->after))
			return -ENOSPC;
	}
	return 0;
}

static int put_content(struct data_blocks *b, int fd)
{
	uint64_t at = 0;
	int err = 0;

	while (!err && at < b->size) {
		off_t from = lseek(fd, (off_t)at, SEEK_DATA);
		off_t to = from < 0 ? from : lseek(fd, from, SEEK_HOLE);

		if (to < 0 && errno != ENXIO)
			return -errno;
		if (to < 0)
			break;
		at = round_up((uint64_t)to);
		err = put_range(b, fd, (uint64_t)from / BLOCK * BLOCK, at < b->size ? at : b->size);
	}
	put_holes(b, round_up(b->size) / BLOCK);
	put_piece(b, 0, nullptr, 0);
	return err;
}

static int put_file(struct data_blocks *b, const char *path, int fd, const struct stat *st)
{
	const struct file f = {.size = (uint64_t)st->st_size,
			       .mtime_s = st->st_mtim.tv_sec,
			       .mtime_ns = (uint32_t)st->st_mtim.tv_nsec,
			       .uid = st->st_uid,
			       .gid = st->st_gid,
			       .mode = st->st_mode & ALLPERMS,
			       .fresh = !find_sums(b, path),
			       .path = (uint32_t)strlen(path)};
	off_t begin = ftello(b->after), end;
	int err;

	b->had.block = NONE;
	if (!f.fresh)
		next_target_sum(b);
	b->size = f.size;
	b->n = 0;
	put_path(b, path, 0);
	fwrite(&f, sizeof(f), 1, b->out);
	fwrite(path, f.path, 1, b->out);
	err = put_content(b, fd);
	end = ftello(b->after);
	fseeko(b->after, begin, SEEK_SET);
	put_path(b, path, b->n);
	fseeko(b->after, end, SEEK_SET);
	return err ?: ferror(b->out) || ferror(b->after) ? -ENOSPC : 0;
}

/* The program may have replaced the file with a device, and opening one has side effects. */
int data_dir_open_regular_file(int dir, const char *path, int flags)
{
	_close_ int at = open_below(dir, path, O_PATH);
	struct stat st;

	if (at < 0 || fstat(at, &st) < 0 || !S_ISREG(st.st_mode))
		return -1;
	return open(fd_path(at).text, flags | O_NONBLOCK | O_CLOEXEC);
}

int data_block_delta_write_changed_blocks(struct data_blocks *b, const char *path, struct stat *st)
{
	_close_ int fd = data_dir_open_regular_file(b->dir, path, O_RDONLY);

	if (fd < 0 || fstat(fd, st) < 0) {
		*st = (struct stat){};
		return 0;
	}
	if (!S_ISREG(st->st_mode) || st->st_size < DATA_LARGE || st->st_nlink != 1 ||
	    flistxattr(fd, nullptr, 0) > 0)
		return 0;
	return put_file(b, path, fd, st) ?: 1;
}

struct data_blocks *data_block_delta_begin_round(const char *images, const char *base, int i, const char *dir,
						 bool first)
{
	struct data_blocks *b = must(calloc(1, sizeof(*b)));
	char out[PATH_MAX], before[PATH_MAX], after[PATH_MAX];

	blocks_path(out, sizeof(out), images, i);
	sums_path(before, sizeof(before), base, i, "");
	sums_path(after, sizeof(after), base, i, ".new");
	*b = (struct data_blocks){.images = images,
				  .base = base,
				  .i = i,
				  .dir = safe_path_open(dir, false),
				  .out = fopen(out, "we"),
				  .before = first ? nullptr : fopen(before, "re"),
				  .after = fopen(after, "we")};
	if (b->before && fread(b->key, sizeof(b->key), 1, b->before) == 1)
		next_sums(b);
	else
		arc4random_buf(b->key, sizeof(b->key));
	if (b->after)
		fwrite(b->key, sizeof(b->key), 1, b->after);
	if (b->dir >= 0 && b->out && b->after)
		return b;
	data_block_delta_end_round(b);
	return nullptr;
}

/* Closes the file and removes it if it has no content. */
static int end_file(FILE *f, const char *path, off_t empty)
{
	bool has = f && ftello(f) > empty, whole = f && !ferror(f);

	if (f && fclose(f) != 0)
		whole = false;
	if (!whole)
		return -ENOSPC;
	return has || unlink(path) == 0 ? 0 : -errno;
}

int data_block_delta_end_round(struct data_blocks *b)
{
	char out[PATH_MAX], before[PATH_MAX], after[PATH_MAX];
	int err, sums;

	blocks_path(out, sizeof(out), b->images, b->i);
	sums_path(before, sizeof(before), b->base, b->i, "");
	sums_path(after, sizeof(after), b->base, b->i, ".new");
	err = end_file(b->out, out, 0);
	sums = end_file(b->after, after, sizeof(b->key));
	err = err ?: sums;
	unlink(before);
	if (!err && rename(after, before) < 0 && errno != ENOENT)
		err = -errno;
	if (b->before)
		fclose(b->before);
	if (b->dir >= 0)
		close(b->dir);
	free(b->next);
	free(b);
	return err;
}

/* ---- target ---------------------------------------------------------------------------------------- */

/* Returns 1 if a header was read, 0 at the end of the stream, or -errno. */
static int read_file_header(FILE *in, struct file *f, char path[PATH_MAX])
{
	size_t n = fread(f, 1, sizeof(*f), in);

	if (n == 0 && feof(in))
		return 0;
	if (n != sizeof(*f) || f->size > INT64_MAX || f->mtime_ns >= 1000000000 || f->path >= PATH_MAX ||
	    fread(path, 1, f->path, in) != f->path)
		return -EBADMSG;
	path[f->path] = '\0';
	return strlen(path) == f->path ? 1 : -EBADMSG;
}

/* Opens the copy, which must be a regular file with one link, as it was on the source. */
static int open_copy(int dir, const char *path, bool fresh)
{
	int fd = open_below(dir, path, fresh ? O_WRONLY | O_CREAT | O_EXCL : O_WRONLY);
	struct stat st;

	switch (fd) {
	case -ENOENT:
	case -ENOTDIR:
	case -EISDIR:
	case -EEXIST:
	case -ELOOP:
	case -ENXIO: /* a FIFO */
		return -EBADMSG;
	}
	if (fd >= 0 && (fstat(fd, &st) < 0 || !S_ISREG(st.st_mode) || st.st_nlink != 1)) {
		close(fd);
		return -EBADMSG;
	}
	if (fd >= 0 && fresh)
		fremovexattr(fd, "system.posix_acl_access"); /* drop the ACL inherited from the directory */
	return fd;
}

static int write_piece(int fd, const struct piece *p, const char *data)
{
	size_t done = 0;

	if (p->hole && fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)p->at, p->len) == 0)
		return 0;
	while (done < p->len) {
		ssize_t n = pwrite(fd, data + done, p->len - done, (off_t)(p->at + done));

		if (n < 0)
			return -errno;
		done += (size_t)n;
	}
	return 0;
}

static int apply_pieces(FILE *in, int fd, uint64_t size, void *buf)
{
	struct piece p;
	int err = 0;

	while (!err) {
		if (fread(&p, sizeof(p), 1, in) != 1 || p.len > CHUNK_SIZE || p.at > size ||
		    p.len > size - p.at)
			return -EBADMSG;
		if (!p.len)
			break;
		if (p.hole)
			memset(buf, 0, p.len);
		else if (fread(buf, p.len, 1, in) != 1)
			return -EBADMSG;
		err = write_piece(fd, &p, buf);
	}
	return err;
}

/* Sets the mode after writing and after fchown(), because both clear the set-user-ID bit. */
static int apply_attributes(int fd, const struct file *f)
{
	const struct timespec times[] = {{.tv_nsec = UTIME_OMIT}, {f->mtime_s, f->mtime_ns}};

	return ftruncate(fd, (off_t)f->size) < 0 || fchown(fd, f->uid, f->gid) < 0 ||
			       fchmod(fd, f->mode & ALLPERMS) < 0 || futimens(fd, times) < 0
		       ? -errno
		       : 0;
}

/* Returns the same values as read_file_header(). */
static int apply_file(FILE *in, int dir, void *buf)
{
	char path[PATH_MAX];
	_close_ int fd = -1;
	struct file f;
	int r = read_file_header(in, &f, path);

	if (r <= 0)
		return r;
	fd = open_copy(dir, path, f.fresh);
	if (fd < 0)
		return fd;
	return apply_pieces(in, fd, f.size, buf) ?: apply_attributes(fd, &f) ?: 1;
}

int data_block_delta_apply(const char *images, int i, int into)
{
	_free_ void *buf = must(malloc(CHUNK_SIZE));
	char path[PATH_MAX];
	FILE *in;
	int r = 1;

	blocks_path(path, sizeof(path), images, i);
	in = fopen(path, "re");
	if (!in)
		return errno == ENOENT ? 0 : -errno;
	while (r > 0)
		r = apply_file(in, into, buf);
	fclose(in);
	unlink(path);
	return r;
}
