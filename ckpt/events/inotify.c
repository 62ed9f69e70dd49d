// SPDX-License-Identifier: GPL-2.0
/*
 * Continues the numbers of an instance's watches, so that a new watch is not taken for one that was removed.
 *
 * Also tells a restored program that it has missed inotify events. No call can queue an event, but the kernel
 * queues IN_Q_OVERFLOW when the queue is full, and programs answer that by scanning their files again. So the
 * queue is filled with events of a temporary file, and these are read again.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/inotify.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "ckpt/events/parts.h"
#include "userland/lib/bpf/inspect/open_sockets.h"
#include "userland/lib/util/cleanup.h"

#define SCRATCH	    ".overflow"
#define FIRST_BATCH 8192 /* pairs of events that fill a queue of the default size */
#define EVENT	    ((int)sizeof(struct inotify_event))

#define SET_NEXT_WATCH _IOW('I', 0, int32_t) /* <linux/inotify.h> conflicts with <sys/inotify.h> */

static void copy_next_watch(void *next, const struct open_socket *file)
{
	*(uint32_t *)next = file->next_watch;
}

/* A trial watch would reveal the number too, but its removal would leave an event in the program's queue. */
uint32_t inotify_next_watch(int inotify)
{
	uint32_t next = 0;

	open_sockets_own_file(inotify, copy_next_watch, &next);
	return next > 1 && next <= INT32_MAX ? next : 0;
}

int inotify_set_next_watch(int inotify, uint32_t next)
{
	return ioctl(inotify, SET_NEXT_WATCH, (unsigned long)next) < 0 ? -errno : 0;
}

static int queued_bytes(int inotify)
{
	int bytes = 0;

	return ioctl(inotify, FIONREAD, &bytes) < 0 ? -errno : bytes;
}

/* Two kinds of event alternate, because the kernel merges equal ones. A full queue stops growing. */
static int fill(int inotify, int file)
{
	int before, after = 0;
	char byte = 0;

	for (int pairs = FIRST_BATCH + 1;; pairs = FIRST_BATCH) {
		before = after;
		for (int i = 0; i < pairs; i++)
			if (pwrite(file, &byte, 1, 0) < 0 || pread(file, &byte, 1, 0) < 0)
				return -errno;
		after = queued_bytes(inotify);
		if (after < before + 2 * pairs * EVENT)
			return after;
	}
}

static int discard(int inotify, int bytes)
{
	char events[65536];

	while (bytes > 0) {
		ssize_t n =
			read(inotify, events, bytes < (int)sizeof(events) ? (size_t)bytes : sizeof(events));

		if (n < 0)
			return -errno;
		bytes -= (int)n;
	}
	return 0;
}

int inotify_inject_overflow_event(int inotify, int dir)
{
	_close_ int file = openat(dir, SCRATCH, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	_close_ int cwd = open(".", O_PATH | O_CLOEXEC);
	int watch, bytes;

	if (file < 0 || fchdir(dir) < 0)
		return -errno;
	watch = inotify_add_watch(inotify, SCRATCH, IN_MODIFY | IN_ACCESS);
	bytes = watch < 0 ? -errno : fill(inotify, file);
	inotify_rm_watch(inotify, watch); /* the full queue drops its IN_IGNORED */
	unlinkat(dir, SCRATCH, 0);
	if (fchdir(cwd) < 0)
		return -errno;
	return bytes < 0 ? bytes : discard(inotify, bytes - EVENT);
}
