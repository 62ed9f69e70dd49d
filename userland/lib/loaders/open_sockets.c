// SPDX-License-Identifier: GPL-2.0
/* Reads the sockets of a process from a BPF task-file iterator; see open_sockets.h. */
#include "userland/lib/loaders/open_sockets.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "open_sockets.skel.h"
#include "userland/lib/util/cleanup.h"

#define BATCH_SIZE 512

static struct open_sockets *loaded;

bool open_sockets_prepare(void)
{
	if (loaded)
		return true;
	libbpf_set_print(NULL);
	loaded = open_sockets__open_and_load();
	return loaded;
}

/* Returns an iterator fd for the sockets of `pid`, or -errno. */
static int open_iterator(pid_t pid)
{
	union bpf_iter_link_info of = {.task = {.pid = (__u32)pid}};
	LIBBPF_OPTS(bpf_link_create_opts, opts, .iter_info = &of, .iter_info_len = sizeof(of));
	_close_ int link = loaded ? bpf_link_create(bpf_program__fd(loaded->progs.open_sockets_of), 0,
						    BPF_TRACE_ITER, &opts)
				  : -ENOENT;

	return link < 0 ? link : bpf_iter_create(link);
}

int open_sockets_each(pid_t pid, void (*fn)(void *arg, const struct open_socket *s), void *arg)
{
	struct open_socket some[BATCH_SIZE];
	_close_ int list = open_iterator(pid);
	size_t had = 0;
	ssize_t n = 0;

	if (list < 0)
		return list;
	while ((n = read(list, (char *)some + had, sizeof(some) - had)) > 0) {
		size_t whole;

		had += (size_t)n;
		whole = had / sizeof(*some);
		for (size_t i = 0; i < whole; i++)
			fn(arg, &some[i]);
		had -= whole * sizeof(*some);
		memcpy(some, some + whole, had);
	}
	return n < 0 ? -errno : 0;
}

struct selection {
	const int *next, *end;
	void (*fn)(void *arg, const struct open_socket *s);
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

int open_sockets_among(pid_t pid, const int *fds, size_t n,
		       void (*fn)(void *arg, const struct open_socket *s), void *arg)
{
	int err;

	if (!loaded)
		return -ENOENT;
	memset(loaded->bss->skipped, 0xff, sizeof(loaded->bss->skipped));
	for (size_t i = 0; i < n; i++)
		loaded->bss->skipped[(unsigned int)fds[i] % OPEN_SOCKET_FILTER_BITS / 8] &=
			~(1U << fds[i] % 8);
	err = open_sockets_each(pid, select_socket, &(struct selection){fds, fds + n, fn, arg});
	memset(loaded->bss->skipped, 0, sizeof(loaded->bss->skipped));
	return err;
}
