/* SPDX-License-Identifier: GPL-2.0 */
/* One call that the continuer performs. The functions take a thread that is stopped and traced. */
#ifndef SSI_CKPT_EVENTS_CONTINUED_CALL_H
#define SSI_CKPT_EVENTS_CONTINUED_CALL_H

#include "ckpt/events/calls/closing.h"
#include "ckpt/events/calls/rest.h"

struct continued_call {
	struct call_rest rest; /* `call.result` is what the program gets if a signal handler runs now */
	struct rest_call original;
	struct user_regs_struct regs; /* the program's */
	enum rest_step step;
	int64_t deadline_ns;	 /* or INT64_MAX */
	int64_t messages_end_ns; /* the timeout argument of recvmmsg() as a deadline, or 0 */
	struct closing_sockets closing;
};

/* The first two return false if the call has ended. The thread then has the program's registers and the result. */

/* Unparks the thread. Also returns false if it was not parked. */
bool continued_call_begin(struct continued_call *c, pid_t tid);
/* Takes the result of a step, which may be one of the kernel's requests for a restart. */
bool continued_call_advance(struct continued_call *c, long result);

/* Prepares the next step, which the thread performs when it resumes. */
void continued_call_prepare_step(struct continued_call *c);
/* Ends the call as Linux does before a signal handler. */
void continued_call_end_for_signal(struct continued_call *c);
void continued_call_park(struct continued_call *c);

#endif
