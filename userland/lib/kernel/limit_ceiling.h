/* SPDX-License-Identifier: GPL-2.0 */
/* The highest resource limits that a process which is restored on this node can get. */
#ifndef SSI_LIMIT_CEILING_H
#define SSI_LIMIT_CEILING_H

#include <linux/capability.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/resource.h>

#include "userland/lib/kernel/values.h"

/* The caller is root, and CRIU inherits its limits. */
static inline rlim_t limit_ceiling(int resource)
{
	struct rlimit own = {.rlim_max = RLIM_INFINITY};
	const rlim_t of_kernel = resource == RLIMIT_NOFILE
					 ? (rlim_t)value_read("", -1, "/proc/sys/fs/nr_open")
					 : RLIM_INFINITY;

	if (prctl(PR_CAPBSET_READ, CAP_SYS_RESOURCE) == 0)
		getrlimit(resource, &own);
	return MIN(own.rlim_max, of_kernel);
}

#endif
