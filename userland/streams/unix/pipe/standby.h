/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lets the event loop make system calls that rarely sleep. If one does, a standby thread continues the loop.
 *
 * The standby thread looks at the loop when a timer expires, and the next call starts that timer again. A busy loop therefore pays
 * for one wakeup in 10 ms, and an idle one for none.
 */
#ifndef SSI_STREAMS_STANDBY_H
#define SSI_STREAMS_STANDBY_H

/* `resume` runs the event loop from its top, and does not return. */
void standby_begin(void (*resume)(void));
/* Start the standby thread if there is none. Return false if that fails. */
bool standby_is_ready(void);
/*
 * Call fn(arg) after standby_is_ready(). The loop must be able to continue without the caller's stack. Return false if it has done
 * so; the caller must then leave the loop's data alone, and call standby_retire().
 */
bool standby_guard(void (*fn)(void *arg), void *arg);
/* End a thread that has lost the event loop. */
[[noreturn]] void standby_retire(void);

#endif
