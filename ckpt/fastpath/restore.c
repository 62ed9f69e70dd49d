// SPDX-License-Identifier: GPL-2.0
/*
 * The restore worker's steps of the fast path. The worker creates unconnected sockets before the freeze.
 * Their image arrives first, so its threads connect them while the source's CRIU still dumps. They finish
 * while CRIU restores the processes, which take these sockets (preload/sockets/install.c).
 */
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "ckpt/fastpath/batches.h"
#include "ckpt/fastpath/build.h"
#include "ckpt/fastpath/fastpath.h"
#include "ckpt/fastpath/lender.h"
#include "ckpt/fastpath/precopy.h"
#include "ckpt/processes.h"
#include "ckpt/sockets/tcp_repair.h"
#include "userland/lib/kernel/net/conns.h"

#define THREADS_MAX 3  /* more would contend for the lock of the port */
#define BATCH	    64 /* connections that a thread takes at a time */

/* A worker runs one restore. The image stays mapped, so that the activation cannot fail to read it. */
static struct fastpath_image image;
static struct fastpath_worker_socket_fd_table *handover;
static struct precopy_socket *precopied; /* for each connection of the image */
static int handover_file = -1, batch_queue = -1;
static enum ckpt_tcp connections;
static int assign_error; /* of fastpath_restore_connect_during_dump() */

/* ---- unconnected sockets ---- */

/* Indexed by whether the sockets are IPv6. */
static struct spare {
	int *fd;
	size_t n;
} spare[2];

static void set_realtime_priority(bool on)
{
	const struct sched_param priority = {.sched_priority = on ? CKPT_RT_PRIORITY : 0};

	sched_setscheduler(0, (on ? SCHED_RR : SCHED_OTHER) | SCHED_RESET_ON_FORK, &priority);
}

void fastpath_restore_precreate_sockets(struct fastpath_socket_counts expected)
{
	size_t room = fastpath_raise_open_file_limit((size_t)expected.ipv4 + expected.ipv6);

	for (int ipv6 = 0; ipv6 < 2; ipv6++) {
		struct spare *s = &spare[ipv6];
		size_t n = ipv6 ? expected.ipv6 : expected.ipv4;

		n = n < room ? n : room;
		room -= n;
		s->fd = n ? must(malloc(n * sizeof(*s->fd))) : nullptr;
		while (s->n < n && (s->fd[s->n] = fastpath_builder_create_socket(ipv6)) >= 0)
			s->n++;
	}
	/* The source waits for these sockets. Everything from here on is part of the freeze. */
	set_realtime_priority(true);
}

static int take_spare(bool ipv6)
{
	struct spare *s = &spare[ipv6];

	return s->n ? s->fd[--s->n] : fastpath_builder_create_socket(ipv6);
}

static void close_spare(struct spare *s, size_t keep)
{
	while (s->n > keep)
		close(s->fd[--s->n]);
}

static bool is_ipv6(size_t connection)
{
	return image.connection[connection].state.flags & TCP_EXPORT_IPV6;
}

/* Sockets that are left over are closed first, because the others may need their numbers. */
static int assign_sockets(void)
{
	size_t n = fastpath_image_count_section_items(&image, FASTPATH_CONNECTION), needed[2] = {0};

	precopied = fastpath_precopy_take(&image);
	for (size_t i = 0; i < n; i++)
		needed[is_ipv6(i)] += precopied[i].state == PRECOPY_NONE;
	close_spare(&spare[0], needed[0]);
	close_spare(&spare[1], needed[1]);
	fastpath_raise_open_file_limit(n);
	handover = must(malloc(fastpath_worker_socket_fd_table_size(&image)));
	handover->pid = getpid();
	for (size_t i = 0; i < n; i++) {
		handover->fd[i] = precopied[i].state == PRECOPY_NONE ? take_spare(is_ipv6(i))
								     : precopied[i].fd;
		if (handover->fd[i] < 0)
			return handover->fd[i];
	}
	return 0;
}

static int write_handover(const char *dir)
{
	size_t size = fastpath_worker_socket_fd_table_size(&image);
	char path[PATH_MAX];
	ssize_t n;

	snprintf(path, sizeof(path), "%s/" FASTPATH_HANDOVER, dir);
	handover_file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	n = handover_file < 0 ? -1 : write(handover_file, handover, size);
	return n < 0 ? -errno : (size_t)n < size ? -ENOSPC : 0;
}

/* ---- running a step for all connections ---- */

static struct {
	fastpath_step_fn *step;
	enum precopy_state skips; /* sockets in this state or a later one do not need the step */
	atomic_size_t next;	  /* the first connection that no thread has taken */
	size_t tried_early;	  /* the remote connections before this one have had the step */
	atomic_int error;
	bool early;	    /* no process has the sockets, so one that fails can be replaced */
	atomic_bool paused; /* the threads take no further connections */
	pthread_t thread[THREADS_MAX];
	int threads;
} work;

/* ssi-streams must first release the addresses of a loopback connection, and begin to queue its packets. */
static bool must_wait(size_t connection)
{
	return fastpath_is_loopback(&image.connection[connection].state);
}

