// SPDX-License-Identifier: GPL-2.0
/*
 * Finds the processes that the state of others names. CRIU restores that state before the workers exist, so these
 * processes cannot be workers. See draft.h, and the table in README.md.
 */
#include <unistd.h>

#include "ckpt/memory/source/tracker_int.h"
#include "ckpt/workers/source/draft.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"

static VECTOR(pid_t) named;

static void add_named(pid_t pid)
{
	if (pid && (!named.n || named.at[named.n - 1] != pid))
		vector_push(named, pid);
}

/* A negative clock ID holds the complement of a PID. */
static void add_cpu_clocks(pid_t pid)
{
	_procfs_ struct procfs timers = procfs_open(pid, "timers");
	int clock;

	while (procfs_next_line(&timers))
		if (sscanf(timers.line, "ClockID: %d", &clock) == 1 && clock < 0)
			add_named(~clock >> 3);
}

static void add_directory(pid_t pid)
{
	char link[32], directory[32] = "";
	pid_t subject;

	snprintf(link, sizeof(link), "/proc/%d/cwd", pid);
	if (readlink(link, directory, sizeof(directory) - 1) > 0 &&
	    sscanf(directory, "/proc/%d", &subject) == 1)
		add_named(subject);
}

void worker_scan_fds_for_pid_references(const pid_t *pids, enum worker_activity activity)
{
	_cleanup_(worker_snapshot_free) struct worker_process_snapshot state = {0};

	vector_reserve(named, 1);
	for (named.n = 0; *pids; pids++) {
		worker_snapshot_read_fds(&state, *pids, activity);
		vector_each(f, state.fds) {
			add_named(f->owner);
			add_named(f->subject);
			if (f->kind == WORKER_FILE_SOCKET)
				add_named((pid_t)f->value);
		}
		add_cpu_clocks(*pids);
		add_directory(*pids);
	}
	qsort(named.at, named.n, sizeof(*named.at), tracker_compare_pids);
}

bool worker_pid_is_referenced_by_fd(pid_t inner)
{
	return named.n && (named.at[0] == WORKER_ANY_PID ||
			   bsearch(&inner, named.at, named.n, sizeof(*named.at), tracker_compare_pids));
}
