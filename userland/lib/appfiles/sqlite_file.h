/* SPDX-License-Identifier: GPL-2.0 */
/* Recognises the file of an SQLite database, unless it is empty or encrypted. */
#ifndef SSI_SQLITE_FILE_H
#define SSI_SQLITE_FILE_H

#include <string.h>
#include <unistd.h>

constexpr off_t SQLITE_MIN_PAGE = 512;

static inline bool sqlite_file_has_header(int fd)
{
	static const char begins[] = "SQLite format 3";
	char head[sizeof(begins)];

	return pread(fd, head, sizeof(head), 0) == sizeof(head) && !memcmp(head, begins, sizeof(head));
}

#endif
