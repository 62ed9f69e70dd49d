// SPDX-License-Identifier: GPL-2.0
/*
 * Only a process itself can create a userfaultfd for its memory, so the call is injected with ptrace(). All
 * threads are stopped meanwhile, because a concurrent fork() would inherit the descriptor.
 */
#include <fcntl.h>
#include <linux/rseq.h>
#include <linux/userfaultfd.h>
#include <sys/pidfd.h>
#include <sys/ptrace.h>
#include <sys/uio.h>
#include <sys/user.h>

#include "ckpt/events/tracee.h"
#include "ckpt/memory/source/pause.h"
#include "ckpt/memory/source/protect.h"
#include "ckpt/task/remote.h"
#include "userland/lib/util/cleanup.h"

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
	struct tracee_syscall_context r = {.tid = tid};
	bool created = vector_registers_save(tid) &&
		       trace(PTRACE_SETOPTIONS, tid, 0, REMOTE_OPTIONS | PTRACE_O_EXITKILL) == 0;

	/* The injected calls hide the thread's timer, and on arm64 also its call. */
	blocked_syscall_save_for_thread(tid);
	for (int i = 0; created && i < n; i++) {
		/* This kind of userfaultfd needs no privilege. */
		long theirs = remote_call(&r, SYS_userfaultfd, O_CLOEXEC | O_NONBLOCK | UFFD_USER_MODE_ONLY);

		fds[i] = theirs < 0 ? -1 : pidfd_getfd(process, (int)theirs, 0);
		created = fds[i] >= 0;
		if (theirs >= 0)
			remote_call(&r, SYS_close, theirs);
	}
	return tracee_restore_saved_state(&r) == 0 && created;
}

static bool create_userfaultfds(const struct paused_process *process, int *fds, int n)
{
	_close_ int pidfd = pidfd_open(process->pid, 0);
	size_t i = 0;

	while (i < process->n && may_be_in_sequence(process->tid[i]))
		i++;
	return i < process->n && create_in(process->tid[i], pidfd, fds, n);
}

bool write_protect_create_uffds_in_process(pid_t pid, uint64_t features, int *fds, int n)
{
	bool enabled = true;

	if (!pause_process_and_run_as_tracer(pid, create_userfaultfds, fds, n))
		return false;
	for (int i = 0; i < n; i++)
		enabled = enabled && write_protect_enable_uffd_features(fds[i], features);
	for (int i = 0; !enabled && i < n; i++)
		close_fd(&fds[i]);
	return enabled;
}
