// SPDX-License-Identifier: GPL-2.0
/*
 * Streams images between nodes. The receiver validates all input: names must be plain file names, counts
 * are bounded, sizes must fit the free space, and each file has a checksum. I/O times out after
 * IO_TIMEOUT_MS, except while the receiver waits for images that are still being written.
 */
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <search.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "ckpt/images/crc32c.h"
#include "ckpt/images/images.h"
#include "ckpt/images/compress.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/compare.h"
#include "userland/lib/util/system/dirs.h"

#define MAGIC	      "SSICKPT2"
#define ACK	      'k'
#define NAME_MAX_LEN  200
#define FILES_MAX     100000
#define IO_TIMEOUT_MS 60000
#define BUFFER	      PACK_BLOCK
#define PACKED	      0x80000000U /* flag in a block's length field: compressed */
#define SMALL	      (32 << 10)

struct transfer {
	int fd;
	ckpt_sink_fn *sink; /* replaces `fd` */
	char *buf;	    /* BUFFER bytes */
	struct pack pack;
	char few[SMALL]; /* coalesces small transfers, each of which wakes five threads */
	size_t at, n;	 /* offset and length of the pending data in `few` */
	uint64_t bytes, of;
	ckpt_progress_fn *progress;
	void *arg;
	char *error;
	void *sent;   /* tree of the names that were sent while CRIU was still writing */
	bool patient; /* no read timeout: the dump may be slow, and the stream closes if the sender exits */
};

__attribute__((format(printf, 3, 4))) static int fail(struct transfer *t, int err, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(t->error, CKPT_ERROR_MAX, fmt, ap);
	va_end(ap);
	return err;
}

static int wait_io(struct transfer *t, short events)
{
	struct pollfd p = {.fd = t->fd, .events = events};
	int r;

	do
		r = poll(&p, 1, t->patient && events == POLLIN ? -1 : IO_TIMEOUT_MS);
	while (r < 0 && errno == EINTR);
	return r > 0 ? 0 : fail(t, -ETIMEDOUT, "the other node stopped responding");
}

static int write_now(struct transfer *t, const void *data, size_t len)
{
	const char *at = data;

	while (len > 0) {
		ssize_t n = send(t->fd, at, len, MSG_NOSIGNAL | MSG_DONTWAIT);

		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0 && errno == EAGAIN) {
			if (wait_io(t, POLLOUT) < 0)
				return -ETIMEDOUT;
			continue;
		}
		if (n <= 0)
			return fail(t, -EPIPE, "the connection to the other node was lost: %s",
				    strerror(errno));
		at += n;
		len -= (size_t)n;
	}
	return 0;
}

static int flush(struct transfer *t)
{
	size_t n = t->n;

	t->n = 0;
	return write_now(t, t->few, n);
}

static int write_all(struct transfer *t, const void *data, size_t len)
{
	int err = len > SMALL - t->n ? flush(t) : 0;

	if (t->sink) {
		t->sink(t->arg, data, len);
		return 0;
	}
	if (err || len > SMALL)
		return err ?: write_now(t, data, len);
	memcpy(t->few + t->n, data, len);
	t->n += len;
	return 0;
}

/* Reads between 1 and `len` bytes. */
static ssize_t read_some(struct transfer *t, void *data, size_t len)
{
	for (;;) {
		ssize_t n = recv(t->fd, data, len, MSG_DONTWAIT);

		if (n > 0)
			return n;
		if (n == 0 || (errno != EAGAIN && errno != EINTR))
			return fail(t, -EPIPE, "the connection to the other node was lost");
		if (errno == EAGAIN && wait_io(t, POLLIN) < 0)
			return -ETIMEDOUT;
	}
}

static int read_all(struct transfer *t, void *data, size_t len)
{
	char *to = data;

	while (len > 0) {
		ssize_t n = (ssize_t)(len < t->n ? len : t->n);

		if (n) {
			memcpy(to, t->few + t->at, (size_t)n);
			t->at += (size_t)n;
			t->n -= (size_t)n;
		} else if (len >= SMALL) {
			n = read_some(t, to, len);
		} else {
			n = read_some(t, t->few, SMALL);
			t->at = 0;
			t->n = n > 0 ? (size_t)n : 0;
			if (n > 0)
				continue;
		}
		if (n < 0)
			return (int)n;
		to += n;
		len -= (size_t)n;
	}
	return 0;
}

