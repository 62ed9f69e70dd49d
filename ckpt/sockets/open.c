// SPDX-License-Identifier: GPL-2.0
/*
 * Lists the open fds of frozen processes once, for all the steps that need them during the freeze.
 * Examining an fd costs several system calls. Sockets and their properties are therefore listed in bulk by
 * the kernel, and the possibly thousands of connections that ssi_core has exported are skipped.
 */
#include "ckpt/sockets/open.h"

#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/sockets/conns.h"
#include "ckpt/sockets/sockets.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/bpf/inspect/open_sockets.h"

struct listing {
	struct ckpt_fd_list *all;
	size_t size;			      /* allocated bytes */
	const struct fds_pid_fd_set *carried; /* connections exported by ssi_core */
	pid_t pid, inner;
	size_t from, to; /* range in `all` of this process's sockets, sorted by fd */
};

static void put(struct listing *l, const struct ckpt_process_fd *f)
{
	struct ckpt_fd_list *all = l->all;

	all->fd = grow(all->fd, &l->size, all->n * sizeof(*f), sizeof(*f));
	all->fd[all->n++] = *f;
}

static void list_socket(void *arg, const struct open_socket *s)
{
	struct listing *l = arg;

	if (!fds_pid_fd_set_contains(l->carried, l->inner, s->fd))
		put(l, &(struct ckpt_process_fd){.pid = l->pid,
						 .fd = s->fd,
						 .link = "",
						 .st = fds_stat_from_socket_info(s),
						 .socket = *s});
}

static int by_number(const void *a, const void *b)
{
	const struct ckpt_process_fd *x = a, *y = b;

	return (x->fd > y->fd) - (x->fd < y->fd);
}

static bool is_listed(void *arg, int fd)
{
	const struct ckpt_process_fd key = {.fd = fd};
	struct listing *l = arg;

	return fds_pid_fd_set_contains(l->carried, l->inner, fd) ||
	       (l->to > l->from &&
		bsearch(&key, l->all->fd + l->from, l->to - l->from, sizeof(key), by_number));
}

static void list_one(void *arg, const struct ckpt_process_fd *f)
{
	put(arg, &(struct ckpt_process_fd){.pid = f->pid, .fd = f->fd, .link = "", .st = f->st});
}

void ckpt_sockets_each_filtered(pid_t pid, open_sockets_fn *fn, void *arg)
{
	const struct fds_iteration_filter *only = fds_iteration_filter_get(pid);

	if (only)
		open_sockets_among(pid, only->fd, only->n, fn, arg);
	else
		open_sockets_each(pid, fn, arg);
}

static void list_process(struct listing *l, pid_t pid)
{
	l->pid = pid;
	l->inner = l->carried->n ? process_pid_in_own_namespace(pid) : 0;
	l->from = l->all->n;
	ckpt_sockets_each_filtered(pid, list_socket, l);
	l->to = l->all->n; /* unlisted sockets are examined like other files */
	fds_for_each_of_pid_filtered(pid, is_listed, list_one, l);
}

struct ckpt_fd_list *ckpt_fd_list_read(const pid_t *pids, const char *dir)
{
	struct fds_pid_fd_set carried = {0};
	struct listing l = {.all = must(calloc(1, sizeof(*l.all))), .carried = &carried};

	if (dir)
		ckpt_conns_plain(dir, &carried);
	for (; pids && *pids; pids++)
		list_process(&l, *pids);
	free(carried.names);
	return l.all;
}

void ckpt_fd_list_free(struct ckpt_fd_list *all)
{
	if (all)
		free(all->fd);
	free(all);
}

void ckpt_fd_list_for_each(const struct ckpt_fd_list *all,
			   void (*fn)(void *arg, const struct ckpt_process_fd *f), void *arg)
{
	int pidfd = -1;

	for (size_t i = 0; i < all->n; i++) {
		struct ckpt_process_fd f = all->fd[i];

		if (!i || f.pid != all->fd[i - 1].pid) {
			close_fd(&pidfd);
			pidfd = (int)syscall(SYS_pidfd_open, f.pid, 0);
		}
		f.pidfd = &pidfd;
		fn(arg, &f);
	}
	close_fd(&pidfd);
}
