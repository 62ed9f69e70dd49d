// SPDX-License-Identifier: GPL-2.0
/* Checks for parent and session relationships that CRIU cannot restore. */
#include <stdio.h>
#include <sys/types.h>

#include "ckpt/check/proctree.h"
#include "ckpt/check/check.h"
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
};

static pid_t to_host_pid(const pid_t *pids, pid_t inner)
{
	while (*pids && fds_inner_pid(*pids) != inner)
		pids++;
	return *pids;
}

void check_process_tree(struct check *c)
{
	_cleanup_(proctree_free) struct proctree all = {0};
	const struct proctree_process *who;
	enum proctree_problem odd;

	if (proctree_of_processes(&all, c->pids) < 0)
		return; /* a process exited during the scan */
	odd = proctree_find_unrestorable(&all, fds_inner_pid(c->root), &who);
	if (odd)
		check_refuse(c, to_host_pid(c->pids, who->pid), -1, who->name, messages[odd].reason,
			     messages[odd].remedy);
}
