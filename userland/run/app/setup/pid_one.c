// SPDX-License-Identifier: GPL-2.0
#include "userland/run/app/setup/pid_one.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ckpt/events/calls/parking.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/system/child.h"

#define BLOCKED_TRIES 200 /* of 1 ms each */
#define STOP_TRIES    3	  /* the thread may stop in the middle of a fork */
#define STOP_S	      1

enum disposition { UNHANDLED, BLOCKED, HANDLED };

static int default_action(int sig)
{
	switch (sig) {
	case SIGKILL:
	case SIGSTOP:
	case SIGCHLD:
	case SIGCONT:
	case SIGURG:
	case SIGWINCH:
		return 0;
	case SIGTSTP:
	case SIGTTIN:
	case SIGTTOU:
		return SIGSTOP;
	default:
		return SIGKILL;
	}
}

static enum disposition disposition_of(pid_t pid, int sig)
{
	_procfs_ struct procfs status = procfs_open(pid, "status");
	unsigned long long blocked = 0, ignored = 0, caught = ~0ULL;

	while (procfs_next_line(&status)) {
		sscanf(status.line, "SigBlk: %llx", &blocked);
		sscanf(status.line, "SigIgn: %llx", &ignored);
		sscanf(status.line, "SigCgt: %llx", &caught);
	}
	if ((ignored | caught) >> (sig - 1) & 1)
		return HANDLED;
	return blocked >> (sig - 1) & 1 ? BLOCKED : UNHANDLED;
}

/*
 * A program that sleeps with the signal blocked will read it from a signalfd or similar. Shells and libc
 * block signals too, but only while they fork.
 */
static enum disposition lasting_disposition(pid_t pid, int sig)
{
	for (int i = 0;; i++) {
		bool sleeps = procfs_stat(pid).state == 'S';
		enum disposition is = disposition_of(pid, sig);

		if (is != BLOCKED || (sleeps && procfs_stat(pid).state == 'S') || i == BLOCKED_TRIES)
			return is;
		usleep(1000);
	}
}

static bool is_in_sigwait(pid_t pid)
{
	_procfs_ struct procfs call = procfs_open(pid, "syscall");

	return procfs_next_line(&call) && atoi(call.line) == SYS_rt_sigtimedwait;
}

/*
 * During sigwait(), the awaited signals appear to be unblocked. A stopped thread has left that call. The
 * tracer is a child, because only its exit can release a thread that does not stop in time.
 */
static bool is_unhandled_when_stopped(pid_t pid, int sig)
{
	pid_t tracer = fork();
	int status;
	siginfo_t info;

	if (tracer == 0) {
		alarm(STOP_S);
		if (ptrace(PTRACE_SEIZE, pid, nullptr, nullptr) < 0 ||
		    ptrace(PTRACE_INTERRUPT, pid, nullptr, nullptr) < 0)
			_exit(1); /* the thread may be in sigwait(), so it gets the original signal */
		waitid(P_PID, (id_t)pid, &info, WSTOPPED | WEXITED | WNOWAIT | __WALL);
		_exit(disposition_of(pid, sig) != UNHANDLED);
	}
	status = child_wait(tracer);
	/* A thread that does not stop is not in sigwait() either, unless it gets no CPU time. */
	return status == 0 || (status > 0 && WIFSIGNALED(status) && procfs_stat(pid).state == 'D');
}

int pid_one_replacement(pid_t pid, int sig)
{
	int action = pid > 0 ? default_action(sig) : 0;

	for (int i = 0; action && i < STOP_TRIES && lasting_disposition(pid, sig) == UNHANDLED; i++)
		if (parking_is_continued(pid) ? !is_in_sigwait(pid) : is_unhandled_when_stopped(pid, sig))
			return action;
	return 0;
}
