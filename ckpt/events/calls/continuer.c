// SPDX-License-Identifier: GPL-2.0
/* Attaches to the parked threads, follows their stops and interrupts them at their deadlines. See continuer.h. */
#include "ckpt/events/calls/continuer.h"

#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/param.h>
#include <sys/wait.h>

#include "ckpt/events/calls/continued_call.h"
#include "ckpt/events/calls/parking.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"

constexpr int64_t NS_PER_MS = 1'000'000;
constexpr int64_t FIRST_DELAY_NS = NS_PER_MS;
constexpr int64_t LAST_DELAY_NS = 100 * NS_PER_MS;
constexpr int SEIZE_US = 20'000;

enum state {
	PARKED,	  /* not traced */
	STOPPING, /* traced, and still parked */
	CALLING,
};

struct thread {
	pid_t tid;
	enum state state;
	bool is_interrupted; /* and has not stopped since */
	bool is_in_step;     /* a frozen thread does not enter its step */
	int64_t look_ns;     /* the next attempt to attach, or the next look at the call */
	int64_t delay_ns;
	struct continued_call call;
};

static VECTOR(struct thread) threads;
static int wakeups = -1;
static bool is_held;

static struct thread *find(pid_t tid)
{
	vector_each(t, threads)
		if (t->tid == tid)
			return t;
	return nullptr;
}

static void reset(struct thread *t, pid_t tid)
{
	vector_free(t->call.closing.all);
	*t = (struct thread){.tid = tid};
}

/* The last thread takes its place. */
static void forget(struct thread *t)
{
	reset(t, 0);
	*t = threads.at[--threads.n];
	if (!threads.n)
		vector_free(threads);
}

static void look_later(struct thread *t)
{
	t->delay_ns = MIN(MAX(2 * t->delay_ns, FIRST_DELAY_NS), LAST_DELAY_NS);
	t->look_ns = monotonic_ns() + t->delay_ns;
}

/* ---- the stops ---- */

/* A thread that has just been killed stays until its exit is reported. */
static void let_return(struct thread *t, int signal)
{
	if (trace(PTRACE_DETACH, t->tid, 0, signal) == 0)
		forget(t);
	else
		t->is_interrupted = true;
}

static void leave_parked(struct thread *t)
{
	if (t->state == CALLING)
		continued_call_park(&t->call);
	trace(PTRACE_DETACH, t->tid, 0, 0);
	reset(t, t->tid);
	look_later(t);
}

static void go_on(struct thread *t)
{
	const struct rest_plan *p = &t->call.rest.plan;

	if (is_held) {
		leave_parked(t);
		return;
	}
	/* Each transfer renews such a timeout, and only the end of a step shows one. */
	if (t->call.step != STEP_IDLE)
		t->look_ns = p->options & REST_RENEWS && p->timeout_ns &&
					     (p->progress || p->events == POLLOUT)
				     ? monotonic_ns() + MAX(p->timeout_ns / 8, LAST_DELAY_NS)
				     : INT64_MAX;
	continued_call_prepare_step(&t->call);
	trace(PTRACE_SYSCALL, t->tid, 0, 0);
}

static void on_interrupt(struct thread *t)
{
	if (t->state == STOPPING && !continued_call_begin(&t->call, t->tid)) {
		let_return(t, 0);
		return;
	}
	t->state = CALLING;
	go_on(t);
}

static void on_system_call(struct thread *t)
{
	struct __ptrace_syscall_info info = {};

	trace(PTRACE_GET_SYSCALL_INFO, t->tid, sizeof(info), &info);
	if (info.stack_pointer != t->call.rest.call.sp) /* a handler was installed just before its signal */
		let_return(t, 0);
	else if ((t->is_in_step = info.op != PTRACE_SYSCALL_INFO_EXIT))
		trace(PTRACE_SYSCALL, t->tid, 0, 0);
	else if (continued_call_advance(&t->call, info.exit.rval))
		go_on(t);
	else
		let_return(t, 0);
}

static bool has_handler(pid_t tid, int signal)
{
	_procfs_ struct procfs status = procfs_open(tid, "status");
	unsigned long long caught = 0;

	while (procfs_next_line(&status) && sscanf(status.line, "SigCgt: %llx", &caught) != 1)
		;
	return caught >> (signal - 1) & 1;
}

/* The call returns first, so that the handler sees the program's own registers and stack. */
static void on_signal(struct thread *t, int signal)
{
	if (t->state == CALLING && has_handler(t->tid, signal)) {
		continued_call_end_for_signal(&t->call);
		let_return(t, signal);
		return;
	}
	if (t->state == STOPPING)
		trace(PTRACE_INTERRUPT, t->tid, 0, 0);
	trace(PTRACE_SYSCALL, t->tid, 0, signal);
}

/* Any stop consumes an interrupt. */
static void on_stop(struct thread *t, int status)
{
	t->is_interrupted = t->is_in_step = false;
	if (status >> 16 == PTRACE_EVENT_STOP)
		(WSTOPSIG(status) == SIGTRAP ? on_interrupt : leave_parked)(t);
	else if (WSTOPSIG(status) == (SIGTRAP | 0x80))
		on_system_call(t);
	else
		on_signal(t, WSTOPSIG(status));
}

static bool is_own_child(pid_t pid)
{
	return procfs_status(pid, "Tgid", 0, 0) == pid && procfs_stat(pid).parent == getpid();
}