static void advance(struct transfer *t, size_t n)
{
	t->bytes += n;
	if (t->of < t->bytes) /* the directory was still growing */
		t->of = t->bytes;
	if (t->progress)
		t->progress(t->arg, t->bytes, t->of);
}

static bool is_log(const char *name)
{
	return strcmp(name, CKPT_LOG_DUMP) == 0 || strcmp(name, CKPT_LOG_RESTORE) == 0;
}

static bool plain_name(const char *name)
{
	return *name && *name != '.' && strlen(name) <= NAME_MAX_LEN && !strchr(name, '/');
}

/* ---- sending ------------------------------------------------------------------------------- */

static int send_block(struct transfer *t, size_t len)
{
	size_t packed = t->sink ? 0 : pack_block(&t->pack, t->buf, len);
	uint32_t head = htobe32(packed ? (uint32_t)packed | PACKED : (uint32_t)len);
	int err = write_all(t, &head, sizeof(head));

	if (!err)
		err = packed ? write_all(t, t->pack.buf, packed) : write_all(t, t->buf, len);
	pack_sent(&t->pack, len);
	return err;
}

static int send_data(struct transfer *t, int file, uint64_t size, uint32_t *crc)
{
	while (size > 0) {
		ssize_t n = read(file, t->buf, size < BUFFER ? (size_t)size : BUFFER);

		if (n <= 0)
			return fail(t, -EIO, "an image file was truncated while it was being sent");
		*crc = ckpt_crc32c(*crc, t->buf, (size_t)n);
		if (send_block(t, (size_t)n) < 0)
			return -EPIPE;
		size -= (uint64_t)n;
		advance(t, (size_t)n);
	}
	return 0;
}

static int send_file(struct transfer *t, int dir, const char *name)
{
	_close_ int file = openat(dir, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	uint32_t len = htobe32((uint32_t)strlen(name)), crc = 0, be;
	struct stat st;
	uint64_t size;
	int err;

	if (file < 0 || fstat(file, &st) < 0)
		return fail(t, -errno, "%s: %s", name, strerror(errno));
	if (!S_ISREG(st.st_mode))
		return 0;
	size = htobe64((uint64_t)st.st_size);
	err = write_all(t, &len, sizeof(len));
	if (!err)
		err = write_all(t, name, strlen(name));
	if (!err)
		err = write_all(t, &size, sizeof(size));
	if (!err)
		err = send_data(t, file, (uint64_t)st.st_size, &crc);
	be = htobe32(crc);
	return err ?: write_all(t, &be, sizeof(be));
}

/* The image of locks is sent with the other files, because the supervisor may still correct it. */
static bool is_image(const char *name)
{
	const char *dot = strrchr(name, '.');

	return dot && strcmp(dot, ".img") == 0 && strcmp(name, "filelocks.img") != 0;
}

/* Returns true for the images of one process or thread, which are final once CRIU closes them. */
static bool is_process_image(const char *name)
{
	static const char *const prefixes[] = {"pages-", "pagemap-", "core-",  "mm-",
					       "fs-",	 "ids-",     "fdinfo-"};

	for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++)
		if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0)
			return is_image(name);
	return false;
}

static int send_closed_file(struct transfer *t, int dir, const char *name)
{
	_free_ char *copy = nullptr;

	if (tfind(name, &t->sent, compare_texts))
		return fail(t, -EIO, "CRIU rewrote %s after it was sent", name);
	copy = must(strdup(name));
	must(tsearch(copy, &t->sent, compare_texts));
	return send_file(t, dir, take_ptr(copy));
}

