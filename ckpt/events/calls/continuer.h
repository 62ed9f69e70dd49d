/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Performs the rests of blocked calls (rest.h) as the tracer of their threads. It runs in the event loop of the
 * application's PID 1, because a thread must not outlive this tracer, and it never waits for a thread.
 */
#ifndef SSI_CKPT_EVENTS_CONTINUER_H
#define SSI_CKPT_EVENTS_CONTINUER_H

#include <sys/types.h>

/* Returns a descriptor that becomes readable when continuer_run() has work, or -1. */
int continuer_start(void);
/* Call after each poll(). Returns the timeout of the next one. */
int continuer_run(void);
/* Replaces waitpid(-1, status, WNOHANG), which would also report the traced threads. */
pid_t continuer_wait_for_child(int *status);

#endif
