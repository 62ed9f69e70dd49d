/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_FILE_STAMP_H
#define SSI_FILE_STAMP_H

#include <stdint.h>
#include <sys/stat.h>

#include "userland/lib/util/array.h"

/* Returns a number that changes when the file does, or when a directory gains or loses an entry; 0 if it is missing. */
static inline int64_t file_stamp(const char *path)
{
	struct stat st;
	uint64_t stamp = 0;

	if (stat(path, &st) == 0) {
		const uint64_t parts[] = {st.st_dev, st.st_ino, (uint64_t)st.st_size,
					  (uint64_t)st.st_ctim.tv_sec, (uint64_t)st.st_ctim.tv_nsec};

		for (unsigned int i = 0; i < ARRAY_SIZE(parts); i++)
			stamp = (stamp ^ parts[i]) * 1099511628211ULL;
	}
	return (int64_t)(stamp >> 1);
}

#endif
