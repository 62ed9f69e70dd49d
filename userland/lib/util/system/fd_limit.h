/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_FD_LIMIT_H
#define SSI_FD_LIMIT_H

#include <sys/resource.h>

/* Raises the soft limit on open files to the hard limit. Returns the new limit, or 0 on failure. */
static inline rlim_t raise_fd_limit(void)
{
	struct rlimit files;

	if (getrlimit(RLIMIT_NOFILE, &files) < 0)
		return 0;
	files.rlim_cur = files.rlim_max;
	return setrlimit(RLIMIT_NOFILE, &files) < 0 ? 0 : files.rlim_cur;
}

#endif
