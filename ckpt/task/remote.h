/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Runs system calls in a thread of a process whose threads are all stopped. The caller, usually CRIU, is the
 * thread's tracer and has suspended its seccomp filters.
 *
 * Nothing touches the thread before the first call. tracee_restore_saved_state() then puts back its registers, signal mask
 * and stack, and makes a stop signal pending again if the calls consumed one.
 */
#ifndef SSI_CKPT_TASK_REMOTE_H
#define SSI_CKPT_TASK_REMOTE_H

#include <stddef.h>
#include <sys/types.h>

#define REMOTE_DATA_MAX 4096
#define REMOTE_OPTIONS	(PTRACE_O_TRACESYSGOOD | PTRACE_O_SUSPEND_SECCOMP) /* of the tracer */

struct tracee_syscall_context {
	pid_t tid;
	unsigned long instruction; /* the address of a system call instruction, or 0 if it must be searched */
	struct remote_saved *saved; /* NULL before the first call */
};

/* Returns false unless all of the thread's memory in that range was read. */
bool tracee_read(pid_t tid, unsigned long address, void *data, size_t size);

/* Returns the call's result or -errno. Omitted arguments are 0. */
#define remote_call(r, number, ...) tracee_inject_syscall(r, number, (const unsigned long[6]){__VA_ARGS__})
long tracee_inject_syscall(struct tracee_syscall_context *r, long number, const unsigned long args[6]);

/*
 * Copies an argument into the thread's memory, replacing the previous one. Returns its address there, or 0,
 * with which the system call fails.
 */
unsigned long tracee_copy_syscall_argument(struct tracee_syscall_context *r, const void *data, size_t size);

/*
 * Makes tracee_restore_saved_state() also put back the extended registers, which pkey_alloc() changes. Returns 0 or -errno.
 */
int tracee_save_extended_registers(struct tracee_syscall_context *r);

/*
 * Runs any stopped thread until it enters or leaves a system call. Returns 0 or -errno. A SIGSTOP on the way
 * is suppressed, and the caller must send it again if `stop_consumed` is set.
 */
int tracee_run_to_syscall_stop(pid_t tid, bool *stop_consumed);

/* Returns 0, or -errno if the thread is damaged and must not resume. `r` can be used again. */
int tracee_restore_saved_state(struct tracee_syscall_context *r);

/*
 * Switches to the thread that has this ID in the images, so that consecutive records of one thread share the
 * set-up. r->tid is then the ID for the caller's own system calls.
 */
int tracee_switch_to_thread_by_saved_tid(struct tracee_syscall_context *r, pid_t saved_tid);

#endif
