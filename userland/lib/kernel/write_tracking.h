/* SPDX-License-Identifier: GPL-2.0 */
/* Checks whether the kernel has what the memory tracker needs (ckpt/memory/source/protect.h). That is so from Linux 6.11. */
#ifndef SSI_WRITE_TRACKING_H
#define SSI_WRITE_TRACKING_H

#include <fcntl.h>
#include <linux/fs.h>
#include <linux/userfaultfd.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"

#define WRITE_TRACKING_FEATURES (UFFD_FEATURE_WP_ASYNC | UFFD_FEATURE_WP_UNPOPULATED)

static inline bool write_tracking_works(void)
{
	_close_ int uffd = (int)syscall(SYS_userfaultfd, O_CLOEXEC | UFFD_USER_MODE_ONLY);
	_close_ int maps = open("/proc/self/maps", O_RDONLY | O_CLOEXEC);
	struct procmap_query first = {.size = sizeof(first),
				      .query_flags = PROCMAP_QUERY_COVERING_OR_NEXT_VMA};
	struct uffdio_api api = {UFFD_API, WRITE_TRACKING_FEATURES};

	/* The memory stream supports no other page size. */
	return getpagesize() == 4096 && ioctl(uffd, UFFDIO_API, &api) == 0 &&
	       ioctl(maps, PROCMAP_QUERY, &first) == 0;
}

#endif
