// SPDX-License-Identifier: GPL-2.0
/* Checks for parent and session relationships that CRIU cannot restore. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/types.h>

#include "ckpt/check/verify/proctree.h"
#include "ckpt/check/check.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"

static const struct {
	const char *reason, *remedy;
} messages[] = {
	[PROCTREE_LOST] =
		{"an earlier migration detached this process from the process tree, so the next one "
		 "would leave it behind",
		 "restart the application"},
	[PROCTREE_STRAY] = {"the session leader of this process has exited, and a process other than the "
			    "application's first one has adopted it",
			    "start this process with setsid -f so that it leads its own session"},
	[PROCTREE_HEADLESS] =
		{"the main thread of this process has exited while other threads are still running",
		 "make the main thread wait for the other threads"},
	[PROCTREE_DESERTED] = {"the leader of this process's group has joined another process group",
			       "wait until one of the two processes has exited"},
};

static pid_t to_host_pid(const pid_t *pids, pid_t inner)
{
	while (*pids && process_pid_in_own_namespace(*pids) != inner)
		pids++;
	return *pids;
}

/* Returns the foreground process group of the process's terminal, or a value below 1 if it has none. */
static pid_t foreground_group(pid_t pid)
{
	_procfs_ struct procfs stat = procfs_open(pid, "stat");
	const char *fields = procfs_next_line(&stat) ? strrchr(stat.line, ')') : nullptr;
	int group = 0;

	return fields && sscanf(fields, ") %*c %*d %*d %*d %*d %d", &group) == 1 ? group : 0;
}

static void check_foreground(struct migration_check *c, pid_t pid)
{
	pid_t group = getsid(pid) == pid ? foreground_group(pid) : 0;

	if (group > 0 && kill(-group, 0) < 0 && errno == ESRCH)
		migration_check_add(c, KIND_FOREGROUND, pid, -1, "",
				    "the foreground process group of this process's terminal has exited",
				    "try again after the shell has taken the terminal back");
}

void check_process_tree_restorable(struct migration_check *c)
{
	_cleanup_(proctree_snapshot_free) struct proctree_snapshot all = {0};
	const struct proctree_process *who;
	enum proctree_problem odd;

	for (const pid_t *p = c->pids; p && *p; p++)
		check_foreground(c, *p);
	if (proctree_snapshot_from_kernel_without_fds(&all, c->pids) < 0)
		return; /* a process exited during the scan */
	odd = proctree_find_unrestorable_process(&all, process_pid_in_own_namespace(c->root), &who);
	if (odd)
		migration_check_add(c, KIND_PROCESS_TREE, to_host_pid(c->pids, who->pid), -1, who->name,
				    messages[odd].reason, messages[odd].remedy);
}
