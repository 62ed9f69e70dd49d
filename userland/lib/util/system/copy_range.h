/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_COPY_RANGE_H
#define SSI_COPY_RANGE_H

#include <errno.h>
#include <sys/sendfile.h>

/*
 * Copies `size` bytes at offset `at` of `from` to the current position of `to`. Returns 0 or -errno (-EIO
 * if the source is too short).
 */
static inline int copy_range(int to, int from, off_t at, off_t size)
{
	for (off_t end = at + size; at < end;) {
		ssize_t n = sendfile(to, from, &at, (size_t)(end - at));

		if (n <= 0)
			return n < 0 ? -errno : -EIO;
	}
	return 0;
}

#endif
