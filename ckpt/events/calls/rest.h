/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The rest of a system call that the kernel cannot continue: a transfer that has returned a part of its count, or a
 * wait whose timeout would start again.
 *
 * The thread performs that rest in steps, at the program's own system call instruction. Its tracer (continuer.h) sets the
 * arguments of each step, interrupts it at the deadline, and finally gives the program the total result and its own
 * registers. No code of netssi runs in the thread, so signal handlers and cancellation see the program's own stack.
 */
#ifndef SSI_CKPT_EVENTS_REST_H
#define SSI_CKPT_EVENTS_REST_H

#include <stdint.h>

#include "ckpt/events/calls/blocked_calls.h"

#ifdef __x86_64__
#define REST_IS_SUPPORTED true
#else
#define REST_IS_SUPPORTED false /* the registers of a stopped arm64 thread do not show its call */
#endif

enum rest_kind {
	REST_NONE,
	REST_BYTES,    /* transfers the remaining part of the buffers */
	REST_COUNT,    /* repeats a call such as sendfile() with a smaller count */
	REST_MESSAGES, /* transfers the remaining messages of sendmmsg() or recvmmsg() */
	/* For the continuer, the next three equal REST_WAIT. The injected code (injected.h) needs a method for each. */
	REST_READINESS,	     /* waits for the socket, and then repeats the call */
	REST_SOCKET_TIMEOUT, /* repeats the call with a shorter SO_SNDTIMEO */
	REST_ARGUMENT,	     /* repeats the call with a shorter timeout argument */
	/* Only the continuer knows the following kinds. They are saved in CALL_WAITS_FILE, which release 0.6 ignores. */
	REST_WAIT,   /* repeats the call until its deadline */
	REST_EVENTS, /* collects the remaining events of io_getevents() */
	REST_LINGER, /* waits as close() does with SO_LINGER */
};

enum rest_option {
	REST_POLLS = 1,	      /* ppoll() may precede a transfer */
	REST_NONBLOCKING = 2, /* the injected code transfers with MSG_DONTWAIT */
	REST_ON_SOCKET = 4,
	REST_TIMED = 8,
	REST_RENEWS = 16, /* each transfer starts the timeout again */
	REST_ON_INET = 32,
};

/* This is an image format. */
struct rest_plan {
	uint8_t kind;	  /* enum rest_kind */
	uint8_t options;  /* enum rest_option */
	uint8_t events;	  /* POLLIN or POLLOUT */
	uint8_t argument; /* the index of the count or of the timeout */
	int32_t fd;
	int32_t number, flags;	/* of the call that transfers bytes */
	uint32_t progress;	/* the result of the interrupted call, or 0 */
	uint32_t total, enough; /* the call asks for `total`, and returns once it has `enough` */
	uint32_t buffers;	/* the length of `vector`, or 0 if the arguments name one buffer */
	uint64_t vector;
	int64_t timeout_ns; /* of the socket */
};

/* The record in CALL_RESTS_FILE and CALL_WAITS_FILE. */
struct call_rest {
	struct blocked_syscall call;
	struct rest_plan plan;
};

struct rest_call {
	long number;
	unsigned long args[6];
};

/*
 * rest_plan.c. Each function describes the rest of the stopped thread's call, if it has one. They take a transfer, a call
 * with a timeout argument, and an io_getevents() that has returned events.
 */
bool rest_is_transfer(int number);
void rest_plan_transfer(struct call_rest *rest, const struct user_regs_struct *regs);
void rest_plan_timeout(struct call_rest *rest, struct user_regs_struct *regs);
void rest_plan_events(struct call_rest *rest, const struct user_regs_struct *regs);

/* ---- rest_call.c ---- */

enum rest_step {
	STEP_REPEAT,   /* the program's call as it is */
	STEP_TRANSFER, /* that call for what remains, or for one buffer of it */
	STEP_PIECE,    /* sendmmsg() for one buffer of a message that is already counted */
	STEP_POLL,
	STEP_IDLE,
};

/* A goroutine has only 500 bytes below the red zone, and blocked_calls.c may have put a timeout there. */
#define REST_SCRATCH_BYTES 112
static inline uint64_t rest_scratch(uint64_t sp)
{
	return (sp - RED_ZONE - 32 - REST_SCRATCH_BYTES) & ~7ULL;
}

/* Changes the program's call into the next step. */
enum rest_step rest_choose_transfer(const struct call_rest *rest, struct rest_call *call);
void rest_count_piece(const struct call_rest *rest, const struct rest_call *original);
struct rest_call rest_choose_poll(const struct call_rest *rest);
bool rest_poll_has_failed(const struct call_rest *rest);

/* Both set the thread's registers. The second also changes `regs`, whose instruction pointer follows the call. */
void rest_prepare_call(const struct blocked_syscall *at, const struct rest_call *next,
		       struct user_regs_struct regs);
void rest_end_call(pid_t tid, const struct rest_call *original, long result, struct user_regs_struct *regs);
/* Returns the number of the call that the thread is in, or would enter at a system call instruction. */
long rest_number_in(const struct user_regs_struct *regs);

/* seccomp.c. Returns true if the thread's filters allow the call, whatever its arguments are. */
bool seccomp_always_allows(pid_t tid, int number);

#endif
