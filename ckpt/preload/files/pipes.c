// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU to dump a pipe that holds more bytes than its size, as splice() from a socket allows.
 * CRIU would save only as many bytes as the size, so it is told a size that fits them all.
 *
 * In a restore, it opens the pipes again that ckpt/events/pipe_ends.c has marked.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "ckpt/events/preload.h"
#include "ckpt/preload/record.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"

static int (*real)(int, int, ...);

static bool reopen(int fd, int mode)
{
	_close_ int again = open(fd_path(fd).text, mode | O_NONBLOCK);

	return again >= 0 && real(again, F_SETFL, real(fd, F_GETFL)) == 0 && dup2(again, fd) == fd;
}

EXPORTED int fcntl64(int fd, int command, ...)
{
	unsigned long argument;
	int result, unread;
	va_list more;

	real = real ?: (int (*)(int, int, ...))dlsym(RTLD_NEXT, "fcntl64");
	va_start(more, command);
	argument = va_arg(more, unsigned long);
	va_end(more);
	if (command == F_SETSIG && argument & REOPEN_MARK(0)) {
		if (!reopen(fd, argument >> REOPEN_MODE_SHIFT & O_ACCMODE))
			return -1;
		argument &= ~REOPEN_MARK(O_ACCMODE);
	}
	result = real(fd, command, argument);
	if (command == F_GETPIPE_SZ && result > 0 && ioctl(fd, FIONREAD, &unread) == 0 && unread > result)
		return unread;
	return result;
}