/* The wait for another process's thread only passes its exit on to its parent. */
pid_t continuer_wait_for_child(int *status)
{
	for (;;) {
		siginfo_t info = {};
		struct thread *t;
		bool is_child;

		if (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) < 0 || !info.si_pid)
			return 0;
		t = find(info.si_pid);
		is_child = !t || (info.si_code != CLD_TRAPPED && is_own_child(info.si_pid));
		if (waitpid(info.si_pid, status, WNOHANG) <= 0)
			continue;
		if (t && WIFSTOPPED(*status))
			on_stop(t, *status);
		else if (t)
			forget(t);
		if (is_child)
			return info.si_pid;
	}
}

/* ---- the threads that are not stopped ---- */

static sigjmp_buf seize_is_late;

static void on_alarm(int signal)
{
	siglongjmp(seize_is_late, 1);
}

/*
 * PTRACE_SEIZE waits for an exec in the thread's process, which waits until this process has reaped the other traced
 * threads. The kernel would restart the call after a handler.
 */
static bool seize(pid_t tid)
{
	static struct sigaction before;

	sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_alarm}, &before);
	if (!sigsetjmp(seize_is_late, 1)) {
		ualarm(SEIZE_US, 0);
		trace(PTRACE_SEIZE, tid, 0, PTRACE_O_TRACESYSGOOD);
		ualarm(0, 0);
	}
	sigaction(SIGALRM, &before, nullptr);
	return procfs_status(tid, "TracerPid", 0, 0) == getpid();
}

/* Attaching would interrupt any other call. The file has no registers while the thread runs. */
static bool try_to_attach(struct thread *t)
{
	_procfs_ struct procfs file = procfs_open(t->tid, "syscall");
	const char state = procfs_stat(t->tid).state;
	char *ip, *sp;

	if (!procfs_next_line(&file) || state == 'Z')
		return false;
	look_later(t);
	if (!(ip = strrchr(file.line, ' ')) || state == 'T' || procfs_status(t->tid, "TracerPid", 0, 0))
		return true;
	sp = memrchr(file.line, ' ', (size_t)(ip - file.line));
	if (!sp || !parking_has_record(t->tid, strtoull(ip, nullptr, 16), strtoull(sp, nullptr, 16)))
		return false;
	if (seize(t->tid))
		t->state = STOPPING;
	return true;
}

/* Returns the time at which the thread's step must be interrupted, or at which this function is needed again. */
static int64_t end_of_step(struct thread *t, int64_t now)
{
	if (!t->is_in_step)
		return INT64_MAX;
	if (t->call.step == STEP_IDLE && now >= t->look_ns) {
		look_later(t);
		if (!closing_sockets_remain(&t->call.closing))
			t->call.deadline_ns = 0;
	}
	return MIN(t->look_ns, t->call.deadline_ns);
}

/* Returns the time at which the thread needs this function again, or -1 if it is to be forgotten. */
static int64_t attend(struct thread *t, int64_t now)
{
	int64_t end_ns;

	if (t->state == PARKED && !is_held && now >= t->look_ns && !try_to_attach(t))
		return -1;
	if (t->state == PARKED)
		return is_held ? INT64_MAX : t->look_ns;
	if (t->is_interrupted)
		return INT64_MAX;
	if (t->state == CALLING && !is_held && now < (end_ns = end_of_step(t, now)))
		return end_ns;
	t->is_interrupted = true;
	/* A first thread vanishes without a report if another calls exec. */
	return trace(PTRACE_INTERRUPT, t->tid, 0, 0) < 0 ? -1 : INT64_MAX;
}

/* ---- the pipe ---- */

static void take_thread(pid_t tid)
{
	struct thread *t = find(tid);

	if (t && t->state != PARKED && procfs_status(tid, "TracerPid", 0, 0) == getpid())
		return;
	if (t)
		reset(t, tid);
	else
		vector_push(threads, (struct thread){.tid = tid});
}

static void read_pipe(void)
{
	pid_t message;
	ssize_t n;

	while ((n = read(PARKING_FD, &message, sizeof(message))) == sizeof(message))
		if (message == PARKING_HOLD)
			is_held = true;
		else
			take_thread(message);
	is_held &= n != 0;
}

/* A pipe without writers always reports a hang-up, so only its changes are awaited. PID 1 needs its low descriptors. */
int continuer_start(void)
{
	_close_ int epoll = epoll_create1(0);
	int ends[2];

	if (pipe2(ends, O_NONBLOCK) < 0)
		return -1;
	dup3(ends[0], PARKING_FD, O_CLOEXEC);
	close(ends[0]);
	close(ends[1]);
	if (epoll_ctl(epoll, EPOLL_CTL_ADD, PARKING_FD, &(struct epoll_event){EPOLLIN | EPOLLET}) == 0)
		wakeups = fcntl(epoll, F_DUPFD_CLOEXEC, PARKING_FD);
	return wakeups;
}

int continuer_run(void)
{
	const int64_t now = monotonic_ns();
	int64_t next_ns = INT64_MAX;

	if (epoll_wait(wakeups, &(struct epoll_event){}, 1, 0) > 0)
		read_pipe();
	for (size_t i = threads.n; i--;) {
		const int64_t at_ns = attend(&threads.at[i], now);

		if (at_ns < 0)
			forget(&threads.at[i]);
		else
			next_ns = MIN(next_ns, at_ns);
	}
	return next_ns == INT64_MAX ? -1 : (int)MIN(MAX(next_ns - now, 0) / NS_PER_MS + 1, INT_MAX);
}