static int send_closed_files(struct transfer *t, int dir, int watch)
{
	char buf[4096] __attribute__((aligned(__alignof__(struct inotify_event))));
	const struct inotify_event *e;
	ssize_t n;
	int err = 0;

	while (!err && (n = read(watch, buf, sizeof(buf))) > 0)
		for (char *at = buf; !err && at < buf + n; at += sizeof(*e) + e->len) {
			e = (const void *)at;
			if (e->len && is_process_image(e->name))
				err = send_closed_file(t, dir, e->name);
			else if (e->len &&
				 strcmp(e->name, CKPT_FASTPATH) == 0) /* the target starts on it at once */
				err = send_closed_file(t, dir, e->name) ?: flush(t);
		}
	return err;
}

/* Runs until `done` is readable. An image whose event is missed is sent afterwards with the others. */
static int send_during_dump(struct transfer *t, const char *path, int watch, int done)
{
	struct pollfd p[2] = {{.fd = watch, .events = POLLIN}, {.fd = done, .events = POLLIN}};
	_close_ int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int err = 0;

	if (dir < 0 || inotify_add_watch(watch, path, IN_CLOSE_WRITE) < 0)
		return 0;
	while (!err && !p[1].revents && TEMP_FAILURE_RETRY(poll(p, 2, -1)) > 0)
		err = send_closed_files(t, dir, watch);
	return err;
}

/* Sends CRIU's images if `images` is set, and all other files otherwise. */
static int send_files(struct transfer *t, const char *path, bool images)
{
	DIR *d = opendir(path);
	struct dirent *e;
	int err = d ? 0 : fail(t, -errno, "%s: %s", path, strerror(errno));

	while (!err && (e = readdir(d)))
		if (*e->d_name != '.' && !is_log(e->d_name) && strcmp(e->d_name, CKPT_PARENT) != 0 &&
		    is_image(e->d_name) == images && !tfind(e->d_name, &t->sent, compare_texts))
			err = send_file(t, dirfd(d), e->d_name);
	if (d)
		closedir(d);
	return err;
}

/* Flushes first, so that buffered data is transmitted while we wait for permission. */
static int ask_to_continue(struct transfer *t, const struct ckpt_image_send_gate *gate,
			   enum ckpt_pause before)
{
	int err = gate && before != CKPT_IMAGES ? flush(t) : 0;

	return err || !gate || gate->may(t->arg, before)
		       ? err
		       : fail(t, -ECANCELED, "the image transfer was cancelled");
}

static int send_directory(struct transfer *t, const char *dir, const struct ckpt_image_send_gate *gate,
			  int watch)
{
	const uint32_t end = 0;
	uint64_t of;
	int err;

	t->of = ckpt_image_dir_count_bytes_to_send(dir);
	of = htobe64(t->of);
	err = write_all(t, MAGIC, strlen(MAGIC)) ?: write_all(t, &of, sizeof(of));
	if (!err && gate)
		err = send_during_dump(t, dir, watch, gate->fd) ?: ask_to_continue(t, gate, CKPT_IMAGES);
	if (!err)
		err = send_files(t, dir, true) ?: ask_to_continue(t, gate, CKPT_OTHERS);
	if (!err)
		err = send_files(t, dir, false) ?: ask_to_continue(t, gate, CKPT_END);
	return err ?: write_all(t, &end, sizeof(end)) ?: flush(t);
}

int ckpt_send_images(int fd, const char *dir, const struct ckpt_image_send_gate *gate,
		     ckpt_progress_fn *progress, void *arg, char error[CKPT_ERROR_MAX])
{
	/* Closing this takes milliseconds, so it stays open until the transfer is complete. */
	_close_ int watch = gate ? inotify_init1(IN_NONBLOCK | IN_CLOEXEC) : -1;
	_free_ char *buf = must(malloc(BUFFER));
	struct transfer t = {.fd = fd, .buf = buf, .progress = progress, .arg = arg, .error = error};
	char answer = 0;
	int err;

	if (pack_new(&t.pack) < 0)
		return fail(&t, -ENOMEM, "out of memory");
	err = send_directory(&t, dir, gate, watch) ?: read_all(&t, &answer, 1);
	if (!err && answer != ACK)
		err = fail(&t, -EIO, "the other node rejected the images");
	tdestroy(t.sent, free);
	pack_free(&t.pack);
	return err;
}

