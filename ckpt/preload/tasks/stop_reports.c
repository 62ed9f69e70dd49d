// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU so that a parent does not learn twice of a child's stop. CRIU restores a stopped
 * process by sending it the stop signal again, which gives its parent another SIGCHLD and another result from
 * wait().
 *
 * The stopped processes are therefore released first, while nothing else runs, and their parents consume what
 * they had already received.
 *
 * CRIU does not restore a continuation that wait() has yet to report. Such a process is stopped and continued
 * again, and the signals that this causes are consumed in the same way.
 */
#include <errno.h>
#include <limits.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/wait.h>

#include "ckpt/events/preload.h"
#include "ckpt/preload/tasks/tracee.h"
#include "ckpt/task/remote.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/compare.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/grow.h"

#define STOP_TRIES   10000
#define STOP_STEP_US 100
#define BIT(signal)  (1ULL << ((signal) - 1))

/* The record in STOPPED_FILE and CONTINUED_FILE. Parents precede their children. */
struct stopped {
	int32_t pid, parent;
	int32_t reported; /* the parent has waited for the stop */
};

/* ---- dump ---- */

/* The last field of stat holds the stop signal until the parent has waited for it. */
static bool was_reported(pid_t pid)
{
	_procfs_ struct procfs stat = procfs_open(pid, "stat");
	const char *last = procfs_next_line(&stat) ? strrchr(stat.line, ' ') : nullptr;

	return last && strcmp(last, " 0") == 0;
}

/*
 * The first stop of a seized thread shows the stop signal if its process was already stopped, or else
 * SIGTRAP.
 */
static bool was_stopped(pid_t tid)
{
	siginfo_t info;

	return trace(PTRACE_GETSIGINFO, tid, 0, &info) == 0 && info.si_code >> 8 == PTRACE_EVENT_STOP &&
	       info.si_signo != SIGTRAP;
}

/* The tracer sees the same report as the parent. */
static bool was_continued(pid_t pid)
{
	siginfo_t info = {0};

	waitid(P_PID, (id_t)pid, &info, WCONTINUED | WNOHANG | WNOWAIT | __WALL);
	return info.si_code == CLD_CONTINUED;
}

void job_control_save_stop_state(pid_t tid)
{
	static void *noted;
	bool stopped;

	if (!getenv(EVENTS_SAVE_ENV) || tgkill(tid, tid, 0) < 0 ||
	    tfind((void *)(intptr_t)tid, &noted, compare_addresses))
		return;
	stopped = was_stopped(tid);
	if (!stopped && !was_continued(tid))
		return;
	tsearch((void *)(intptr_t)tid, &noted, compare_addresses);
	tracee_append_image_record_if_dumping(stopped ? STOPPED_FILE : CONTINUED_FILE,
					      &(struct stopped){nested_pid_inner(tid),
								nested_pid_inner(procfs_stat(tid).parent),
								stopped && was_reported(tid)},
					      sizeof(struct stopped));
}

/* ---- restore ---- */

static void *released; /* tree of thread IDs */

/* Reading the file waits until the thread has left its CPU, and so until it has notified the parent. */
static bool has_stopped(pid_t tid)
{
	_procfs_ struct procfs call = {0};

	if (procfs_stat(tid).state != 'T')
		return false;
	call = procfs_open(tid, "syscall");
	return procfs_next_line(&call) && strcmp(call.line, "running") != 0;
}

/* Each thread takes part in the pending stop before it can run. */
static void release_threads(pid_t pid)
{
	proc_each_thread(e, pid) {
		pid_t tid = e.number;

		blocked_syscall_prepare_restart(tid);
		if (trace(PTRACE_DETACH, tid, 0, 0) < 0)
			continue;
		tsearch((void *)(intptr_t)tid, &released, compare_addresses);
		for (int i = 0; i < STOP_TRIES && !has_stopped(tid); i++)
			usleep(STOP_STEP_US);
	}
}

