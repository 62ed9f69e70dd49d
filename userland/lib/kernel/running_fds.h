/* SPDX-License-Identifier: GPL-2.0 */
/* Iterates over the fds of a running process, except those that open_socket_is_plain() says to leave alone. */
#ifndef SSI_RUNNING_FDS_H
#define SSI_RUNNING_FDS_H

#include <netinet/in.h>
#include <sys/types.h>

#include "bpf/migrate/open_socket.h"

typedef void open_sockets_fn(void *arg, const struct open_socket *s);

/*
 * Returns true for a TCP socket that does not listen and that the record describes completely. Leave such an
 * fd alone while its process runs: even reading /proc/PID/fd takes a reference, which delays a close(), so
 * that epoll can report the closed socket once more.
 */
static inline bool open_socket_is_plain(const struct open_socket *s)
{
	enum { CLOSED = 7, LISTENS = 10 }; /* callers use conflicting headers for the TCP states */
	unsigned int harmless = OPEN_SOCKET_FREEBIND | (s->state == CLOSED ? 0 : OPEN_SOCKET_UNREAD);

	return (s->family == AF_INET || s->family == AF_INET6) && s->type == SOCK_STREAM &&
	       s->protocol == IPPROTO_TCP && s->state != LISTENS && !(s->flags & ~harmless);
}

/* A program that links libbpf sets this to open_sockets_and_files(). Otherwise, all fds are listed. */
extern int (*fds_lister)(pid_t pid, open_sockets_fn *fn, void *arg);

struct running_fd {
	int number;
	char path[48]; /* the link in /proc */
	pid_t pid;
	int *all;
	size_t next, n, size;
};

struct running_fd running_fds_begin(pid_t pid);
bool running_fds_next(struct running_fd *f);
void running_fds_end(struct running_fd *f);

/* The loop declares `f`. `pid` must be the main thread, because older kernels list nothing for the others. */
#define running_each_fd(f, pid)                                                                      \
	for (__attribute__((cleanup(running_fds_end))) struct running_fd f = running_fds_begin(pid); \
	     running_fds_next(&f);)

#endif
