// SPDX-License-Identifier: GPL-2.0
/*
 * Runs in the tracer, usually CRIU, so that blocked system calls continue after a restore, a pre-copy iteration
 * or an aborted dump. Without it, four things go wrong:
 *
 * - Sleeps, timed futex waits and poll() continue from the thread's restart block. CRIU cannot save that
 *   block and makes them fail with EINTR.
 * - epoll_wait(), io_getevents(), semop(), sigtimedwait() and socket calls with a timeout fail with EINTR after
 *   any stop.
 * - CRIU rewinds all other calls to their syscall instruction. A signal that arrives during the freeze then
 *   runs its handler without interrupting the call, and pause() never returns.
 * - A transfer returns the count that it has reached, and a socket's timeout starts again; see rest.h.
 *
 * Each call is noted before CRIU changes the thread. Just before CRIU detaches, the thread is put back into
 * the state of an interrupted call. The kernel then continues it, or fails it if a signal handler runs.
 */
#include <errno.h>
#include <limits.h>
#include <search.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <time.h>

#include "ckpt/events/calls/blocked_calls.h"
#include "ckpt/events/calls/injected.h"
#include "ckpt/events/calls/parking.h"
#include "ckpt/events/preload.h"
#include "ckpt/events/tracee.h"
#include "ckpt/task/remote.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"

#define NS_PER_MS 1000000LL

/* ---- the noted calls ---- */

struct noted {
	struct call_rest rest;
	int64_t at_ns; /* when left_ns was measured */
};

static void *noted; /* tree of struct noted */

static int by_thread(const void *a, const void *b)
{
	const struct noted *x = a, *y = b;

	return (x->rest.call.tid > y->rest.call.tid) - (x->rest.call.tid < y->rest.call.tid);
}

static struct noted *lookup(pid_t tid)
{
	struct noted **found = tfind(&(struct noted){.rest.call.tid = tid}, &noted, by_thread);

	return found ? *found : nullptr;
}

static void remember(const struct call_rest *rest)
{
	struct noted *n = malloc(sizeof(*n));

	if (!n)
		return;
	*n = (struct noted){*rest, monotonic_ns()};
	tsearch(n, &noted, by_thread);
}

void blocked_syscall_save_for_thread(pid_t tid)
{
	struct user_regs_struct regs;
	struct call_rest rest;
	int64_t parked_ns;

	if (!getenv(EVENTS_DEADLINES_ENV) || lookup(tid) || registers_get(tid, &regs) < 0)
		return;
	parked_ns = parking_unpark(tid, &regs);
	blocked_syscall_read_from_stopped_thread(tid, regs, parked_ns, &rest);
	remember(&rest);
	rest.call.tid = nested_pid_inner(tid);
	if (rest.call.method != RESUME_NOTHING)
		tracee_append_image_record_if_dumping(BLOCKED_CALLS_FILE, &rest.call, sizeof(rest.call));
	if (rest.plan.kind != REST_NONE)
		tracee_append_image_record_if_dumping(
			rest.plan.kind < REST_WAIT ? CALL_RESTS_FILE : CALL_WAITS_FILE, &rest, sizeof(rest));
}

static void load_records(const char *dir, const char *file, size_t size)
{
	struct call_rest rest = {0};
	char path[PATH_MAX];
	FILE *f;

	snprintf(path, sizeof(path), "%s/%s", dir, file);
	f = fopen(path, "re");
	while (f && fread(&rest, size, 1, f) == 1) {
		rest.call.tid = nested_pid_outer(rest.call.tid);
		if (!lookup(rest.call.tid))
			remember(&rest);
	}
	if (f)
		fclose(f);
}

/* The application's monotonic clock does not count the freeze, so the remaining times do not either. */
static void load_saved_calls(void)
{
	const char *dir = getenv(EVENTS_LOAD_ENV);
	static bool loaded;

	if (!dir || loaded)
		return;
	loaded = true;
	load_records(dir, CALL_RESTS_FILE, sizeof(struct call_rest));
	load_records(dir, CALL_WAITS_FILE, sizeof(struct call_rest));
	load_records(dir, BLOCKED_CALLS_FILE, sizeof(struct blocked_syscall));
}