int ckpt_encode_images(const char *dir, ckpt_sink_fn *sink, void *arg, char error[CKPT_ERROR_MAX])
{
	_free_ char *buf = must(malloc(BUFFER));
	struct transfer t = {.fd = -1, .sink = sink, .buf = buf, .arg = arg, .error = error};

	return send_directory(&t, dir, nullptr, -1);
}

/* ---- receiving ------------------------------------------------------------------------------ */

static int write_file(struct transfer *t, int file, size_t len)
{
	size_t done = 0;

	while (done < len) {
		ssize_t n = write(file, t->buf + done, len - done);

		if (n < 0)
			return fail(t, -errno, "cannot write the images: %s; free some memory or disk space",
				    strerror(errno));
		done += (size_t)n;
	}
	return 0;
}

/* Reads the next block into t->buf. Returns its length, which is at most `most`, or -errno. */
static ssize_t recv_block(struct transfer *t, uint64_t most)
{
	size_t len = most < BUFFER ? (size_t)most : BUFFER;
	uint32_t head;
	int err = read_all(t, &head, sizeof(head));
	size_t n = be32toh(head) & ~PACKED;

	if (err)
		return err;
	if (!(be32toh(head) & PACKED))
		return n && n <= len ? read_all(t, t->buf, n) ?: (ssize_t)n
				     : fail(t, -EPROTO, "the other node sent an invalid image stream");
	if (n > pack_bound())
		return fail(t, -EPROTO, "the other node sent an invalid image stream");
	err = read_all(t, t->pack.buf, n);
	if (!err && !pack_decompress(t->pack.buf, n, t->buf, len))
		err = fail(t, -EBADMSG, "an image was corrupted in transit");
	return err ?: (ssize_t)len;
}

static int recv_data(struct transfer *t, int file, uint64_t size)
{
	uint32_t crc = 0, be;
	int err = 0;

	while (!err && size > 0) {
		ssize_t part = recv_block(t, size);

		if (part < 0)
			return (int)part;
		crc = ckpt_crc32c(crc, t->buf, (size_t)part);
		err = write_file(t, file, (size_t)part);
		size -= (uint64_t)part;
		advance(t, (size_t)part);
	}
	if (!err)
		err = read_all(t, &be, sizeof(be));
	if (!err && be32toh(be) != crc)
		err = fail(t, -EBADMSG, "an image was corrupted in transit");
	return err;
}

