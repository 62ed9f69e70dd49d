/* SPDX-License-Identifier: GPL-2.0 */
/* Calls fanotify_init(), and raises the limit on groups if necessary. The kernel's default is only 128. */
#ifndef SSI_RUN_FANOTIFY_GROUP_H
#define SSI_RUN_FANOTIFY_GROUP_H

#include <errno.h>
#include <sys/fanotify.h>

#include "userland/lib/kernel/values.h"

#define GROUPS_LIMIT "/proc/sys/fs/fanotify/max_user_groups"

static inline int fanotify_group_open(unsigned int flags, unsigned int file_flags)
{
	const int group = fanotify_init(flags, file_flags);

	if (group >= 0 || errno != EMFILE || value_write(2 * value_read("", 64, GROUPS_LIMIT), GROUPS_LIMIT))
		return group;
	return fanotify_init(flags, file_flags);
}

#endif
