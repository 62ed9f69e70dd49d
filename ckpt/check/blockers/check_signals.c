// SPDX-License-Identifier: GPL-2.0
/* Checks for pending signals and POSIX timers that CRIU cannot dump or create again. */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/check/check.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/system/dirs.h"

#define STANDARD_SIGNALS 31 /* the others are real-time signals, which are queued */
#define BIT(signal)	 (1ULL << ((signal) - 1))
#define FAULTS		 (BIT(SIGSEGV) | BIT(SIGBUS) | BIT(SIGILL) | BIT(SIGFPE) | BIT(SIGSYS))

struct signals {
	unsigned long long queued, limit; /* of the user, including one for each POSIX timer */
	unsigned long long own, shared, blocked;
};

static struct signals read_signals(pid_t tid)
{
	_procfs_ struct procfs status = procfs_open(tid, "status");
	struct signals s = {0};

	while (procfs_next_line(&status) && sscanf(status.line, "SigBlk: %llx", &s.blocked) != 1) {
		sscanf(status.line, "SigQ: %llu/%llu", &s.queued, &s.limit);
		sscanf(status.line, "SigPnd: %llx", &s.own);
		sscanf(status.line, "ShdPnd: %llx", &s.shared);
	}
	return s;
}

/*
 * CRIU's code in a thread ends with a trap. The kernel would deliver a pending SIGTRAP instead, or a fault of that
 * thread, even if the signal is blocked.
 */
static void check_traps(struct migration_check *c, pid_t pid, const struct signals *s)
{
	unsigned long long traps = (((s->own | s->shared) & BIT(SIGTRAP)) | (s->own & FAULTS)) & s->blocked;
	char reason[96];

	if (!traps)
		return;
	snprintf(reason, sizeof(reason), "a process with a blocked, pending SIG%s cannot be migrated",
		 sigabbrev_np(ffsll((long long)traps)));
	migration_check_add(c, KIND_PENDING_SIGNAL, pid, -1, "", reason,
			    "try again after the program has accepted or unblocked the signal");
}

/* A negative clock ID holds the complement of a process or thread ID, and 0 stands for the caller. */
static bool clock_has_exited(const struct migration_check *c, int clock)
{
	char path[64];

	if (clock >= 0 || !(~clock >> 3))
		return false;
	snprintf(path, sizeof(path), "/proc/%d/root/proc/%d", *c->pids, ~clock >> 3);
	return access(path, F_OK) < 0;
}

/* The kernel keeps these timers, but does not let CRIU create them. Returns true if there are any timers. */
static bool check_timers(struct migration_check *c, pid_t pid)
{
	_procfs_ struct procfs timers = procfs_open(pid, "timers");
	bool any = false;
	int id;

	while (procfs_next_line(&timers)) {
		any = true;
		if (sscanf(timers.line, "notify: %*[a-z]/tid.%d", &id) == 1 && tgkill(pid, id, 0) < 0)
			migration_check_add(c, KIND_TIMER, pid, -1, "",
					    "a POSIX timer that signals an exited thread cannot be migrated",
					    "make the program call timer_delete() before the thread exits");
		if (sscanf(timers.line, "ClockID: %d", &id) == 1 && clock_has_exited(c, id))
			migration_check_add(
				c, KIND_TIMER, pid, -1, "",
				"a POSIX timer on the CPU clock of an exited process or thread cannot "
				"be migrated",
				"make the program call timer_delete()");
	}
	return any;
}

/* CRIU queues the signals and creates the timers again under the process's limit. */
void check_signals_and_timers_migratable(struct migration_check *c, pid_t pid)
{
	bool counted = check_timers(c, pid);
	struct signals s = {0};

	proc_each_thread(e, pid) {
		s = read_signals(e.number);
		check_traps(c, pid, &s);
		counted |= (s.own | s.shared) >> STANDARD_SIGNALS != 0;
	}
	if (counted && s.queued > s.limit)
		migration_check_add(
			c, KIND_RESOURCE_LIMIT, pid, -1, "",
			"this process has more pending signals than its limit allows, which also counts "
			"POSIX timers",
			"raise the limit with `prlimit --pid PID --sigpending=NUMBER`");
}