/* Returns 1 after receiving a file, 0 at the end of the stream, or -errno. */
static int recv_file(struct transfer *t, int dir, uint64_t room)
{
	char name[NAME_MAX_LEN + 1] = "";
	_close_ int file = -1;
	uint32_t len;
	uint64_t size;
	int err = read_all(t, &len, sizeof(len));

	len = be32toh(len);
	if (err || len == 0)
		return err;
	if (len > NAME_MAX_LEN)
		return fail(t, -EPROTO, "the other node sent an invalid image stream");
	err = read_all(t, name, len) ?: read_all(t, &size, sizeof(size));
	if (err)
		return err;
	size = be64toh(size);
	if (strlen(name) != len || !plain_name(name))
		return fail(t, -EPROTO, "the other node sent an image with an invalid file name");
	if (size > room)
		return fail(t, -ENOSPC,
			    "not enough space for the images (%llu bytes); free some memory or disk space",
			    (unsigned long long)size);
	file = openat(dir, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (file < 0 && errno == EEXIST && strcmp(name, CKPT_FIRST) == 0)
		file = openat(dir, CKPT_FIRST_PENDING, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW,
			      0600);
	if (file < 0)
		return fail(t, -errno, "%s: %s", name, strerror(errno));
	return recv_data(t, file, size) ?: 1;
}

/* Returns the free space in bytes. A tmpfs without a size limit reports zero blocks. */
static uint64_t free_space(int dir)
{
	struct statvfs vfs;

	if (fstatvfs(dir, &vfs) < 0)
		return 0;
	return vfs.f_blocks ? (uint64_t)vfs.f_bavail * vfs.f_frsize : UINT64_MAX;
}

int ckpt_receive_images(int fd, const char *dir, ckpt_progress_fn *progress, void *arg, uint64_t *bytes,
			char error[CKPT_ERROR_MAX])
{
	_free_ char *buf = must(malloc(BUFFER));
	struct transfer t = {
		.fd = fd, .buf = buf, .progress = progress, .arg = arg, .error = error, .patient = true};
	char magic[sizeof(MAGIC) - 1], answer = ACK;
	_close_ int d = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	uint64_t of = 0;
	int err, files = 0;

	if (pack_new(&t.pack) < 0 || d < 0) {
		pack_free(&t.pack);
		return fail(&t, -ENOMEM, "%s: %s", dir, strerror(errno));
	}
	err = read_all(&t, magic, sizeof(magic)) ?: read_all(&t, &of, sizeof(of));
	if (!err && memcmp(magic, MAGIC, sizeof(magic)) != 0)
		err = fail(&t, -EPROTO,
			   "the other node sent an invalid image stream; use the same netssi version on both "
			   "nodes");
	t.of = be64toh(of);
	if (err == 0 && t.of > free_space(d))
		err = fail(&t, -ENOSPC,
			   "not enough space for the images (%llu bytes); free some memory or disk space",
			   (unsigned long long)t.of);
	while (err == 0 || err == 1) {
		err = recv_file(&t, d, free_space(d));
		if (err == 0)
			break;
		if (err == 1 && ++files > FILES_MAX)
			err = fail(&t, -EPROTO, "the other node sent too many image files");
	}
	*bytes = t.bytes;
	pack_free(&t.pack);
	return err ?: write_now(&t, &answer, 1);
}

/* ---- image directories ---- */

typedef void entry_fn(int dir, const char *name, void *arg);

static void each_entry(DIR *d, entry_fn *fn, void *arg)
{
	dir_each(e, d)
		fn(e.dir, e.name, arg);
}

static void each_file(const char *dir, entry_fn *fn, void *arg)
{
	each_entry(opendir(dir), fn, arg);
}

static void unlink_one(int dir, const char *name, void *arg)
{
	const int *depth = arg, below = 0;
	int sub;

	if (unlinkat(dir, name, 0) == 0 || errno != EISDIR || !*depth)
		return;
	sub = openat(dir, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
	if (sub >= 0)
		each_entry(fdopendir(sub), unlink_one, (void *)&below);
	unlinkat(dir, name, AT_REMOVEDIR);
}

static void add_size(int dir, const char *name, void *arg)
{
	struct stat st;

	if (*name != '.' && !is_log(name) && fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
	    S_ISREG(st.st_mode))
		*(uint64_t *)arg += (uint64_t)st.st_size;
}

int ckpt_image_dir_create(const char *dir)
{
	char path[4096];

	if (*dir != '/' || strlen(dir) >= sizeof(path) || strstr(dir, "/../"))
		return -EINVAL;
	snprintf(path, sizeof(path), "%s", dir);
	for (char *at = strchr(path + 1, '/'); at; at = strchr(at + 1, '/')) {
		*at = '\0';
		if (mkdir(path, 0700) < 0 && errno != EEXIST)
			return -errno;
		*at = '/';
	}
	ckpt_image_dir_remove(dir);
	return mkdir(dir, 0700) < 0 ? -errno : 0;
}

void ckpt_image_dir_remove(const char *dir)
{
	int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
	int depth = 1; /* pre-copy iterations are subdirectories */

	if (fd >= 0)
		each_entry(fdopendir(fd), unlink_one, &depth);
	if (rmdir(dir) < 0 && errno == ENOTDIR)
		unlink(dir);
}

uint64_t ckpt_image_dir_count_bytes_to_send(const char *dir)
{
	uint64_t bytes = 0;

	each_file(dir, add_size, &bytes);
	return bytes;
}
