/* SPDX-License-Identifier: GPL-2.0 */
/* Access to the sockets of other processes. */
#ifndef SSI_CKPT_FASTPATH_LENDER_H
#define SSI_CKPT_FASTPATH_LENDER_H

#include <errno.h>
#include <sys/pidfd.h>
#include <sys/socket.h>

#include "userland/lib/util/cleanup.h"

/* Keeps the pidfd of the process whose fds were duplicated last. Initialise it with LENDER. */
struct pidfd_cache {
	pid_t pid;
	int pidfd;
};

static inline void pidfd_cache_close(struct pidfd_cache *l)
{
	close_fd(&l->pidfd);
}

#define LENDER(name) _cleanup_(pidfd_cache_close) struct pidfd_cache name = {.pidfd = -1}

/* Duplicates an fd of a process. Like the function below, it returns -errno on failure. */
static inline int pidfd_cache_dup_process_fd(struct pidfd_cache *l, pid_t pid, int fd)
{
	if (l->pid != pid || l->pidfd < 0) {
		pidfd_cache_close(l);
		*l = (struct pidfd_cache){pid, pidfd_open(pid, 0)};
	}
	fd = l->pidfd < 0 ? -1 : pidfd_getfd(l->pidfd, fd, 0);
	return fd < 0 ? -errno : fd;
}

static inline int setsockopt_uint(int fd, int level, int name, unsigned int value)
{
	return setsockopt(fd, level, name, &value, sizeof(value)) < 0 ? -errno : 0;
}

#endif
