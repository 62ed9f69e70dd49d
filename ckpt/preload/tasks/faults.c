// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU to dump a thread that was stopped between a fault and the delivery of its signal, as
 * happens to runtimes that handle SIGSEGV. CRIU blocks the signal while its parasite code runs. But when that
 * code traps, the kernel delivers the oldest synchronous signal even if it is blocked, and the dump fails.
 * The thread is therefore stopped again at the start of its signal handler.
 */
#include <errno.h>
#include <signal.h>
#include <stdint.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ckpt/preload/record.h"

#define BIT(sig)    (1ULL << ((sig) - 1))
#define SYNCHRONOUS (BIT(SIGSEGV) | BIT(SIGBUS) | BIT(SIGILL) | BIT(SIGTRAP) | BIT(SIGFPE) | BIT(SIGSYS))
#define INTERRUPTED (SIGTRAP | PTRACE_EVENT_STOP << 8) /* the stop that PTRACE_INTERRUPT causes */
#define BATCH	    16

static bool is_blocked(pid_t tid, int sig)
{
	uint64_t mask;

	return ptrace(PTRACE_GETSIGMASK, tid, sizeof(mask), &mask) < 0 || mask & BIT(sig);
}

static bool has_pending_fault(pid_t tid)
{
	struct __ptrace_peeksiginfo_args at = {.nr = BATCH};
	siginfo_t list[BATCH];
	long n;

	/* Other preloaded hooks take a ptrace() call for CRIU's own, so this uses the plain system call. */
	for (; (n = syscall(SYS_ptrace, PTRACE_PEEKSIGINFO, tid, &at, list)) > 0; at.off += (uint64_t)n)
		for (long i = 0; i < n; i++)
			if (list[i].si_code > SI_USER && SYNCHRONOUS & BIT(list[i].si_signo) &&
			    !is_blocked(tid, list[i].si_signo))
				return true;
	return false;
}

static pid_t wait_plain(pid_t pid, int *status, int options, struct rusage *usage)
{
	return (pid_t)syscall(SYS_wait4, pid, status, options, usage);
}

/*
 * The resumed thread runs no instruction, because it stops at once to report the signal. CRIU passes such a
 * signal on and waits again, and the interrupt that tracee.c adds then takes effect.
 */
EXPORTED pid_t wait4(pid_t pid, int *status, int options, struct rusage *usage)
{
	pid_t tid = wait_plain(pid, status, options, usage);

	if (tid <= 0 || !status || *status >> 8 != INTERRUPTED || !has_pending_fault(tid) ||
	    ptrace(PTRACE_CONT, tid, nullptr, nullptr) < 0)
		return tid;
	return (pid_t)TEMP_FAILURE_RETRY(wait_plain(tid, status, __WALL, usage));
}
