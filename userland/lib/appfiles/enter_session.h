/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tells the processes of `netctl enter` from those of the application. They all descend from the session's worker, which
 * adopts their orphans. Its name identifies it, because the senders of a shadow are older than the session.
 */
#ifndef SSI_ENTER_SESSION_H
#define SSI_ENTER_SESSION_H

#include <string.h>

#include "userland/lib/kernel/procfs.h"

#define SESSION_COMM "ssi-run-enter"

/* Returns true if the process or one of its ancestors below `top` is the worker of a session. */
static inline bool process_is_in_session(pid_t pid, pid_t top)
{
	while (pid > 1 && pid != top) {
		const struct procfs_stat stat = procfs_stat(pid);

		if (!strcmp(stat.comm, SESSION_COMM))
			return true;
		pid = stat.parent;
	}
	return false;
}

#endif
