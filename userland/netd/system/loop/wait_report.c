// SPDX-License-Identifier: GPL-2.0
/* The rollback of a stalled operation ends the processes that could explain it. The files read here cannot block. */
#include "userland/netd/system/loop/wait_report.h"

#include <string.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/log.h"

/* The numbers of threads that may still be handled. An application may have thousands. */
struct budget {
	int helpers, examined, logged;
};

static bool is_helper(const char *name)
{
	return (!strncmp(name, "ssi-", strlen("ssi-")) || !strcmp(name, "criu")) &&
	       !name[strspn(name, "abcdefghijklmnopqrstuvwxyz-")];
}

/* Returns false if the budget for this kind of thread is spent. CRIU may wait for a thread that has not stopped. */
static bool log_thread(const char *app, pid_t tid, struct budget *left)
{
	_procfs_ struct procfs comm = procfs_open(tid, "comm");
	_procfs_ struct procfs wchan = procfs_open(tid, "wchan");
	const bool is_own = procfs_next_line(&comm) && is_helper(comm.line);
	const bool waits = procfs_next_line(&wchan) && strcmp(wchan.line, "0");
	const char *name = is_own ? comm.line : "a thread of the application";

	if (--*(is_own ? &left->helpers : &left->examined) < 0)
		return false;
	if (!is_own && ((waits && !strcmp(wchan.line, "ptrace_stop")) || --left->logged < 0))
		return true;
	if (waits)
		log_warn("%s: %s (%d) waits in the kernel function %s", app, name, tid, wchan.line);
	else
		log_warn("%s: %s (%d) is running", app, name, tid);
	return true;
}

static void log_tree(const char *app, pid_t pid, struct budget *left)
{
	_procfs_ struct procfs children = {0};
	char name[48];

	proc_each_thread(e, pid)
		if (!log_thread(app, e.number, left))
			return;
	snprintf(name, sizeof(name), "task/%d/children", pid);
	children = procfs_open(pid, name);
	while (children.file && fscanf(children.file, "%d", &pid) == 1)
		log_tree(app, pid, left);
}

void wait_report_log(const char *app, pid_t supervisor)
{
	if (supervisor)
		log_tree(app, supervisor, &(struct budget){.helpers = 64, .examined = 256, .logged = 8});
}
