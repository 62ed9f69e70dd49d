// SPDX-License-Identifier: GPL-2.0
/*
 * Only a process itself can create a userfaultfd for its memory, so the call is injected with ptrace(). All
 * threads are stopped meanwhile, because a concurrent fork() would inherit the descriptor.
 *
 * A thread whose tracer dies would continue with changed registers. The work is therefore done by a child, which
 * a cancelled migration does not kill.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/oom.h>
#include <linux/rseq.h>
#include <linux/userfaultfd.h>
#include <sched.h>
#include <signal.h>
#include <sys/pidfd.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/uio.h>
#include <sys/user.h>
#include <sys/wait.h>

#include "ckpt/events/tracee.h"
#include "ckpt/memory/protect.h"
#include "ckpt/processes.h"
#include "ckpt/task/remote.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/dirs.h"
#include "userland/lib/util/fdpass.h"
#include "userland/lib/util/grow.h"

#define STOP_LIMIT_S 1 /* for a thread in uninterruptible sleep; the others are stopped meanwhile */

struct threads {
	pid_t *tid;
	size_t n, size;
};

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

static bool is_seized(const struct threads *all, pid_t tid)
{
	for (size_t i = 0; i < all->n; i++)
		if (all->tid[i] == tid)
			return true;
	return false;
}

static bool interrupt_new(struct threads *all, pid_t pid)
{
	proc_each_thread(e, pid) {
		const pid_t tid = e.number;

		if (is_seized(all, tid))
			continue;
		if (trace(PTRACE_SEIZE, tid, 0, REMOTE_OPTIONS) < 0) {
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

static bool stop_all(struct threads *all, pid_t pid)
{
	bool stopped = true;
	size_t known;

	sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_alarm}, NULL);
	alarm(STOP_LIMIT_S);
	do {
		known = all->n;
		stopped = interrupt_new(all, pid);
		for (size_t i = known; i < all->n; i++)
			stopped &= await_stop(all->tid[i]);
	} while (stopped && all->n > known);
	alarm(0);
	return stopped;
}

static void resume_all(const struct threads *all)
{
	for (size_t i = 0; i < all->n; i++) {
		blocked_call_resume(all->tid[i]);
		trace(PTRACE_DETACH, all->tid[i], 0, 0);
	}
}

/* ---- the calls ---- */

/* A call would make the kernel forget that it must abort the thread's restartable sequence. */
static bool may_be_in_sequence(pid_t tid)
{
	struct __ptrace_rseq_configuration rseq = {0};
	uint64_t sequence = 1;
	struct iovec here = {&sequence, sizeof(sequence)}, there = here;

#ifdef __x86_64__
	struct user_regs_struct regs;

	if (trace(PTRACE_GETREGS, tid, 0, &regs) == 0 && (long long)regs.orig_rax >= 0)
		return false; /* it is in a system call */
#endif
	if (trace(PTRACE_GET_RSEQ_CONFIGURATION, tid, sizeof(rseq), &rseq) < 0 || !rseq.rseq_abi_pointer)
		return false;
	there.iov_base = (void *)(rseq.rseq_abi_pointer + offsetof(struct rseq, rseq_cs));
	process_vm_readv(tid, &here, 1, &there, 1, 0);
	return sequence;
}

/* If this process is killed after all, the application must not continue with changed registers. */
static bool create_in(pid_t tid, int process, int *fds, int n)
{
	struct remote r = {.tid = tid};
	bool created = vectors_note(tid) &&
		       trace(PTRACE_SETOPTIONS, tid, 0, REMOTE_OPTIONS | PTRACE_O_EXITKILL) == 0;

#ifdef __aarch64__
	blocked_call_note(tid); /* remote_end() cannot put back a call that the registers do not show */
#endif
	for (int i = 0; created && i < n; i++) {
		/* This kind of userfaultfd needs no privilege. */
		long theirs = remote_call(&r, SYS_userfaultfd, O_CLOEXEC | O_NONBLOCK | UFFD_USER_MODE_ONLY);

		fds[i] = theirs < 0 ? -1 : pidfd_getfd(process, (int)theirs, 0);
		created = fds[i] >= 0;
		if (theirs >= 0)
			remote_call(&r, SYS_close, theirs);
	}
	return remote_end(&r) == 0 && created;
}

/* Pre-copy can fill the node's memory, and a shutdown sends SIGTERM to every process. */
static void avoid_being_killed(void)
{
	sigset_t blocked;

	sigfillset(&blocked);
	sigdelset(&blocked, SIGALRM);
	sigprocmask(SIG_SETMASK, &blocked, NULL);
	setsid();
	value_write(OOM_SCORE_ADJ_MIN, "/proc/self/oom_score_adj");
}

static void __attribute__((noreturn)) inject(pid_t pid, int parent, int n)
{
	int fds[PROTECT_FDS_MAX], process;
	struct threads all = {0};
	bool created = false;

	avoid_being_killed();
	prctl(PR_SET_NAME, "ssi-inject");
	/* The tracker's streams and userfaultfds must close when the tracker is killed. */
	parent = dup2(parent, 3);
	close_range(4, ~0U, 0);
	sched_setscheduler(0, SCHED_RR, &(struct sched_param){.sched_priority = CKPT_RT_PRIORITY});
	process = pidfd_open(pid, 0);
	if (stop_all(&all, pid)) {
		size_t i = 0;

		while (i < all.n && may_be_in_sequence(all.tid[i]))
			i++;
		created = i < all.n && create_in(all.tid[i], process, fds, n);
	}
	resume_all(&all);
	_exit(!created || fdpass_send(parent, "", 1, fds, n, 0) < 0);
}

bool protect_attach(pid_t pid, uint64_t features, int *fds, int n)
{
	bool enabled = true;
	pid_t child;
	int ends[2];

	if (procfs_stat(pid).state == 'T' || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0)
		return false;
	child = fork();
	if (child == 0)
		inject(pid, ends[1], n);
	close(ends[1]);
	fdpass_recv(ends[0], &(char){0}, 1, fds, n, 0);
	close(ends[0]);
	if (child > 0)
		waitpid(child, NULL, 0);
	for (int i = 0; i < n; i++)
		enabled = enabled && protect_enable(fds[i], features);
	for (int i = 0; !enabled && i < n; i++)
		close_fd(&fds[i]);
	return enabled;
}
