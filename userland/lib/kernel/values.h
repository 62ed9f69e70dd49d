/* SPDX-License-Identifier: GPL-2.0 */
/* Reads and writes numbers in the text files of /proc, /sys and cgroups. The path is a printf() format. */
#ifndef SSI_VALUES_H
#define SSI_VALUES_H

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"

static inline int __attribute__((format(printf, 2, 0))) value_open(int flags, const char *format,
								   va_list args)
{
	char path[PATH_MAX];

	vsnprintf(path, sizeof(path), format, args);
	return open(path, flags | O_CLOEXEC);
}

/* Returns the decimal number after `key`, which may be empty, at the start of a line, or else `missing`. */
static inline long long __attribute__((format(printf, 3, 4))) value_read(const char *key, long long missing,
									 const char *path, ...)
{
	_fclose_ FILE *file = nullptr;
	long long value;
	char line[256];
	va_list args;
	int fd;

	va_start(args, path);
	fd = value_open(O_RDONLY, path, args);
	va_end(args);
	file = fd < 0 ? nullptr : must(fdopen(fd, "r"));
	while (file && fgets(line, sizeof(line), file))
		if (strncmp(line, key, strlen(key)) == 0 && sscanf(line + strlen(key), "%lld", &value) == 1)
			return value;
	return missing;
}

/* Returns 0 or -errno. */
static inline int __attribute__((format(printf, 2, 3))) value_write(long long value, const char *path, ...)
{
	_close_ int fd = -1;
	va_list args;

	va_start(args, path);
	fd = value_open(O_WRONLY, path, args);
	va_end(args);
	return fd < 0 || dprintf(fd, "%lld", value) < 0 ? -errno : 0;
}

#endif
