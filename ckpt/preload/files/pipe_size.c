// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU to dump a pipe that holds more bytes than its size, as splice() from a socket allows.
 * CRIU would save only as many bytes as the size, so it is told a size that fits them all.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/ioctl.h>

#include "ckpt/preload/record.h"

EXPORTED int fcntl64(int fd, int command, ...)
{
	static int (*real)(int, int, ...);
	int result, unread;
	va_list more;

	real = real ?: (int (*)(int, int, ...))dlsym(RTLD_NEXT, "fcntl64");
	va_start(more, command);
	result = real(fd, command, va_arg(more, void *));
	va_end(more);
	if (command == F_GETPIPE_SZ && result > 0 && ioctl(fd, FIONREAD, &unread) == 0 && unread > result)
		return unread;
	return result;
}
