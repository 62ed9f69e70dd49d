/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Passes a thread whose call has a rest (rest.h) from one tracer to the next.
 *
 * Linux allows one tracer for each thread, and the thread runs while it has none. So a tracer *parks* the thread before it
 * detaches: the thread waits in pause() at the program's own system call instruction, with all signals blocked, and a record
 * of its call lies on its stack. The next tracer unparks it. No image contains a parked thread.
 *
 * The *continuer* (continuer.h) performs the rests. All other tracers reach it through its pipe, to which they write the ID
 * of a thread that they have parked, or PARKING_HOLD. The latter makes the continuer park all its threads, until the pipe
 * has no writer.
 */
#ifndef SSI_CKPT_EVENTS_PARKING_H
#define SSI_CKPT_EVENTS_PARKING_H

#include "ckpt/events/calls/rest.h"

#define PARKING_FD   62 /* the continuer's end of the pipe */
#define PARKING_HOLD 0

/* Returns the number of a call that the thread's seccomp filters allow it to wait in, or -1. */
int parking_find_idle_call(pid_t tid);
bool parking_is_idle_call(long number);

/* `regs` has the arguments of the call. Returns false if the thread is unchanged. */
bool parking_park(const struct blocked_syscall *call, int64_t left_ns, struct user_regs_struct regs);
/*
 * Changes a parked thread and `regs` to the state in which its call was interrupted, and returns the call's remaining
 * time. Returns DEADLINE_UNKNOWN for any other thread.
 */
int64_t parking_unpark(pid_t tid, struct user_regs_struct *regs);
/* Takes the registers from /proc/TID/syscall. */
bool parking_has_record(pid_t tid, uint64_t ip, uint64_t sp);

/* ---- for the tracers other than the continuer ---- */

/* Names the continuer, as this process and its children see it. The export passes that on to CRIU. */
void parking_set_continuer(pid_t pid);
void parking_export_continuer(void);
pid_t parking_get_continuer(void); /* or 0 */
/* Returns true if the continuer is the thread's tracer. */
bool parking_is_continued(pid_t tid);
bool parking_pass_to_continuer(pid_t tid);
/* Like PTRACE_SEIZE, but also takes a thread from the continuer, whose other threads then wait for parking_end_hold(). */
long parking_seize(pid_t tid, long options);
void parking_end_hold(void);

#endif
