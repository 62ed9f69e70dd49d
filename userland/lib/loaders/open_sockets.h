/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lists the open sockets of a process with a BPF iterator. Querying each socket separately takes about a
 * dozen system calls, which would add to the downtime.
 */
#ifndef SSI_OPEN_SOCKETS_H
#define SSI_OPEN_SOCKETS_H

#include <stdbool.h>
#include <sys/types.h>

#include "bpf/migrate/open_socket.h"

/*
 * Loads the BPF iterator. This takes a few milliseconds, so call it before freezing the application. Returns
 * false if this node cannot run it.
 */
bool open_sockets_prepare(void);
/*
 * Calls `fn` for each socket in fd order. Returns 0, or -errno if the list is incomplete or
 * open_sockets_prepare() has not succeeded.
 */
int open_sockets_each(pid_t pid, void (*fn)(void *arg, const struct open_socket *s), void *arg);
/* Examines only the `n` fds in the sorted list. */
int open_sockets_among(pid_t pid, const int *fds, size_t n,
		       void (*fn)(void *arg, const struct open_socket *s), void *arg);

#endif
