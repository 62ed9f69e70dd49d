// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU during a restore, to install the connections of the fast path; see
 * ckpt/fastpath/fastpath.h. CRIU's code runs in each restored process and makes two calls that mark the
 * right moments:
 *
 *   getpgrp()  The process has forked its children and has no files yet. It takes its sockets from the
 *              restore worker, which connects them meanwhile. It also creates its UNIX connections (peers.h).
 *   umask()    The process has all its other files. It adds the epoll entries.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/criu/worker_fds.h"
#include "ckpt/fastpath/batches.h"
#include "ckpt/preload/record.h"
#include "ckpt/preload/sockets/peers.h"
#include "ckpt/preload/plugin.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fdpass.h"
#include "userland/lib/util/vector.h"

static struct fastpath_image image;
static pid_t self;	/* the process that is between the two points, or 0 */
static size_t from, to; /* the range of its fds in the image */

/* CRIU aborts the restore when a process exits. */
static void check(int err, const char *what, int fd)
{
	if (err >= 0)
		return;
	if (print_on_level && fd < 0)
		print_on_level(CRIU_LOG_ERROR, "Error (netssi): cannot restore the %s: %s\n", what,
			       strerror(-err));
	else if (print_on_level)
		print_on_level(CRIU_LOG_ERROR, "Error (netssi): cannot restore the %s at fd %d: %s\n", what,
			       fd, strerror(-err));
	_exit(1);
}

