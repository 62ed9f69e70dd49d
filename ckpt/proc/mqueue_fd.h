/* SPDX-License-Identifier: GPL-2.0 */
/* Recognises POSIX message queues, which /proc shows as regular files in the root directory. */
#ifndef SSI_CKPT_MQUEUE_FD_H
#define SSI_CKPT_MQUEUE_FD_H

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#define MQUEUE_MAGIC	 0x19800202
#define MQUEUE_FILE_SIZE 80 /* the kernel reports this size for every queue */

static inline bool is_mqueue(pid_t pid, int fd, const struct stat *st)
{
	struct statfs fs;
	char path[64];

	if (!S_ISREG(st->st_mode) || st->st_size != MQUEUE_FILE_SIZE)
		return false;
	snprintf(path, sizeof(path), "/proc/%d/fd/%d", pid, fd);
	return statfs(path, &fs) == 0 && fs.f_type == MQUEUE_MAGIC;
}

/* Opens the queue again, for sending and receiving without blocking. */
static inline int mqueue_reopen(pid_t pid, int fd)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/fd/%d", pid, fd);
	return open(path, O_RDWR | O_NONBLOCK | O_CLOEXEC);
}

/* Returns true if a process has registered with mq_notify(). */
static inline bool mqueue_notifies(int queue)
{
	char status[MQUEUE_FILE_SIZE + 1] = "";
	const char *pid = pread(queue, status, MQUEUE_FILE_SIZE, 0) > 0 ? strstr(status, "NOTIFY_PID:")
									: nullptr;

	return pid && strtol(pid + strlen("NOTIFY_PID:"), nullptr, 10) != 0;
}

#endif
