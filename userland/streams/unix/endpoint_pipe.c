// SPDX-License-Identifier: GPL-2.0
/* Pipe I/O for proxy endpoints. */
#include "userland/streams/unix/endpoint_pipe.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/protocol/messages.h"

#define PAGES 8192 /* extra space, since a write may start and end in mid-page */
#define PARTS 256  /* reads per call; more than a pipe of default size holds */

bool pipe_is(int fd)
{
	struct stat st;

	return fstat(fd, &st) == 0 && S_ISFIFO(st.st_mode);
}

enum pipe_way pipe_way(int end)
{
	return (fcntl(end, F_GETFL) & O_ACCMODE) == O_WRONLY ? PIPE_WRITTEN : PIPE_READ;
}

static int open_end(int end, int flags)
{
	char path[32];
	int fd;

	snprintf(path, sizeof(path), "/proc/self/fd/%d", end);
	fd = open(path, flags | O_NONBLOCK | O_CLOEXEC);
	return fd < 0 ? -errno : fd;
}

int pipe_reopen(int end, enum pipe_way way, bool both)
{
	return open_end(end, both ? O_RDWR : way == PIPE_WRITTEN ? O_WRONLY : O_RDONLY);
}

char *pipe_name(int end)
{
	char link[32], name[PATH_MAX];
	ssize_t n;

	snprintf(link, sizeof(link), "/proc/self/fd/%d", end);
	n = readlink(link, name, sizeof(name));
	return n > 0 && *name == '/' ? strndup(name, (size_t)n) : NULL;
}

int endpoint_pipe_at(const struct endpoint *h, pid_t pid)
{
	_free_ char *path = NULL;
	struct stat own, st;
	_close_ int fd = -1;

	if (!h->name)
		fd = fcntl(h->watch.fd, F_DUPFD_CLOEXEC, 0);
	else if (asprintf(&path, "/proc/%d/root%s", pid, h->name) >= 0)
		fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0 || fstat(fd, &st) < 0 || fstat(h->watch.fd, &own) < 0)
		return -errno;
	return st.st_ino == own.st_ino && st.st_dev == own.st_dev ? take_fd(fd) : -ESTALE;
}

int pipe_make(const struct saved_state *p, int pair[2])
{
	int ends[2];

	if (pipe2(ends, O_NONBLOCK | O_CLOEXEC) < 0)
		return -errno;
	if (fchown(ends[0], p->uid, p->gid) < 0) {
		close(ends[0]);
		close(ends[1]);
		return -EPERM;
	}
	pair[0] = ends[p->pipe == PIPE_WRITTEN];
	pair[1] = ends[p->pipe != PIPE_WRITTEN];
	return 0;
}

ssize_t pipe_take(int end, void *to, size_t len)
{
	ssize_t n = read(end, to, len);

	return n < 0 ? -errno : n;
}

ssize_t pipe_put(int end, const struct bytes *b)
{
	ssize_t n = write(end, b->data, b->len);

	return n < 0 ? -errno : n;
}

/* ---- buffered data ---- */

static int read_all(int from, size_t len, struct bytes *out)
{
	_free_ char *buf = malloc(len);

	for (size_t at = 0; at < len;) {
		ssize_t n = buf ? read(from, buf, len - at) : -1;

		if (n <= 0)
			return -EIO;
		bytes_add(out, buf, (size_t)n);
		at += (size_t)n;
	}
	return 0;
}

int pipe_unread(int end, struct bytes *out)
{
	_close_ int from = open_end(end, O_RDONLY), copied = -1, copy = -1;
	int ends[2], size;
	ssize_t n;

	if (from < 0 || pipe2(ends, O_NONBLOCK | O_CLOEXEC) < 0)
		return from < 0 ? from : -errno;
	copied = ends[0];
	copy = ends[1];
	size = fcntl(from, F_GETPIPE_SZ);
	if (size > 0)
		fcntl(copy, F_SETPIPE_SZ, size);
	n = tee(from, copy, INT_MAX, SPLICE_F_NONBLOCK);
	if (n < 0)
		return errno == EAGAIN ? 0 : -errno;
	return n ? read_all(copied, (size_t)n, out) : 0;
}

