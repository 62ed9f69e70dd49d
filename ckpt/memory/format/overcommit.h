/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_CKPT_MEMORY_OVERCOMMIT_H
#define SSI_CKPT_MEMORY_OVERCOMMIT_H

#include <fcntl.h>

#include "userland/lib/util/cleanup.h"

/* Returns false if the kernel ignores MAP_NORESERVE, and charges every writable mapping against a limit. */
static inline bool overcommit_is_allowed(void)
{
	_close_ int fd = open("/proc/sys/vm/overcommit_memory", O_RDONLY | O_CLOEXEC);
	char mode;

	return read(fd, &mode, 1) == 1 && mode != '2';
}

#endif
