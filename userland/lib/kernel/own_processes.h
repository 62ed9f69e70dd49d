/* SPDX-License-Identifier: GPL-2.0 */
/* Tells the supervisor's workers, which run in the application's namespaces and cgroup, from the application. */
#ifndef SSI_OWN_PROCESSES_H
#define SSI_OWN_PROCESSES_H

#include <string.h>
#include <unistd.h>

#include "userland/lib/kernel/procfs.h"

#define INIT_COMM "ssi-run-init" /* of PID 1; its workers keep the name */

/* Returns the worker that the process is, or that leads its session, or else 0. */
static inline pid_t process_find_worker(pid_t pid)
{
	const pid_t candidates[] = {pid, getsid(pid)};

	for (int i = 0; i < 2; i++) {
		const struct procfs_stat stat = procfs_stat(candidates[i]);

		if (!strcmp(stat.comm, INIT_COMM) && !strcmp(procfs_stat(stat.parent).comm, INIT_COMM))
			return candidates[i];
	}
	return 0;
}

#endif