uint64_t process_pending_signal_mask(pid_t pid)
{
	_procfs_ struct procfs status = procfs_open(pid, "status");
	unsigned long long pending = 0;

	while (procfs_next_line(&status) && sscanf(status.line, "ShdPnd: %llx", &pending) != 1)
		;
	return pending;
}

/* Makes the thread consume one pending signal of the set, if there is one. */
static void consume(struct tracee_syscall_context *r, uint64_t signals)
{
	const struct {
		uint64_t signals;
		struct timespec timeout;
	} args = {.signals = signals};
	unsigned long at = tracee_copy_syscall_argument(r, &args, sizeof(args));

	if (at)
		remote_call(r, SYS_rt_sigtimedwait, at, 0, at + sizeof(args.signals), sizeof(args.signals));
}

/* If the parent is ssi-init and has not been restored, the calls in the parent fail harmlessly. */
static void release(const struct stopped *s)
{
	struct tracee_syscall_context parent = {.tid = nested_pid_outer(s->parent)};
	uint64_t pending = process_pending_signal_mask(parent.tid);

	release_threads(nested_pid_outer(s->pid));
	if (s->reported)
		remote_call(&parent, SYS_waitid, P_PID, (unsigned long)s->pid, 0,
			    WSTOPPED | WNOHANG | __WALL);
	consume(&parent, BIT(SIGCHLD) & ~pending);
	tracee_restore_saved_state(&parent);
}

/* Runs the thread until it has delivered its pending SIGSTOP and reports the resulting stop. */
static void deliver_stop(pid_t tid)
{
	int status, signal = 0;

	while (trace(PTRACE_SYSCALL, tid, 0, signal) == 0 &&
	       TEMP_FAILURE_RETRY(waitpid(tid, &status, __WALL)) == tid && WIFSTOPPED(status) && !signal)
		signal = status >> 16 == PTRACE_EVENT_STOP ? 0 : SIGSTOP;
}

/* The kernel records a continuation only if SIGCONT ends a stop. That also discards blocked stop signals. */
static void continue_again(const struct stopped *s)
{
	struct tracee_syscall_context child = {.tid = nested_pid_outer(s->pid)},
				      parent = {.tid = nested_pid_outer(s->parent)};
	uint64_t of_child = process_pending_signal_mask(child.tid),
		 of_parent = process_pending_signal_mask(parent.tid);

	if (remote_call(&child, SYS_tkill, (unsigned long)s->pid, SIGSTOP) == 0) {
		deliver_stop(child.tid);
		kill(child.tid, SIGCONT);
		consume(&child, BIT(SIGCONT) & ~of_child); /* the child notifies its parent on the way */
	}
	tracee_restore_saved_state(&child);
	for (int signal = SIGTSTP; signal <= SIGTTOU; signal++)
		if (of_child & BIT(signal))
			kill(child.tid, signal);
	consume(&parent, BIT(SIGCHLD) & ~of_parent);
	tracee_restore_saved_state(&parent);
}

/* Calls fn for the records of a file, children first. */
static void each_process(const char *dir, const char *file, void (*fn)(const struct stopped *s))
{
	_free_ struct stopped *list = nullptr;
	size_t n = 0, size = 0;
	char path[PATH_MAX];
	struct stopped s;
	FILE *f;

	snprintf(path, sizeof(path), "%s/%s", dir, file);
	f = fopen(path, "re");
	while (f && fread(&s, sizeof(s), 1, f) == 1) {
		list = grow(list, &size, n * sizeof(s), sizeof(s));
		list[n++] = s;
	}
	if (f)
		fclose(f);
	while (n)
		fn(&list[--n]);
}

bool job_control_restore_all_check_tid_detached(pid_t tid)
{
	const char *dir = getenv(EVENTS_LOAD_ENV);
	static bool done;

	if (dir && !done) {
		done = true;
		each_process(dir, CONTINUED_FILE, continue_again);
		each_process(dir, STOPPED_FILE, release);
	}
	return tfind((void *)(intptr_t)tid, &released, compare_addresses);
}