/* ---- timeout arguments ---- */

static unsigned long long milliseconds(int64_t ns)
{
	int64_t ms = ns / NS_PER_MS + (ns % NS_PER_MS > 0);

	return (unsigned long long)(ms < INT_MAX ? ms : INT_MAX);
}

/* Writes a timespec to the unused part of the thread's stack. Returns its address, or 0. */
static unsigned long long push_timespec(const struct blocked_syscall *call, int64_t ns)
{
	unsigned long long at = (call->sp - RED_ZONE - sizeof(struct timespec)) & ~7ULL;
	const struct timespec t = {ns / NS_PER_S, ns % NS_PER_S};

	return tracee_write(call->tid, at, &t, sizeof(t)) ? at : 0;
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
	_close_ int sock = tracee_duplicate_fd(tid, fd);
	struct sockaddr_storage peer;

	return sock >= 0 && getpeername(sock, (struct sockaddr *)&peer, &(socklen_t){sizeof(peer)}) == 0;
}

static bool hand_over_rest(const struct call_rest *rest, int64_t ns, struct user_regs_struct regs)
{
	const bool is_timed = rest->plan.options & REST_TIMED || rest->plan.kind == REST_ARGUMENT;
	struct user_regs_struct parked;

	if (parking_get_continuer() && parking_park(&rest->call, is_timed ? ns : INT64_MAX, regs)) {
		if (parking_pass_to_continuer(rest->call.tid))
			return true;
		if (registers_get(rest->call.tid, &parked) == 0)
			parking_unpark(rest->call.tid, &parked);
	}
	return rest_inject(rest, ns, regs);
}

static void resume(const struct noted *n, struct user_regs_struct regs)
{
	const struct blocked_syscall *call = &n->rest.call;
	int64_t ns = call->left_ns - (monotonic_ns() - n->at_ns);
	long long result = call->result;
	bool is_connected;

	if ((call->method == RESUME_NOTHING && n->rest.plan.kind == REST_NONE) || REG_SP(&regs) != call->sp ||
	    (REG_IP(&regs) != call->ip && REG_IP(&regs) != call->ip - SYSCALL_BYTES))
		return;
	/* A stopped process uses no CPU time, and the IDs of such clocks are negative. */
	ns = call->clock < 0 ? call->left_ns : ns > 0 ? ns : 0;
	rewind_call(call, &regs);
	is_connected = call->number == SYS_connect && has_connected(call->tid, (int)REG_ARG1(&regs));
	if (n->rest.plan.kind != REST_NONE && !is_connected && hand_over_rest(&n->rest, ns, regs))
		return;
	if (call->method == RESUME_NOTHING)
		return;
	if (call->method == RESUME_SHORTER && !shorten(call, ns, &regs))
		return;
	if (call->method == RESUME_RESTART_BLOCK)
		result = make_restart_block(call, ns, regs);
	set_result(call, is_connected ? 0 : result, regs);
}

/* The registers of an arm64 thread show only a call that has failed. */
static bool is_in_call(const struct user_regs_struct *regs)
{
#ifdef __x86_64__
	return (long long)regs->orig_rax >= 0;
#else
	return (long long)REG_RESULT(regs) == -EINTR;
#endif
}

void blocked_syscall_prepare_restart(pid_t tid)
{
	struct user_regs_struct regs;
	const struct noted *n;

	parking_end_hold();
	vector_registers_restore(tid);
	load_saved_calls();
	if (registers_get(tid, &regs) < 0)
		return;
	/*
	 * A pre-copy iteration only stops most threads, and their restart blocks are intact. That of a 32-bit thread would hide
	 * its call from the dump.
	 */
	if (!lookup(tid) && is_in_call(&regs) &&
	    ((long long)REG_RESULT(&regs) != -ERESTART_RESTARTBLOCK || !registers_are_64_bit(&regs)))
		blocked_syscall_save_for_thread(tid);
	n = lookup(tid);
	if (n && registers_get(tid, &regs) == 0) /* the thread may have been unparked */
		resume(n, regs);
}