static bool needs_step(size_t connection)
{
	return precopied[connection].state < work.skips &&
	       (must_wait(connection) ? !work.early : connection >= work.tried_early);
}

static void *do_work(void *arg)
{
	size_t n = fastpath_image_count_section_items(&image, FASTPATH_CONNECTION), from;
	struct fastpath_socket_builder b;

	fastpath_builder_init(&b, &image);
	while (!work.error && !work.paused && (from = atomic_fetch_add(&work.next, BATCH)) < n) {
		fastpath_builder_update_clock(&b);
		for (size_t i = from; i < n && i < from + BATCH; i++) {
			int err;

			if (!needs_step(i))
				continue;
			b.before = precopied[i].before;
			err = work.step(&b, handover->fd[i], &image.connection[i]);
			if (err && work.early)
				close(take_fd(handover->fd[i]));
			else if (err)
				work.error = err;
		}
	}
	return arg;
}

/* One CPU is left to the caller or to CRIU. The threads yield to both, but not to other programs. */
static void start_threads(size_t threads)
{
	const struct sched_param priority = {.sched_priority = CKPT_RT_PRIORITY_FROZEN};
	cpu_set_t cpus;
	int most = sched_getaffinity(0, sizeof(cpus), &cpus) == 0 ? CPU_COUNT(&cpus) - 1 : THREADS_MAX;

	most += !most && work.early; /* the caller only waits then */
	while ((size_t)work.threads < threads && work.threads < most && work.threads < THREADS_MAX &&
	       pthread_create(&work.thread[work.threads], nullptr, do_work, nullptr) == 0)
		pthread_setschedparam(work.thread[work.threads++], SCHED_RR, &priority);
}

static void join_threads(void)
{
	while (work.threads)
		pthread_join(work.thread[--work.threads], nullptr);
}

static size_t count_from(enum precopy_state first)
{
	size_t n = 0;

	for (size_t i = 0; i < fastpath_image_count_section_items(&image, FASTPATH_CONNECTION); i++)
		n += precopied[i].state >= first;
	return n;
}

static size_t extra_threads(void)
{
	return (fastpath_image_count_section_items(&image, FASTPATH_CONNECTION) - count_from(work.skips)) /
	       (16 * BATCH);
}

static int finish_work(void)
{
	do_work(nullptr);
	join_threads();
	return work.error;
}

/* ---- the steps ---- */

static fastpath_step_fn *first_step(enum ckpt_tcp tcp)
{
	if (tcp == CKPT_TCP_IMAGES)
		return fastpath_builder_restore_connection;
	return tcp == CKPT_TCP_MODULE && conns_take_prepared() ? fastpath_builder_connect_for_module_import
							       : fastpath_builder_restore_sockopts_only;
}

void fastpath_restore_precopy(int stream, int fence, enum ckpt_tcp tcp, int until)
{
	const struct precopy_receiver r = {
		.stream = stream,
		.fence = fence,
		.until = until,
		.new_socket = take_spare,
		.connect = first_step(tcp),
		.may_leave_repair = tcp == CKPT_TCP_IMAGES,
	};

	if (image.map || r.connect == fastpath_builder_restore_sockopts_only)
		return;
	set_realtime_priority(false);
	fastpath_precopy_receive(&r);
	set_realtime_priority(true);
}

unsigned int fastpath_restore_count_precopied(void)
{
	return (unsigned int)count_from(PRECOPY_IN_REPAIR);
}

static int load_image(const char *dir, enum ckpt_tcp tcp)
{
	int err = fastpath_image_open(&image, dir);

	if (err)
		return err;
	connections = tcp;
	work.step = first_step(tcp);
	work.skips = PRECOPY_IN_REPAIR;
	if (fastpath_image_is_valid(&image))
		return 0;
	fastpath_image_close(&image);
	return -EBADMSG;
}

/* Returns false if `until` becomes readable first. */
static bool await_image(int watch, int until)
{
	struct pollfd p[2] = {{.fd = watch, .events = POLLIN}, {.fd = until, .events = POLLIN}};
	char buf[4096] __attribute__((aligned(__alignof__(struct inotify_event))));
	const struct inotify_event *e;
	ssize_t n;

	while (poll(p, 2, -1) > 0 && !p[1].revents && (n = read(watch, buf, sizeof(buf))) > 0)
		for (char *at = buf; at < buf + n; at += sizeof(*e) + e->len) {
			e = (const void *)at;
			if (e->len && strcmp(e->name, FASTPATH_IMAGE) == 0)
				return true;
		}
	return false;
}

/* The threads end before this returns, because the worker's next steps fork. */
void fastpath_restore_connect_during_dump(const char *dir, enum ckpt_tcp tcp, int until)
{
	/* This stays open, because closing it takes milliseconds. */
	static int watch = -1;

	if (watch < 0 && (spare[0].n || spare[1].n))
		watch = inotify_init1(IN_CLOEXEC);
	if (watch < 0 || image.map || inotify_add_watch(watch, dir, IN_CLOSE_WRITE) < 0 ||
	    !await_image(watch, until) || load_image(dir, tcp) < 0)
		return;
	assign_error = assign_sockets();
	if (assign_error)
		return;
	work.early = true;
	start_threads(1 + extra_threads());
	poll(&(struct pollfd){.fd = until, .events = POLLIN}, 1, -1);
	work.paused = true;
	join_threads();
	work.early = work.paused = false;
	work.tried_early = MIN(work.next, fastpath_image_count_section_items(&image, FASTPATH_CONNECTION));
	for (work.next = 0; work.next < work.tried_early && !must_wait(work.next);)
		work.next++;
}

