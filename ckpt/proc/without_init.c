// SPDX-License-Identifier: GPL-2.0
/*
 * The application's init process can be omitted from the images if the target starts an identical one. CRIU
 * derives sessions and process groups from the process tree, so init is still needed if a process is in its
 * session or group or was adopted by it.
 */
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/job.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"

static pid_t parent_of(pid_t pid)
{
	return procfs_stat(pid).parent;
}

static bool depends_on_init(pid_t pid, pid_t init)
{
	pid_t parent = parent_of(pid);

	return parent == init || (getsid(pid) == init && getsid(parent) != init);
}

bool ckpt_can_omit_init_process(const pid_t *pids, pid_t init, pid_t cmd)
{
	if (init == cmd) /* the program is PID 1 of a nested namespace, and has no ssi-init */
		return false;
	for (; pids && *pids; pids++)
		if (*pids != init &&
		    (getpgid(*pids) == init || (*pids != cmd && depends_on_init(*pids, init))))
			return false;
	return true;
}
