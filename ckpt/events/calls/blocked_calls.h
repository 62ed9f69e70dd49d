/* SPDX-License-Identifier: GPL-2.0 */
/* A system call that a dump has interrupted, and the way to continue it. See blocked_calls.c. */
#ifndef SSI_CKPT_BLOCKED_CALLS_H
#define SSI_CKPT_BLOCKED_CALLS_H

#include <stdint.h>
#include <sys/types.h>

#include "ckpt/task/registers.h"

/* The kernel's internal results of an interrupted call. */
#define ERESTARTSYS	      512
#define ERESTARTNOINTR	      513
#define ERESTARTNOHAND	      514
#define ERESTART_RESTARTBLOCK 516

#define RED_ZONE 128 /* bytes below the stack pointer that the program may use */
#define NS_PER_S 1000000000LL

enum resume_method {
	RESUME_NOTHING,	      /* the thread is not in a call that can continue */
	RESUME_REPEAT,	      /* the kernel repeats the call with the same arguments */
	RESUME_RESTART_BLOCK, /* the kernel continues the call from a new restart block */
	RESUME_SHORTER,	      /* the kernel repeats the call with a shorter timeout argument */
};

/* This is an image format. */
struct blocked_syscall {
	int32_t tid;
	int32_t method;	 /* enum resume_method */
	int32_t number;	 /* of the system call */
	int32_t result;	 /* one of the internal results above, negated, or a count */
	uint64_t ip, sp; /* `ip` follows the syscall instruction */
	int64_t left_ns; /* remaining time */
	int32_t clock;	 /* of a sleep */
	int32_t pad;
#ifdef __aarch64__
	uint64_t argument; /* the first one, whose register also takes the result */
#endif
};

/* arm64 has only the newer forms of these calls. No thread is ever in a call with these numbers. */
#ifndef SYS_poll
#define SYS_poll       (-2)
#define SYS_epoll_wait (-3)
#define SYS_dup2       (-4)
#endif

/* The arguments of a call, as an initialiser. */
#define REG_ARGS(r) {REG_ARG1(r), REG_ARG2(r), REG_ARG3(r), REG_ARG4(r), REG_ARG5(r), REG_ARG6(r)}

/*
 * blocked_calls_find.c: describes the call of a stopped thread that CRIU has not changed yet. `parked_ns` is the result of
 * parking_unpark().
 */
struct call_rest;
void blocked_syscall_read_from_stopped_thread(pid_t tid, struct user_regs_struct regs, int64_t parked_ns,
					      struct call_rest *out);
/* Returns true for the calls that can close a socket, and so linger. */
bool blocked_syscall_closes(long number);
/* Returns the register with the relative timeout of a call that has no restart block, or NULL. */
unsigned long long *blocked_syscall_get_timeout_register(int number, struct user_regs_struct *regs);

#endif
