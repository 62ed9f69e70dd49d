// SPDX-License-Identifier: GPL-2.0
/*
 * Runs in the tracer, usually CRIU, so that blocked system calls continue after a restore, a pre-copy iteration
 * or an aborted dump. Without it, three things go wrong:
 *
 * - Sleeps, timed futex waits and poll() continue from the thread's restart block. CRIU cannot save that
 *   block and makes them fail with EINTR.
 * - epoll_wait(), io_getevents(), semop(), sigtimedwait() and socket calls with a timeout fail with EINTR after
 *   any stop.
 * - CRIU rewinds all other calls to their syscall instruction. A signal that arrives during the freeze then
 *   runs its handler without interrupting the call, and pause() never returns.
 *
 * Each call is noted before CRIU changes the thread. Just before CRIU detaches, the thread is put back into
 * the state of an interrupted call. The kernel then continues it, or fails it if a signal handler runs.
 */
#include <errno.h>
#include <limits.h>
#include <search.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/pidfd.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <time.h>

#include "ckpt/events/blocked_calls.h"
#include "ckpt/events/preload.h"
#include "ckpt/events/tracee.h"
#include "ckpt/task/remote.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"

#define RED_ZONE  128
#define NS_PER_S  1000000000LL
#define NS_PER_MS 1000000LL

/* ---- the noted calls ---- */

struct noted {
	struct blocked_syscall call;
	int64_t at_ns; /* when left_ns was measured */
};

static void *noted; /* tree of struct noted */

static int by_thread(const void *a, const void *b)
{
	const struct noted *x = a, *y = b;

	return (x->call.tid > y->call.tid) - (x->call.tid < y->call.tid);
}

static struct noted *lookup(pid_t tid)
{
	struct noted **found = tfind(&(struct noted){.call.tid = tid}, &noted, by_thread);

	return found ? *found : NULL;
}

static void remember(const struct blocked_syscall *call)
{
	struct noted *n = malloc(sizeof(*n));

	if (!n)
		return;
	*n = (struct noted){*call, monotonic_ns()};
	tsearch(n, &noted, by_thread);
}

void blocked_syscall_save_for_thread(pid_t tid)
{
	struct user_regs_struct regs;
	struct blocked_syscall call;

	if (!getenv(EVENTS_DEADLINES_ENV) || lookup(tid) || registers_get(tid, &regs) < 0)
		return;
	call = blocked_syscall_read_from_stopped_thread(tid, regs);
	remember(&call);
	call.tid = nested_pid_inner(tid);
	if (call.method != RESUME_NOTHING)
		tracee_append_image_record_if_dumping(BLOCKED_CALLS_FILE, &call, sizeof(call));
}

/* The application's monotonic clock does not count the freeze, so the remaining times do not either. */
static void load_saved_calls(void)
{
	const char *dir = getenv(EVENTS_LOAD_ENV);
	struct blocked_syscall call;
	char path[PATH_MAX];
	static bool loaded;
	FILE *f;

	if (!dir || loaded)
		return;
	loaded = true;
	snprintf(path, sizeof(path), "%s/" BLOCKED_CALLS_FILE, dir);
	f = fopen(path, "re");
	while (f && fread(&call, sizeof(call), 1, f) == 1) {
		call.tid = nested_pid_outer(call.tid);
		remember(&call);
	}
	if (f)
		fclose(f);
}

/* ---- timeout arguments ---- */

static unsigned long long milliseconds(int64_t ns)
{
	int64_t ms = ns / NS_PER_MS + (ns % NS_PER_MS > 0);

	return (unsigned long long)(ms < INT_MAX ? ms : INT_MAX);
}

/*
 * Writes a timespec to the unused part of the thread's stack. Returns its address, or 0. Unlike
 * process_vm_writev(), ptrace grows the stack.
 */
static unsigned long long push_timespec(const struct blocked_syscall *call, int64_t ns)
{
	unsigned long long at = (call->sp - RED_ZONE - sizeof(struct timespec)) & ~7ULL;

	if (trace(PTRACE_POKEDATA, call->tid, at, ns / NS_PER_S) < 0 ||
	    trace(PTRACE_POKEDATA, call->tid, at + sizeof(time_t), ns % NS_PER_S) < 0)
		return 0;
	return at;
}

static bool shorten(const struct blocked_syscall *call, int64_t ns, struct user_regs_struct *regs)
{
	unsigned long long *timeout = blocked_syscall_get_timeout_register(call->number, regs);

	if (timeout && (call->number == SYS_epoll_wait || call->number == SYS_epoll_pwait)) {
		*timeout = milliseconds(ns);
		return true;
	}
	return timeout && (*timeout = push_timespec(call, ns));
}

/* ---- creating a restart block ---- */

