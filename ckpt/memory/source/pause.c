// SPDX-License-Identifier: GPL-2.0
/*
 * A thread whose tracer dies would continue with changed registers. The work is therefore done by a child, which
 * a cancelled migration does not kill. See pause.h.
 */
#include "ckpt/memory/source/pause.h"

#include <errno.h>
#include <linux/oom.h>
#include <sched.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "ckpt/events/calls/parking.h"
#include "ckpt/events/events.h"
#include "ckpt/events/tracee.h"
#include "ckpt/processes.h"
#include "ckpt/task/remote.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/system/fdpass.h"
#include "userland/lib/util/grow.h"

#define STOP_LIMIT_S  1 /* for a thread in uninterruptible sleep; the others are stopped meanwhile */
#define SEIZE_STEP_US 1000

/* ---- stopping the threads ---- */

static volatile sig_atomic_t is_late;

/* Returns false if the thread has exited, belongs to a stopped process, or takes too long. */
static bool await_stop(pid_t tid)
{
	int status;

	while (waitpid(tid, &status, __WALL | (is_late ? WNOHANG : 0)) == tid && WIFSTOPPED(status)) {
		if (status >> 16 == PTRACE_EVENT_STOP)
			return WSTOPSIG(status) == SIGTRAP;
		/* The signal is delivered, and the thread stops before it runs the handler. */
		trace(PTRACE_INTERRUPT, tid, 0, 0);
		trace(PTRACE_CONT, tid, 0, WSTOPSIG(status));
	}
	return false;
}

/* Each listing has the threads in the same order, so the search continues from the last result. */
static bool is_seized(const struct paused_process *all, size_t known, size_t *at, pid_t tid)
{
	for (size_t i = 0; i < known; i++, *at = (*at + 1) % known)
		if (all->tid[*at] == tid)
			return true;
	return false;
}

/* The tracker and the data sender may both want to stop a process. Its first thread decides which of them waits. */
static bool seize(const struct paused_process *all, pid_t tid)
{
	while (parking_seize(tid, REMOTE_OPTIONS) < 0) {
		if (errno != EPERM || all->n || is_late)
			return false;
		usleep(SEIZE_STEP_US);
	}
	return true;
}

static bool interrupt_new(struct paused_process *all)
{
	const size_t known = all->n;
	size_t at = 0;

	proc_each_thread(e, all->pid) {
		const pid_t tid = e.number;

		if (is_seized(all, known, &at, tid))
			continue;
		if (!seize(all, tid)) {
			if (errno == ESRCH)
				continue;
			return false;
		}
		all->tid = grow(all->tid, &all->size, all->n * sizeof(tid), sizeof(tid));
		all->tid[all->n++] = tid;
		trace(PTRACE_INTERRUPT, tid, 0, 0);
	}
	return all->n;
}

static void on_alarm(int sig)
{
	is_late = true;
	alarm(STOP_LIMIT_S); /* the signal may have come just before waitpid() */
}

static bool stop_all(struct paused_process *all)
{
	bool stopped = true;
	size_t known;

	sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_alarm}, nullptr);
	alarm(STOP_LIMIT_S);
	do {
		known = all->n;
		stopped = interrupt_new(all);
		for (size_t i = known; i < all->n; i++)
			stopped &= await_stop(all->tid[i]);
	} while (stopped && all->n > known);
	alarm(0);
	return stopped;
}

/* The first thread is released last; see seize(). */
static void resume_all(const struct paused_process *all, pause_freeze_fn *freeze)
{
	for (size_t i = all->n; i--;)
		blocked_syscall_prepare_restart(all->tid[i]);
	if (freeze)
		freeze(all->pid);
	for (size_t i = all->n; i--;)
		trace(PTRACE_DETACH, all->tid[i], 0, 0);
}

/* ---- the child ---- */

/* Pre-copy can fill the node's memory, and a shutdown sends SIGTERM to every process. */
static void avoid_being_killed(void)
{
	sigset_t blocked;

	sigfillset(&blocked);
	sigdelset(&blocked, SIGALRM);
	sigprocmask(SIG_SETMASK, &blocked, nullptr);
	setsid();
	value_write(OOM_SCORE_ADJ_MIN, "/proc/self/oom_score_adj");
}

