/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Starts on another node (--node) and jobs (--job).
 *
 * The user's ssi-run (submit.c) gets a stream from its netd. The netd at the other end runs `ssi-run
 * --remote` (remote.c) on that stream, which claims the name and starts the program like a local ssi-run.
 * A foreground start then looks like a completed migration: the user's supervisor is in the state moved, and
 * the same stream carries stdio, signals and the exit status.
 *
 *   -> one JSON line: {"submission","origin","node","options":[…],"no_input","notify","record":BYTES}
 *   -> the start record
 *   <- any number of text lines, which are the messages of ssi-run
 *   <- REMOTE_FAILED and one byte, the exit status; or
 *   <- REMOTE_REQUEUE, if a job has not started and must return to the queue; or
 *   <- REMOTE_STARTED, followed without --detach by the supervisor's hello and the stdio frames
 *
 * If the stream breaks before the result, a foreground ssi-run finds the supervisor by the "submission" in its hello.
 */
#ifndef SSI_RUN_REMOTE_H
#define SSI_RUN_REMOTE_H

#include <jansson.h>

#include "userland/run/app/control.h"

enum remote_result { REMOTE_STARTED /* the byte that run_report() writes */, REMOTE_FAILED, REMOTE_REQUEUE };

/* ---- submit.c: the user's node ---- */

/*
 * Resolves --node for an application that is not a job. If it names this node, run.opts.node is cleared and
 * the start continues as a local one. Returns 0, or -1 after printing an error.
 */
int submit_choose(void);
/* Returns true if the application is started with --node or --job, on whichever node. */
bool submit_is_used(void);
/* Queues the job or starts the application on its node. Returns 0, or an exit code after an error. */
int submit_begin(void);
/* Returns a job that its node did not accept to the queue. */
void submit_requeue(void);
/* Call when netd has disconnected, because a restarted netd may have lost the job. */
void submit_netd_gone(void);
/* The `signal` request for a job that has not started. */
void submit_signal(struct supervisor_request rq, int sig);

/* ---- remote.c: the application's node ---- */

/* Reads the request from stdin into run.opts and the start record. Returns 0, or -1 after an error. */
int remote_receive(bool may_enter);
/* Sets up the stdio relay and sd_notify for a foreground application. Returns 0 or -errno. */
int remote_attach(void);
/* Reports the start of a foreground application, and relays its stdio over the stream from now on. */
void remote_started(void);
/* Reports the exit status of ssi-run, unless the start has been reported. */
void remote_failed(int code);
/* Returns the job to the queue of the user's node, and ends this supervisor. */
void remote_requeue(void);

#endif
