// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU during a restore. CRIU opens a POSIX message queue like a regular file, under the path
 * that ckpt/events/mqueues.c has put into the images. The first process to do so creates the queue.
 */
#include "ckpt/preload/files/mqueue.h"

#include <errno.h>
#include <fcntl.h>
#include <mqueue.h>
#include <stdio.h>
#include <sys/stat.h>

#include "ckpt/events/preload.h"

int mqueue_open(const char *path, int flags)
{
	struct mq_attr attr = {0};
	unsigned int mode;
	int name = 0, fd;

	if (sscanf(path, MQUEUE_PREFIX "%ld:%ld:%o:%n", &attr.mq_maxmsg, &attr.mq_msgsize, &mode, &name) !=
		    3 ||
	    !name) {
		errno = EINVAL;
		return -1;
	}
	fd = mq_open(path + name, (flags & (O_ACCMODE | O_NONBLOCK)) | O_CREAT, mode, &attr);
	if (fd >= 0)
		fchmod(fd, mode); /* CRIU compares the mode, and the umask has changed it */
	return fd;
}
