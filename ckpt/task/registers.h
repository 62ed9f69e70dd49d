/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The general registers of a stopped thread, and their use in system calls on each architecture.
 *
 * REG_NUMBER selects the call that the instruction SYSCALL_CODE starts. registers_get() and registers_set() return
 * 0, or -1 with errno set. After registers_cancel_syscall_restart(), the kernel has no interrupted call to restart.
 */
#ifndef SSI_CKPT_TASK_REGISTERS_H
#define SSI_CKPT_TASK_REGISTERS_H

#include <elf.h>
#include <errno.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/user.h>
#include <unistd.h>

/* The plain system call. Unlike ptrace(3), it stores the result of a PEEK request in `data`. */
#define trace(request, tid, addr, data) \
	syscall(SYS_ptrace, (long)(request), (long)(tid), (long)(addr), (long)(data))

#define SYSCALL_BYTES (sizeof(SYSCALL_CODE) - 1)

#if defined(__x86_64__)

#define SYSCALL_CODE  "\x0f\x05"
#define EXTENDED_SET  NT_X86_XSTATE
#define REG_IP(r)     ((r)->rip)
#define REG_SP(r)     ((r)->rsp)
#define REG_NUMBER(r) ((r)->rax)
#define REG_RESULT(r) ((r)->rax)
#define REG_ARG1(r)   ((r)->rdi)
#define REG_ARG2(r)   ((r)->rsi)
#define REG_ARG3(r)   ((r)->rdx)
#define REG_ARG4(r)   ((r)->r10)
#define REG_ARG5(r)   ((r)->r8)
#define REG_ARG6(r)   ((r)->r9)

static inline long registers_get(pid_t tid, struct user_regs_struct *regs)
{
	return trace(PTRACE_GETREGS, tid, 0, regs);
}

static inline long registers_set(pid_t tid, const struct user_regs_struct *regs)
{
	return trace(PTRACE_SETREGS, tid, 0, regs);
}

static inline bool registers_are_64_bit(const struct user_regs_struct *regs)
{
	return regs->cs == 0x33;
}

static inline void registers_cancel_syscall_restart(struct user_regs_struct *regs)
{
	regs->orig_rax = ~0ULL;
}

#elif defined(__aarch64__)

#define SYSCALL_CODE  "\x01\x00\x00\xd4"
#define EXTENDED_SET  NT_PRFPREG
#define REG_IP(r)     ((r)->pc)
#define REG_SP(r)     ((r)->sp)
#define REG_NUMBER(r) ((r)->regs[8])
#define REG_RESULT(r) ((r)->regs[0])
#define REG_ARG1(r)   ((r)->regs[0])
#define REG_ARG2(r)   ((r)->regs[1])
#define REG_ARG3(r)   ((r)->regs[2])
#define REG_ARG4(r)   ((r)->regs[3])
#define REG_ARG5(r)   ((r)->regs[4])
#define REG_ARG6(r)   ((r)->regs[5])

#define PSTATE_BRANCH_TYPE 0xc00ULL

/* Returns the number of bytes that the kernel has read or written, or -1. */
static inline long registers_transfer_regset(enum __ptrace_request request, pid_t tid, int set, void *data,
					     size_t size)
{
	struct iovec io = {data, size};

	return trace(request, tid, set, &io) < 0 ? -1 : (long)io.iov_len;
}

/* A 32-bit thread has a smaller set. */
static inline long registers_get(pid_t tid, struct user_regs_struct *regs)
{
	long size = registers_transfer_regset(PTRACE_GETREGSET, tid, NT_PRSTATUS, regs, sizeof(*regs));

	if (size >= 0 && size != sizeof(*regs))
		errno = ENOEXEC;
	return size == sizeof(*regs) ? 0 : -1;
}

/*
 * The number of the call in progress is not among the registers, so this always ends that call. x7 is never changed,
 * because during a system call stop it shows the kind of the stop instead of the program's value.
 *
 * A thread that has stopped after an indirect branch would get SIGILL at any other address than a branch target, so
 * that branch is forgotten.
 */
static inline long registers_set(pid_t tid, const struct user_regs_struct *regs)
{
	struct user_regs_struct now, wanted = *regs;
	int none = -1;

	if (registers_get(tid, &now) < 0 ||
	    registers_transfer_regset(PTRACE_SETREGSET, tid, NT_ARM_SYSTEM_CALL, &none, sizeof(none)) < 0)
		return -1;
	wanted.regs[7] = now.regs[7];
	wanted.pstate &= ~PSTATE_BRANCH_TYPE;
	return registers_transfer_regset(PTRACE_SETREGSET, tid, NT_PRSTATUS, &wanted, sizeof(wanted)) < 0 ? -1
													  : 0;
}

static inline bool registers_are_64_bit(const struct user_regs_struct *regs)
{
	return true;
}

static inline void registers_cancel_syscall_restart(struct user_regs_struct *regs)
{
}

#else
#error "netssi supports only amd64 and arm64"
#endif

#endif
