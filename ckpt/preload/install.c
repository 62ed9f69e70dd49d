// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU during a restore, to install the connections of the fast path; see
 * ckpt/fastpath/fastpath.h. CRIU's code runs in each restored process and makes two calls that mark the
 * right moments:
 *
 *   getpgrp()  The process has forked its children and has no files yet. It creates its sockets, and
 *              reserves the numbers of those that another process creates.
 *   fchdir()   All processes have passed the first point, and this one has all its other files. It fetches
 *              the shared sockets and adds the epoll entries.
 */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/fastpath/build.h"
#include "ckpt/fastpath/repair.h"

#define EXPORTED  __attribute__((visibility("default")))
#define LOG_ERROR 1

/* CRIU exports these to plugins. */
int criu_get_image_dir(void) __attribute__((weak));
void print_on_level(unsigned int level, const char *format, ...) __attribute__((weak, format(printf, 2, 3)));

static struct fastpath_image image;
static const char *progress; /* FASTPATH_CONNECTED or FASTPATH_CLOSED */
static pid_t self;	     /* the process that is between the two points, or 0 */
static size_t from, to;	     /* the range of its fds in the image */

/* CRIU aborts the restore when a process exits. */
static void check(int err, const char *what, int fd)
{
	if (err >= 0)
		return;
	if (print_on_level)
		print_on_level(LOG_ERROR, "Error (netssi): cannot restore the %s at fd %d: %s\n", what, fd,
			       strerror(-err));
	_exit(1);
}

/* Duplicates `fd` to a number that must be free. */
static int duplicate(int fd, const struct fastpath_fd *f)
{
	int got = fcntl(fd, f->cloexec ? F_DUPFD_CLOEXEC : F_DUPFD, f->fd);

	return got < 0 ? -errno : got == f->fd ? 0 : -EBUSY;
}

/* Takes the result of a function that returns an fd or -errno. */
static int move(int fd, const struct fastpath_fd *f)
{
	int err;

	if (fd < 0 || fd == f->fd)
		return fd;
	err = duplicate(fd, f);
	close(fd);
	return err;
}

static const struct fastpath_fd *creator_of(const struct fastpath_fd *f)
{
	return f->connection == FASTPATH_VISIBLE ? NULL : &image.fd[image.connection[f->connection].first];
}

static void create_sockets(bool connects)
{
	struct builder b;

	builder_init(&b, &image, connects);
	for (const struct fastpath_fd *f = image.fd + from; f < image.fd + to; f++) {
		const struct fastpath_fd *creator = creator_of(f);
		int err = 0;

		if (creator == f)
			err = move(builder_socket(&b, &image.connection[f->connection], f->cloexec), f);
		else if (creator) /* any file can reserve the number */
			err = duplicate(criu_get_image_dir(), f);
		check(err, "TCP connection", f->fd);
	}
}

static void fetch_shared_sockets(void)
{
	LENDER(l);

	for (const struct fastpath_fd *f = image.fd + from; f < image.fd + to; f++) {
		const struct fastpath_fd *creator = creator_of(f);
		_close_ int fd = -1;

		if (!creator || creator == f)
			continue;
		fd = lender_get(&l, creator->pid, creator->fd);
		if (fd < 0 || dup3(fd, f->fd, f->cloexec ? O_CLOEXEC : 0) < 0)
			check(fd < 0 ? fd : -errno, "shared TCP connection", f->fd);
	}
}

static size_t first_entry(void)
{
	size_t low = 0, high = fastpath_count(&image, FASTPATH_ENTRY);

	while (low < high) {
		size_t middle = low + (high - low) / 2;

		if (image.entry[middle].pid < self)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static void add_entries(void)
{
	const struct fastpath_entry *end = image.entry + fastpath_count(&image, FASTPATH_ENTRY);

	for (const struct fastpath_entry *e = image.entry + first_entry(); e < end && e->pid == self; e++) {
		struct epoll_event event = {.events = e->events, .data.u64 = e->data};

		if (epoll_ctl(e->epoll, EPOLL_CTL_ADD, e->fd, &event) < 0)
			check(-errno, "epoll entry of the TCP connection", e->fd);
	}
}

static void begin_install(int dir)
{
	pid_t pid = getpid();
	bool connects;

	if (self || fastpath_image_map(&image, dir) < 0)
		return;
	from = fastpath_image_find(&image, pid, 0);
	to = fastpath_image_find(&image, pid + 1, 0);
	if (from == to) {
		fastpath_image_close(&image);
		return;
	}
	self = pid;
	connects = faccessat(dir, FASTPATH_CONNECTED, F_OK, 0) == 0;
	progress = connects ? FASTPATH_CONNECTED : FASTPATH_CLOSED;
	create_sockets(connects);
}

/* The worker notices if the byte is missing. */
static void finish_install(int dir)
{
	_close_ int fd = -1;

	fetch_shared_sockets();
	add_entries();
	fastpath_image_close(&image);
	self = 0;
	fd = openat(dir, progress, O_WRONLY | O_APPEND | O_CLOEXEC | O_NOFOLLOW);
	if (fd >= 0)
		dprintf(fd, "\n");
}

EXPORTED pid_t getpgrp(void)
{
	if (criu_get_image_dir)
		begin_install(criu_get_image_dir());
	return (pid_t)syscall(SYS_getpgid, 0);
}

EXPORTED int fchdir(int dir)
{
	if (self && self == getpid())
		finish_install(criu_get_image_dir());
	return (int)syscall(SYS_fchdir, dir);
}
