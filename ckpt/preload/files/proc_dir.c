// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU to dump an open /proc/PID directory. CRIU overwrites the terminating NUL of that path
 * with a slash, and so saves whatever follows in its buffer. A second NUL keeps the path valid.
 */
#include <fcntl.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/preload/record.h"
#include "ckpt/preload/sockets/paths.h"

#define PROC "/proc/"

EXPORTED ssize_t readlink(const char *restrict path, char *restrict buf, size_t size)
{
	ssize_t n = socket_path_read_link(path, buf, size);

	if (n < 0)
		n = syscall(SYS_readlinkat, AT_FDCWD, path, buf, size);
	if (n > (ssize_t)strlen(PROC) && (size_t)n + 1 < size && memcmp(buf, PROC, strlen(PROC)) == 0)
		buf[n + 1] = '\0';
	return n;
}