static void on_thread_death(int sig)
{
	_exit(1);
}

static void mask_deaths(int how)
{
	sigset_t deaths;

	sigemptyset(&deaths);
	sigaddset(&deaths, SIGCHLD);
	sigprocmask(how, &deaths, nullptr);
}

/*
 * A stopped thread dies only with its process. The kernel reports the first thread's death only after the others have
 * been reaped, so a remote call in that thread would wait forever. The tracer's exit releases all of them.
 */
static bool work_unless_killed(const struct paused_process *all, pause_work_fn *work, int *fds, int n)
{
	mask_deaths(SIG_UNBLOCK);
	return !work || work(all, fds, n);
}

struct order {
	pid_t pid;
	pause_work_fn *work;
	int n;
	pause_freeze_fn *freeze;
};

/* Returns true if the child can take another order. Only its exit releases a thread that has not stopped or has died. */
static bool serve_order(int parent, const struct order *order)
{
	struct paused_process all = {order->pid};
	int fds[FDPASS_MAX];
	const bool done = stop_all(&all) && work_unless_killed(&all, order->work, fds, order->n);
	bool is_free;

	resume_all(&all, order->freeze);
	is_free = !is_late && waitpid(-1, nullptr, WNOHANG | __WALL) < 0;
	mask_deaths(SIG_BLOCK);
	if (!done || fdpass_send(parent, &is_free, sizeof(is_free), fds, order->n, 0) < 0)
		return false;
	for (int i = 0; i < order->n; i++)
		close(fds[i]);
	free(all.tid);
	return is_free;
}

[[noreturn]] static void run_child(int parent)
{
	struct order order;

	avoid_being_killed();
	prctl(PR_SET_NAME, PAUSE_TRACER_NAME);
	/* The caller's streams and userfaultfds must close when the caller is killed. */
	parent = dup2(parent, 3);
	close_range(4, ~0U, 0);
	sched_setscheduler(0, SCHED_RR, &(struct sched_param){.sched_priority = CKPT_RT_PRIORITY});
	sigaction(SIGCHLD, &(struct sigaction){.sa_handler = on_thread_death, .sa_flags = SA_NOCLDSTOP},
		  nullptr);
	while (recv(parent, &order, sizeof(order), 0) == sizeof(order) && serve_order(parent, &order))
		;
	_exit(0);
}

/* ---- the caller ---- */

static struct {
	pid_t pid;  /* 0 if there is no child */
	pid_t last; /* the process of its last order */
	int socket;
	bool is_shared;
} child;

static bool start_child(void)
{
	int ends[2];

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0)
		return false;
	ckpt_events_before_round(); /* for the deadlines of the calls that the stop interrupts */
	child.pid = fork();
	if (child.pid == 0)
		run_child(ends[1]);
	close(ends[1]);
	child.socket = ends[0];
	return true;
}

static void end_child(void)
{
	if (!child.pid)
		return;
	close(child.socket);
	if (child.pid > 0)
		waitpid(child.pid, nullptr, 0);
	child.pid = 0;
}

void pause_share_tracer(bool is_shared)
{
	child.is_shared = is_shared;
	end_child();
}

static bool give_order(struct order order, int *fds)
{
	const pid_t pid = order.pid;
	bool done, is_free = false;

	if (pid == child.last) /* the child remembers the calls that the last stop has interrupted */
		end_child();
	if (procfs_stat(pid).state == 'T' || (!child.pid && !start_child()))
		return false;
	child.last = pid;
	done = send(child.socket, &order, sizeof(order), MSG_NOSIGNAL) == sizeof(order) &&
	       fdpass_recv(child.socket, &is_free, sizeof(is_free), fds, order.n, 0) == sizeof(is_free);
	if (!is_free || !child.is_shared)
		end_child();
	return done;
}

bool pause_process_and_run_as_tracer(pid_t pid, pause_work_fn *work, int *fds, int n)
{
	return give_order((struct order){pid, work, n}, fds);
}

bool pause_process_to_freeze(pid_t pid, pause_freeze_fn *freeze)
{
	return give_order((struct order){pid, .freeze = freeze}, nullptr);
}
