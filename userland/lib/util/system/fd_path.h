/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The path through which a system call reaches the file of an fd, even a symlink that was opened with O_PATH.
 * `fd_path(fd).text` lasts until the end of its expression.
 */
#ifndef SSI_FD_PATH_H
#define SSI_FD_PATH_H

#include <stdio.h>

struct fd_path {
	char text[32];
};

static inline struct fd_path fd_path(int fd)
{
	struct fd_path path;

	snprintf(path.text, sizeof(path.text), "/proc/self/fd/%d", fd);
	return path;
}

#endif
