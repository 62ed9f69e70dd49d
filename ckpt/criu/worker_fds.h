/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lets the processes of a restore take sockets from the restore worker, normally with pidfd_getfd(). Some kernels
 * refuse that call in a nested PID namespace (nested_pids.h), from which the worker is invisible. There, a thread of
 * the worker sends each descriptor through a UNIX socket.
 */
#ifndef SSI_CKPT_WORKER_FDS_H
#define SSI_CKPT_WORKER_FDS_H

#include <sys/types.h>

#define WORKER_FDS_KEY "netssi-worker" /* CRIU inherits the result of worker_fds_serve() under this key */

/* Starts the thread, which ends when all copies of the returned socket are closed. Returns -errno on failure. */
int worker_fds_serve(void);
/* Returns a handle for one process, or -1 with errno set. */
int worker_fds_open(pid_t worker);
/* Duplicates the worker's `fd` at the lowest free number, with FD_CLOEXEC. Returns -1 with errno set on failure. */
int worker_fds_take(int handle, int fd);

#endif