/* Executes the call in `regs` with an interrupt pending, so that it cannot block, and returns its result. */
static bool run_interrupted(pid_t tid, struct user_regs_struct *regs)
{
	const uint64_t all = ~0ULL;
	bool stop_owed = false, done;
	uint64_t mask;

	if (trace(PTRACE_GETSIGMASK, tid, sizeof(mask), &mask) < 0)
		return false;
	trace(PTRACE_SETSIGMASK, tid, sizeof(all), &all);
	done = registers_set(tid, regs) == 0 && tracee_run_to_syscall_stop(tid, &stop_owed) == 0 &&
	       trace(PTRACE_INTERRUPT, tid, 0, 0) == 0 && tracee_run_to_syscall_stop(tid, &stop_owed) == 0 &&
	       registers_get(tid, regs) == 0;
	trace(PTRACE_SETSIGMASK, tid, sizeof(mask), &mask);
	if (stop_owed)
		kill(tid, SIGSTOP);
	return done;
}

/*
 * Starts the call with the remaining time and interrupts it, which fills in the restart block. The program's
 * own arguments stay as they are. Returns the result of the call, which may also have completed.
 */
static long long make_restart_block(const struct blocked_syscall *call, int64_t ns,
				    struct user_regs_struct regs)
{
	if (call->number == SYS_poll) {
		REG_ARG3(&regs) = milliseconds(ns);
	} else if (call->number == SYS_futex) {
		REG_ARG4(&regs) = push_timespec(call, ns);
	} else {
		if (call->number == SYS_nanosleep)
			REG_ARG4(&regs) = REG_ARG2(&regs); /* for the remaining time */
		REG_NUMBER(&regs) = SYS_clock_nanosleep;
		REG_ARG1(&regs) = (unsigned long long)call->clock;
		REG_ARG2(&regs) = 0;
		REG_ARG3(&regs) = push_timespec(call, ns);
	}
	return run_interrupted(call->tid, &regs) ? (long long)REG_RESULT(&regs) : -EINTR;
}

/* ---- resuming ---- */

/* Sets the registers to those with which the program started the call. */
static void rewind_call(const struct blocked_syscall *call, struct user_regs_struct *regs)
{
	registers_cancel_syscall_restart(regs);
	REG_IP(regs) = call->ip - SYSCALL_BYTES;
	REG_NUMBER(regs) = (unsigned long long)call->number;
#ifdef __aarch64__
	REG_ARG1(regs) = call->argument;
#endif
}

/* Makes the rewound call end with this result. */
static void set_result(const struct blocked_syscall *call, long long result, struct user_regs_struct regs)
{
#ifdef __x86_64__
	regs.rip = call->ip;
	regs.orig_rax = (unsigned long long)call->number;
	regs.rax = (unsigned long long)result;
	registers_set(call->tid, &regs);
#else
	/* A restart uses the kernel's copy of the first argument, which only a real call can set. */
	REG_NUMBER(&regs) = SYS_getpid;
	if (!run_interrupted(call->tid, &regs))
		return;
	REG_NUMBER(&regs) = (unsigned long long)call->number;
	REG_RESULT(&regs) = (unsigned long long)result;
	registers_transfer_regset(PTRACE_SETREGSET, call->tid, NT_PRSTATUS, &regs, sizeof(regs));
#endif
}

/*
 * The handshake may have ended after connect() was interrupted. A restored socket does not remember that a
 * call was in progress, so repeating the call would fail with EISCONN.
 */
static bool has_connected(pid_t tid, int fd)
{
	_close_ int process = pidfd_open((pid_t)procfs_status(tid, "Tgid", 0, tid), 0);
	_close_ int sock = process < 0 ? -1 : pidfd_getfd(process, fd, 0);
	struct sockaddr_storage peer;

	return sock >= 0 && getpeername(sock, (struct sockaddr *)&peer, &(socklen_t){sizeof(peer)}) == 0;
}

static void resume(const struct noted *n, struct user_regs_struct regs)
{
	const struct blocked_syscall *call = &n->call;
	int64_t ns = call->left_ns - (monotonic_ns() - n->at_ns);
	long long result = call->result;

	if (call->method == RESUME_NOTHING || REG_SP(&regs) != call->sp ||
	    (REG_IP(&regs) != call->ip && REG_IP(&regs) != call->ip - SYSCALL_BYTES))
		return;
	ns = ns > 0 ? ns : 0;
	rewind_call(call, &regs);
	if (call->method == RESUME_SHORTER && !shorten(call, ns, &regs))
		return;
	if (call->method == RESUME_RESTART_BLOCK)
		result = make_restart_block(call, ns, regs);
	if (call->number == SYS_connect && has_connected(call->tid, (int)REG_ARG1(&regs)))
		result = 0;
	set_result(call, result, regs);
}

void blocked_syscall_prepare_restart(pid_t tid)
{
	struct user_regs_struct regs;
	const struct noted *n;

	vector_registers_restore(tid);
	load_saved_calls();
	if (registers_get(tid, &regs) < 0)
		return;
	/* A pre-copy iteration only stops most threads, and their restart blocks are intact. */
	if (!lookup(tid) && (long long)REG_RESULT(&regs) == -EINTR)
		blocked_syscall_save_for_thread(tid);
	n = lookup(tid);
	if (n)
		resume(n, regs);
}
