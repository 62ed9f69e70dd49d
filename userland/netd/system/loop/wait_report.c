// SPDX-License-Identifier: GPL-2.0
/* The rollback of a stalled operation ends the processes that could explain it. The files read here cannot block. */
#include "userland/netd/system/loop/wait_report.h"

#include <string.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/log.h"

#define THREADS_MAX 64

static bool is_helper(const char *name)
{
	return (!strncmp(name, "ssi-", strlen("ssi-")) || !strcmp(name, "criu")) &&
	       !name[strspn(name, "abcdefghijklmnopqrstuvwxyz-")];
}

/* Returns false for a thread of the application, which may have thousands of descendants. */
static bool log_thread(const char *app, pid_t tid)
{
	_procfs_ struct procfs comm = procfs_open(tid, "comm");
	_procfs_ struct procfs wchan = procfs_open(tid, "wchan");

	if (!procfs_next_line(&comm) || !is_helper(comm.line))
		return false;
	if (procfs_next_line(&wchan) && strcmp(wchan.line, "0"))
		log_warn("%s: %s (%d) waits in the kernel function %s", app, comm.line, tid, wchan.line);
	else
		log_warn("%s: %s (%d) is running", app, comm.line, tid);
	return true;
}

static void log_tree(const char *app, pid_t pid, int *left)
{
	_procfs_ struct procfs children = {0};
	char name[48];

	proc_each_thread(e, pid) {
		if (!*left || !log_thread(app, e.number))
			return;
		--*left;
	}
	snprintf(name, sizeof(name), "task/%d/children", pid);
	children = procfs_open(pid, name);
	while (children.file && fscanf(children.file, "%d", &pid) == 1)
		log_tree(app, pid, left);
}

void wait_report_log(const char *app, pid_t supervisor)
{
	if (supervisor)
		log_tree(app, supervisor, &(int){THREADS_MAX});
}