/* An early attempt fails if a TIME_WAIT socket has the same addresses. netd has removed those by now. */
static int replace_failed_sockets(void)
{
	struct fastpath_socket_builder b;

	fastpath_builder_init(&b, &image);
	for (size_t i = 0; i < fastpath_image_count_section_items(&image, FASTPATH_CONNECTION); i++) {
		if (handover->fd[i] >= 0)
			continue;
		handover->fd[i] = fastpath_builder_create_socket(is_ipv6(i));
		if (handover->fd[i] < 0)
			return handover->fd[i];
		work.error = work.error ?: work.step(&b, handover->fd[i], &image.connection[i]);
	}
	return 0;
}

int fastpath_restore_begin_connecting(const char *dir, enum ckpt_tcp tcp, char error[CKPT_ERROR_MAX])
{
	bool early = image.map;
	int err = early ? 0 : load_image(dir, tcp);

	if (err == -ENOENT) { /* CRIU needs the addresses of all pre-copied sockets */
		free(fastpath_precopy_take(&image));
		return 0;
	}
	if (err) {
		snprintf(error, CKPT_ERROR_MAX, "cannot load the image of the TCP connections: %s",
			 strerror(-err));
		return err;
	}
	err = early ? assign_error ?: replace_failed_sockets() : assign_sockets();
	err = err ?: write_handover(dir);
	if (err) {
		snprintf(error, CKPT_ERROR_MAX, "cannot create %zu TCP sockets: %s%s",
			 fastpath_image_count_section_items(&image, FASTPATH_CONNECTION), strerror(-err),
			 err == -EMFILE ? "; raise the limit on open files of netd" : "");
		return err;
	}
	if (work.next < fastpath_image_count_section_items(&image, FASTPATH_CONNECTION))
		start_threads(1 + extra_threads());
	batch_queue = fastpath_batches_queue(&image, handover->fd, dir);
	return 0;
}

static bool all_processes_installed(void)
{
	size_t size = fastpath_worker_socket_fd_table_size(&image);
	struct stat st;

	for (size_t i = 0; i < fastpath_image_count_section_items(&image, FASTPATH_FD); i++)
		size += !image.fd[i].is_of_worker && (!i || image.fd[i].pid != image.fd[i - 1].pid);
	return fstat(handover_file, &st) == 0 && (size_t)st.st_size == size;
}

static int release(struct fastpath_socket_builder *b, int fd, const struct fastpath_image_tcp_connection *c)
{
	if (connections == CKPT_TCP_IMAGES)
		tcp_repair_end(fd, c->state.flags & TCP_EXPORT_REUSEADDR);
	else if (connections == CKPT_TCP_MODULE && !(c->state.flags & TCP_EXPORT_REUSEADDR))
		setsockopt_uint(fd, SOL_SOCKET, SO_REUSEADDR,
				0); /* see fastpath_builder_connect_for_module_import() */
	close(fd);
	return 0;
}

int fastpath_restore_await_sockets_installed(char error[CKPT_ERROR_MAX])
{
	int err = handover ? finish_work() : 0;

	if (err) {
		snprintf(error, CKPT_ERROR_MAX, "cannot restore a TCP connection: %s", strerror(-err));
		return err;
	}
	if (!handover || all_processes_installed())
		return 0;
	snprintf(error, CKPT_ERROR_MAX,
		 "this version of CRIU did not let netssi restore the TCP connections; see `netctl check`");
	return -ENOTSUP;
}

/* The numbers are mostly consecutive, so this takes few system calls. */
static void close_complete_sockets(void)
{
	const size_t n = fastpath_image_count_section_items(&image, FASTPATH_CONNECTION);
	_free_ bool *closes = nullptr;
	unsigned int end = 0;

	for (size_t i = 0; i < n; i++)
		end = MAX(end, (unsigned int)handover->fd[i] + 1);
	closes = must(calloc(end + 1, sizeof(*closes)));
	for (size_t i = 0; i < n; i++)
		closes[handover->fd[i]] = precopied[i].state == PRECOPY_COMPLETE;
	for (unsigned int from = 0, to; from < end; from = to + 1) {
		for (to = from; closes[to];)
			to++;
		if (to > from)
			close_range(from, to - 1, 0);
	}
}

/* A reference that remained here would keep a connection open after the program has closed it. */
void fastpath_activate_restored_sockets(void)
{
	if (!handover)
		return;
	close_fd(&batch_queue);
	work.step = release;
	work.skips = PRECOPY_COMPLETE;
	work.next = work.tried_early = 0;
	start_threads(extra_threads());
	close_complete_sockets();
	finish_work();
}
