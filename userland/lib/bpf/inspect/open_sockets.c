// SPDX-License-Identifier: GPL-2.0
/* Reads the sockets of a process from a BPF iterator; see open_sockets.h. */
#include "userland/lib/bpf/inspect/open_sockets.h"

#include <errno.h>
#include <pthread.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <bpf/bpf.h>

#include "open_sockets.lskel.h"
#include "userland/lib/bpf/light_skeleton.h"
#include "userland/lib/util/cleanup.h"

static struct open_sockets *loaded;
static struct open_socket_cursor *cursor;		 /* shared with the iterator */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* covers loading and the cursor */

static void load(void)
{
	struct timespec tick = {};

	loaded = light_skeleton_load(open_sockets);
	if (!loaded)
		return;
	cursor = light_skeleton_map_value(loaded->maps.cursor.map_fd, sizeof(*cursor));
	if (cursor) {
		clock_getres(CLOCK_MONOTONIC_COARSE, &tick);
		cursor->tick_us = (__u32)(tick.tv_nsec / 1000);
		return;
	}
	open_sockets__destroy(loaded);
	loaded = nullptr;
}

bool open_sockets_prepare(void)
{
	bool is;

	pthread_mutex_lock(&lock);
	if (!loaded)
		load();
	is = loaded;
	pthread_mutex_unlock(&lock);
	return is;
}

void open_sockets_forget(void)
{
	loaded = nullptr;
}

/* Selects only the main thread, whose fds /proc/PID/fd shows. Returns the link's fd, or -errno. */
static int link_to(pid_t pid)
{
	union bpf_iter_link_info of = {.task = {.tid = (__u32)pid}};
	LIBBPF_OPTS(bpf_link_create_opts, opts, .iter_info = &of, .iter_info_len = sizeof(of));

	return loaded ? bpf_link_create(loaded->progs.open_sockets_of.prog_fd, 0, BPF_TRACE_ITER, &opts)
		      : -ENOENT;
}

/* Returns the number of records, or -errno. Advances *from, which becomes -1 after the last fd. */
static int read_batch(int link, const uint8_t *skipped, int *from, struct open_socket some[OPEN_SOCKET_BATCH])
{
	_close_ int list = bpf_iter_create(link);
	ssize_t n;

	if (list < 0)
		return list;
	pthread_mutex_lock(&lock);
	if (skipped)
		memcpy(cursor->skipped, skipped, sizeof(cursor->skipped));
	cursor->next_fd = (__u32)*from;
	cursor->records = 0;
	cursor->complete = true; /* the process may have exited */
	n = read(list, some, OPEN_SOCKET_BATCH * sizeof(*some));
	n = n < 0 ? -errno : n / (ssize_t)sizeof(*some);
	*from = cursor->complete ? -1 : (int)cursor->next_fd;
	if (skipped)
		memset(cursor->skipped, 0, sizeof(cursor->skipped));
	pthread_mutex_unlock(&lock);
	return (int)n;
}

static int list_fds(pid_t pid, bool only_sockets, const uint8_t *skipped, open_sockets_fn *fn, void *arg)
{
	struct open_socket some[OPEN_SOCKET_BATCH];
	_close_ int link = link_to(pid);
	int n = link;

	for (int from = 0; n >= 0 && from >= 0;) {
		n = read_batch(link, skipped, &from, some);
		for (int i = 0; i < n; i++)
			if (some[i].family || !only_sockets)
				fn(arg, &some[i]);
	}
	return n < 0 ? n : 0;
}

int open_sockets_each(pid_t pid, open_sockets_fn *fn, void *arg)
{
	return list_fds(pid, true, nullptr, fn, arg);
}

int open_sockets_and_files(pid_t pid, open_sockets_fn *fn, void *arg)
{
	return open_sockets_prepare() ? list_fds(pid, false, nullptr, fn, arg) : -ENOENT;
}

struct selection {
	const int *next, *end;
	open_sockets_fn *fn;
	void *arg;
};

/* The filter passes some other fds as well. */
static void select_socket(void *arg, const struct open_socket *s)
{
	struct selection *among = arg;

	while (among->next < among->end && *among->next < s->fd)
		among->next++;
	if (among->next < among->end && *among->next == s->fd)
		among->fn(among->arg, s);
}

static int list_among(pid_t pid, bool only_sockets, const int *fds, size_t n, open_sockets_fn *fn, void *arg)
{
	uint8_t skipped[sizeof(cursor->skipped)];

	memset(skipped, 0xff, sizeof(skipped));
	for (size_t i = 0; i < n; i++)
		skipped[(unsigned int)fds[i] % OPEN_SOCKET_FILTER_BITS / 8] &= ~(1U << fds[i] % 8);
	return list_fds(pid, only_sockets, skipped, select_socket,
			&(struct selection){fds, fds + n, fn, arg});
}

int open_sockets_among(pid_t pid, const int *fds, size_t n, open_sockets_fn *fn, void *arg)
{
	return list_among(pid, true, fds, n, fn, arg);
}

int open_sockets_own_file(int fd, open_sockets_fn *fn, void *arg)
{
	return open_sockets_prepare() ? list_among(getpid(), false, &fd, 1, fn, arg) : -ENOENT;
}

static void copy_pipe_flags(void *flags, const struct open_socket *file)
{
	*(uint32_t *)flags = file->pipe_flags;
}

uint32_t open_sockets_pipe_flags(int fd, uint32_t fallback)
{
	open_sockets_own_file(fd, copy_pipe_flags, &fallback);
	return fallback;
}
