/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lists the open sockets of a process with a BPF iterator. Querying each socket separately takes about a
 * dozen system calls, which would add to the freeze. The iterator takes no reference to the files, so a
 * running process cannot notice it.
 */
#ifndef SSI_OPEN_SOCKETS_H
#define SSI_OPEN_SOCKETS_H

#include "userland/lib/kernel/running_fds.h"

/*
 * Loads the BPF iterator. This takes a few milliseconds, so call it before freezing the application. Returns
 * false if this node cannot run it.
 */
bool open_sockets_prepare(void);
/* A child process calls this first, because it must not share its parent's iterator. */
void open_sockets_forget(void);
/*
 * Calls `fn` for each socket in fd order. Returns 0, or -errno if the list is incomplete or
 * open_sockets_prepare() has not succeeded.
 */
int open_sockets_each(pid_t pid, open_sockets_fn *fn, void *arg);
/* Also reports the other files, for which only `fd`, `next_watch` and `pipe_flags` are set. Loads the iterator if necessary. */
int open_sockets_and_files(pid_t pid, open_sockets_fn *fn, void *arg);
/* Examines only the `n` fds in the sorted list. No other thread may use the iterator meanwhile. */
int open_sockets_among(pid_t pid, const int *fds, size_t n, open_sockets_fn *fn, void *arg);
/* The same for one of the caller's own fds, of any type. Loads the iterator if necessary. */
int open_sockets_own_file(int fd, open_sockets_fn *fn, void *arg);
/*
 * Returns the enum open_pipe_flag bits of the caller's fd, which may have O_PATH, or `fallback`. Unlike any system call, this neither
 * waits for the pipe's mutex nor wakes a program that waits in open().
 */
uint32_t open_sockets_pipe_flags(int fd, uint32_t fallback);

#endif
