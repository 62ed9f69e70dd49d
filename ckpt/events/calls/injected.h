/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A thread that cannot get to the continuer performs its rest in a page of injected code, which has no unwind information.
 * That applies if seccomp leaves the thread no call to be parked in, and under a supervisor of release 0.6, which loads this
 * release's library into CRIU.
 */
#ifndef SSI_CKPT_EVENTS_INJECTED_H
#define SSI_CKPT_EVENTS_INJECTED_H

#include <poll.h>
#include <sys/socket.h>
#include <time.h>

#include "ckpt/events/calls/rest.h"

enum rest_state { REST_RESUMED, REST_POLLING, REST_CALLING, REST_LAST_CALL, REST_SHORTENING, REST_RESETTING };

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

/* injected_code.c. These are the bounds of the code, and the addresses at which a thread can be in an interrupted call. */
#define REST_SYMBOL(name) extern const char name[] __attribute__((visibility("hidden")))
REST_SYMBOL(__start_ssi_rest);
REST_SYMBOL(__stop_ssi_rest);
REST_SYMBOL(rest_code_resumed);
REST_SYMBOL(rest_code_called);

/* `regs` has the arguments of the call. Returns false if the thread is unchanged. */
bool rest_inject(const struct call_rest *rest, int64_t left_ns, struct user_regs_struct regs);

#endif