bool pipe_force(int end, const struct bytes *b, size_t from)
{
	int size = fcntl(end, F_GETPIPE_SZ);
	bool larger = false;

	while (from < b->len) {
		ssize_t n = write(end, b->data + from, b->len - from);

		if (n > 0)
			from += (size_t)n;
		else if (errno != EAGAIN || larger ||
			 fcntl(end, F_SETPIPE_SZ, size + (int)(b->len - from) + PAGES) < 0)
			return false;
		else
			larger = true;
	}
	return true;
}

bool pipe_drained(int end)
{
	int unread = 0;

	return ioctl(end, FIONREAD, &unread) == 0 && !unread;
}

bool pipe_is_read(int end)
{
	_close_ int other = open_end(end, O_WRONLY);
	struct pollfd p = {.fd = other};

	return other >= 0 && poll(&p, 1, 0) >= 0 && !(p.revents & POLLERR);
}

/* ---- named pipes, which continue after end of file ---- */

bool endpoint_pipe_goes_on(const struct endpoint *h)
{
	return h->pipe == PIPE_READ && h->in.messages;
}

/* Reopen the endpoint's end of the pipe, which clears the hangup left by earlier users. */
static int reopen_end(struct endpoint *h, int flags)
{
	int fd = open_end(h->watch.fd, flags);

	if (fd < 0)
		return fd;
	loop_unwatch(&h->watch);
	close(h->watch.fd);
	h->watch.fd = fd;
	h->hung_up = false;
	return 0;
}

bool endpoint_pipe_read(struct endpoint *h)
{
	char buf[PIPE_BUF];
	ssize_t n = 1;

	for (int i = 0; i < PARTS && (n = pipe_take(h->watch.fd, buf, sizeof(buf))) >= 0; i++) {
		messages_add(&h->out.kept, buf, (size_t)n);
		if (!n)
			break;
	}
	if (!n)
		reopen_end(h, O_RDONLY);
	return n > 0;
}

static bool is_shut(const struct endpoint *h)
{
	return fcntl(h->watch.fd, F_GETFL) & O_PATH;
}

bool endpoint_pipe_pauses(const struct endpoint *h)
{
	return endpoint_pipe_goes_on(h) && (h->state == ENDPOINT_APP || h->state == ENDPOINT_STILL) &&
	       !h->in.closed && !h->in.end && is_shut(h);
}

/* A write of at most PIPE_BUF bytes is atomic, so there are no short writes. */
static ssize_t write_part(struct endpoint *h, const char *data, size_t len)
{
	int err = len && is_shut(h) ? reopen_end(h, O_WRONLY) : 0;
	ssize_t n;

	if (!len)
		endpoint_pipe_shut(h, SHUT_WR);
	if (!len || err < 0)
		return err;
	n = write(h->watch.fd, data, len);
	return n < 0 ? -errno : n;
}

ssize_t endpoint_pipe_write(struct endpoint *h)
{
	const struct bytes *b = &h->in.waits;
	size_t at = 0, len;
	ssize_t n = 0;

	while (n >= 0 && (len = messages_first(b->data + at, b->len - at)) && len <= b->len - at) {
		n = write_part(h, b->data + at + MESSAGE_HEAD, len - MESSAGE_HEAD);
		at += n < 0 ? 0 : len;
	}
	return at ? (ssize_t)at : n;
}

/* ---- shutdown ---- */

void endpoint_pipe_shut(struct endpoint *h, int how)
{
	bool at_home = h->state == ENDPOINT_TAKEN || h->state == ENDPOINT_HOME || h->state == ENDPOINT_LENT;
	bool reads = at_home == (h->pipe == PIPE_READ);
	int flags = fcntl(h->watch.fd, F_GETFL), path;

	if (flags < 0 || flags & O_PATH || how == (reads ? SHUT_WR : SHUT_RD))
		return;
	loop_unwatch(&h->watch);
	path = open_end(h->watch.fd, O_PATH);
	close(h->watch.fd);
	h->watch.fd = path;
	h->hung_up = true;
}
