// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU to act on threads while they are stopped. Only their tracer can do that, so the hooks
 * run inside CRIU's own ptrace() calls. CRIU reads a thread's registers before it changes anything, and
 * detaches after its last change.
 */
#include "ckpt/preload/tasks/call_filter.h"
#include "ckpt/preload/tasks/tracee.h"

#include <elf.h>
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/ptrace.h>

#include "ckpt/events/calls/parking.h"
#include "ckpt/events/preload.h"
#include "ckpt/preload/record.h"
#include "ckpt/preload/tasks/workers.h"

/*
 * In a dump, CRIU passes on a signal only while it waits for its interrupt to stop the thread. The kernel
 * forgets that interrupt if it arrives while the thread dequeues the signal of a POSIX timer, and CRIU would
 * then wait until its timeout. Repeating an interrupt that is still pending has no effect. In a restore,
 * CRIU passes on SIGCHLD to a process that must keep running.
 */
static void interrupt_again(pid_t tid)
{
	if (!getenv(EVENTS_LOAD_ENV))
		trace(PTRACE_INTERRUPT, tid, 0, 0);
}

static void before_request(enum __ptrace_request request, pid_t tid, long addr, const void *data)
{
	int saved = errno;

	if (request == PTRACE_GETREGSET && addr == NT_PRSTATUS) {
		blocked_syscall_save_for_thread(tid);
		timer_signals_save_late_arrivals(tid);
		job_control_save_stop_state(tid);
	} else if (request == PTRACE_GETSIGMASK) {
		blocked_syscall_save_for_thread(tid); /* a parked thread has another mask */
	} else if (request == PTRACE_SETREGSET && addr == NT_PRSTATUS) {
		cpu_unpin_and_set_next_tracee_to_pin(tid);
	} else if (request == PTRACE_CONT && data) {
		interrupt_again(tid);
	} else if (request == PTRACE_CONT || request == PTRACE_SYSCALL) {
		cpu_pin_tracer_and_tracee(tid);
	} else if (request == PTRACE_DETACH) {
		blocked_syscall_prepare_restart(tid);
		keep_thread_stopped_after_file_unlock(tid);
	}
	errno = saved;
}

/* Returns true if the thread is already detached. Its workers may run only after the stopped processes have stopped. */
static bool release_early(pid_t tid)
{
	const bool is_released = job_control_restore_all_check_tid_detached(tid);

	cpu_unpin_tracer_and_tracee();
	workers_detach_children_of(tid);
	return is_released;
}

EXPORTED long ptrace(enum __ptrace_request request, ...)
{
	long addr, result;
	va_list args;
	void *data;
	pid_t tid;

	va_start(args, request);
	tid = va_arg(args, pid_t);
	addr = va_arg(args, long);
	data = va_arg(args, void *);
	va_end(args);
	hook_record_call(HOOK_PTRACE);
	if (request == PTRACE_PEEKTEXT || request == PTRACE_PEEKDATA || request == PTRACE_PEEKUSER) {
		errno = 0;
		return trace(request, tid, addr, &result) < 0 ? -1 : result;
	}
	if (request == PTRACE_SECCOMP_GET_FILTER || request == PTRACE_SECCOMP_GET_METADATA)
		return call_filter_trace_others(request, tid, addr, data);
	if (workers_is_ptrace_request_redundant(request, tid) ||
	    (request == PTRACE_DETACH && release_early(tid)))
		return 0;
	if (request == PTRACE_GETREGSET && addr == NT_PRSTATUS && !vector_registers_save(tid)) {
		errno = EOPNOTSUPP;
		return -1;
	}
	before_request(request, tid, addr, data);
	result = request == PTRACE_SEIZE ? parking_seize(tid, (long)data) : trace(request, tid, addr, data);
	if (request == PTRACE_PEEKSIGINFO)
		timer_signals_mark_dumped(tid, data, result);
	/*
	 * A thread that is already detached may have killed this one with exit() or exec(). CRIU would take
	 * that for a failed restore and kill the whole application.
	 */
	return request == PTRACE_DETACH && result < 0 && errno == ESRCH ? 0 : result;
}
