/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The rest of a system call that the kernel cannot continue: a transfer that has returned a part of its count, or a
 * wait whose timeout would start again. The thread performs that rest in a page of code (rest_code.c), and then
 * returns to the program with the total result and the original registers.
 */
#ifndef SSI_CKPT_EVENTS_REST_H
#define SSI_CKPT_EVENTS_REST_H

#include <poll.h>
#include <stdint.h>
#include <sys/socket.h>
#include <time.h>

#include "ckpt/events/blocked_calls.h"

enum rest_kind {
	REST_NONE,
	REST_BYTES,	     /* transfers the remaining part of the buffers */
	REST_COUNT,	     /* repeats a call such as sendfile() with a smaller count */
	REST_MESSAGES,	     /* transfers the remaining messages of sendmmsg() or recvmmsg() */
	REST_READINESS,	     /* waits for the socket, and then repeats the program's call */
	REST_SOCKET_TIMEOUT, /* repeats a call that ppoll() cannot wait for, with a shorter SO_SNDTIMEO */
	REST_ARGUMENT,	     /* repeats the call with a shorter timeout argument */
};

enum rest_option {
	REST_POLLS = 1,	      /* ppoll() waits before each transfer */
	REST_NONBLOCKING = 2, /* the transfers use MSG_DONTWAIT */
	REST_ON_SOCKET = 4,
	REST_TIMED = 8,
	REST_RENEWS = 16, /* each transfer starts the timeout again */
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

/* The record in CALL_RESTS_FILE. */
struct call_rest {
	struct blocked_syscall call;
	struct rest_plan plan;
};

/* ---- the thread's side ---- */

enum rest_state { REST_RESUMED, REST_POLLING, REST_CALLING, REST_LAST_CALL, REST_SHORTENING, REST_RESETTING };

struct rest_call {
	long number; /* or the result, on the return to the program */
	unsigned long args[6];
};

/* This lies on the thread's stack, below the red zone. It must stay small, because a goroutine has only 500 bytes there. */
struct rest_frame {
	struct rest_call next; /* the assembly code knows the offsets of these four fields */
	uint64_t ip, sp, cpu_flags;
	struct rest_call original;
	struct rest_plan plan;
	struct timespec left;
	uint32_t done;
	uint8_t state;	    /* enum rest_state */
	bool in_message;    /* the transfer completes the last message of sendmmsg() */
	struct iovec piece; /* the rest of one buffer; empty if the transfer covers all that remains */
	union {
		struct pollfd poll;
		struct msghdr message;
		struct {
			struct timeval timeout;
			long result;
		} option;
	};
};

/* rest_code.c. These are the bounds of the code, and the addresses at which a thread can be in an interrupted call. */
#define REST_SYMBOL(name) extern const char name[] __attribute__((visibility("hidden")))
REST_SYMBOL(__start_ssi_rest);
REST_SYMBOL(__stop_ssi_rest);
REST_SYMBOL(rest_code_resumed);
REST_SYMBOL(rest_code_called);

/* ---- the tracer's side ---- */

/*
 * rest_plan.c. Both describe the rest of the stopped thread's call, if it has one. rest_plan_transfer() takes a call that
 * has returned a count or EINTR, and rest_plan_timeout() one with a timeout argument.
 */
bool rest_is_transfer(int number);
void rest_plan_transfer(struct call_rest *rest, const struct user_regs_struct *regs);
void rest_plan_timeout(struct call_rest *rest, struct user_regs_struct *regs);

/* rest_start.c. `regs` has the arguments of the call. Returns false if the thread is unchanged. */
bool rest_start(const struct call_rest *rest, int64_t left_ns, struct user_regs_struct regs);

/* seccomp.c. Returns true if the thread's filters allow the call, whatever its arguments are. */
bool seccomp_always_allows(pid_t tid, int number);

#endif
