/* SPDX-License-Identifier: GPL-2.0 */
/* The state of a stopped worker that only its tracer can read and write. It is implemented only for amd64. */
#ifndef SSI_CKPT_WORKERS_THREAD_H
#define SSI_CKPT_WORKERS_THREAD_H

#include <stdint.h>
#include <sys/types.h>
#include <sys/user.h>

/* The positions of the XSAVE components depend on the CPU, so they are packed here. */
struct worker_thread_context {
	struct user_regs_struct regs;
	uint64_t signal_mask, robust_list, robust_size, rseq;
	uint32_t rseq_size, rseq_signature;
	uint64_t components; /* XSTATE_BV */
	char legacy[512], packed[1992];
};

/* Returns false if the thread has state that the structure cannot hold. */
bool worker_get_thread_context(pid_t pid, struct worker_thread_context *out);
/* Sets the registers and the signal mask. An interrupted system call is rewound. Returns 0 or -errno. */
int worker_set_thread_context(pid_t pid, const struct worker_thread_context *t);

/*
 * The interpreter makes the calls of an array until one has the number CALL_END or another result than expected.
 * The process then sends itself SIGSTOP.
 */
struct syscall_script_entry {
	int64_t number;
	uint64_t arg[6];
	int64_t expected;
};

#define CALL_END      (-1)
#define CALL_SUCCEEDS (-1) /* expects any result that is not negative */

/* Copies the interpreter's code to a page. Returns the offset of a system call instruction in it. */
size_t syscall_interpreter_install(void *page);
/* Both return 0 or -errno. syscall_interpreter_get_last_call() gets the address of the last call, and its result. */
int syscall_interpreter_start(pid_t pid, uint64_t code, uint64_t calls);
int syscall_interpreter_get_last_call(pid_t pid, uint64_t *call, int64_t *result);

#endif