static const struct fastpath_worker_socket_fd_table *map_handover(int dir)
{
	_close_ int fd = openat(dir, FASTPATH_HANDOVER, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	void *map =
		mmap(nullptr, fastpath_worker_socket_fd_table_size(&image), PROT_READ, MAP_PRIVATE, fd, 0);

	check(map == MAP_FAILED ? -errno : 0, "TCP connections", image.fd[from].fd);
	return map;
}

/* Returns a handle whose number no socket needs. */
static int open_worker(pid_t pid)
{
	_close_ int low = worker_fds_open(pid);
	int high = low < 0 ? -1 : fcntl(low, F_DUPFD_CLOEXEC, image.fd[to - 1].fd);

	check(high < 0 ? -errno : 0, "TCP connections", image.fd[from].fd);
	return high;
}

/* Returns the number at which the socket arrived. It stays open there, even if that is not its own number. */
static int take_socket(int worker, int its_fd, const struct fastpath_image_fd *f)
{
	int arrived = worker_fds_take(worker, its_fd), fd = arrived;

	if (arrived >= 0 && arrived != f->fd)
		fd = fcntl(arrived, f->cloexec ? F_DUPFD_CLOEXEC : F_DUPFD, f->fd);
	else if (arrived >= 0 && !f->cloexec && fcntl(fd, F_SETFD, 0) < 0)
		fd = -1;
	check(fd < 0 ? -errno : fd != f->fd ? -EBUSY : 0, "TCP connection", f->fd);
	return arrived;
}

/* ---- batches; see batches.h ---- */

typedef VECTOR(int) gaps_t;

/* Returns -1 if this process has no queue, or no number is free for it. */
static int open_queue(int dir, int worker)
{
	_close_ int file = openat(dir, FASTPATH_BATCHES, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	struct fastpath_batches b;
	_close_ int low = file >= 0 && read(file, &b, sizeof(b)) == sizeof(b) && b.pid == self
				  ? worker_fds_take(worker, b.queue)
				  : -1;

	return low < 0 ? -1 : fcntl(low, F_DUPFD_CLOEXEC, worker);
}

static struct fastpath_batch peek_batch(int queue)
{
	struct fastpath_batch b;

	return queue >= 0 && recv(queue, &b, sizeof(b), MSG_PEEK) == sizeof(b) ? b
									       : (struct fastpath_batch){0};
}

static void take_batch(int queue, struct fastpath_batch b, gaps_t *gaps)
{
	FDPASS_BUFFER(control, FASTPATH_BATCH_MAX);
	struct msghdr m = {.msg_control = control.buf, .msg_controllen = sizeof(control.buf)};
	const struct fastpath_image_fd *f = &image.fd[b.first];
	int fd;

	while ((fd = dup(queue)) >= 0 && fd < f->fd)
		vector_push(*gaps, fd);
	close_fd(&fd);
	/* terminal.c replaces recvmsg(). */
	if (syscall(SYS_recvmsg, queue, &m, f->cloexec ? MSG_CMSG_CLOEXEC : 0) < 0)
		check(-errno, "TCP connection", f->fd);
	check(control.align.cmsg_len == CMSG_LEN(b.n * sizeof(fd)) ? 0 : -EMFILE, "TCP connection", f->fd);
	for (size_t i = 0; i < b.n; i++) {
		memcpy(&fd, control.buf + CMSG_LEN(i * sizeof(fd)), sizeof(fd));
		check(fd == f[i].fd ? 0 : -EBUSY, "TCP connection", f[i].fd);
	}
}

/* ---- the two points ---- */

/*
 * A socket arrives at the lowest free number. Those that arrive too low fill the gaps until the end, so that
 * most of the others need not be moved.
 */
static void take_sockets(int dir)
{
	const struct fastpath_worker_socket_fd_table *h = map_handover(dir);
	_close_ int worker = open_worker(h->pid);
	_close_ int queue = open_queue(dir, worker);
	struct fastpath_batch next = peek_batch(queue);
	gaps_t gaps = {0};

	for (size_t i = from; i < to; i++) {
		const struct fastpath_image_fd *f = &image.fd[i];

		if (next.n && next.first == i) {
			take_batch(queue, next, &gaps);
			i += next.n - 1;
			next = peek_batch(queue);
		} else if (f->connection != FASTPATH_VISIBLE) {
			const int arrived = take_socket(worker, h->fd[f->connection], f);

			if (arrived != f->fd)
				vector_push(gaps, arrived);
		}
	}
	vector_each(gap, gaps)
		close(*gap);
	vector_free(gaps);
	munmap((void *)h, fastpath_worker_socket_fd_table_size(&image));
}

static size_t first_entry(void)
{
	size_t low = 0, high = fastpath_image_count_section_items(&image, FASTPATH_ENTRY);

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
	const struct fastpath_image_epoll_entry *end =
		image.entry + fastpath_image_count_section_items(&image, FASTPATH_ENTRY);

	for (const struct fastpath_image_epoll_entry *e = image.entry + first_entry();
	     e < end && e->pid == self; e++) {
		struct epoll_event event = {.events = e->events, .data.u64 = e->data};

		if (epoll_ctl(e->epoll, EPOLL_CTL_ADD, e->fd, &event) < 0)
			check(-errno, "epoll entry of the TCP connection", e->fd);
	}
}

static void begin_install(int dir)
{
	pid_t pid = getpid();

	if (self || fastpath_image_open_at_dirfd(&image, dir) < 0)
		return;
	from = fastpath_image_fd_index_lower_bound(&image, pid, 0);
	to = fastpath_image_fd_index_lower_bound(&image, pid + 1, 0);
	if (from == to) {
		fastpath_image_close(&image);
		return;
	}
	self = pid;
	take_sockets(dir);
}

/* The worker notices if the byte is missing. */
static void finish_install(int dir)
{
	_close_ int fd = -1;

	add_entries();
	fastpath_image_close(&image);
	self = 0;
	fd = openat(dir, FASTPATH_HANDOVER, O_WRONLY | O_APPEND | O_CLOEXEC | O_NOFOLLOW);
	if (fd >= 0)
		dprintf(fd, "\n");
}

EXPORTED pid_t getpgrp(void)
{
	hook_record(HOOK_GETPGRP);
	if (criu_get_image_dir) {
		check(peercred_recreate_conns_for_own_pid(criu_get_image_dir()),
		      "peer credentials of a UNIX socket", -1);
		begin_install(criu_get_image_dir());
	}
	return (pid_t)syscall(SYS_getpgid, 0);
}

EXPORTED mode_t umask(mode_t mask)
{
	hook_record_call(HOOK_UMASK);
	if (self && self == getpid())
		finish_install(criu_get_image_dir());
	return (mode_t)syscall(SYS_umask, mask);
}
