/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Runs system calls on pipes in helper threads. O_NONBLOCK does not keep such a call from sleeping: read,
 * write, open, close, tee and FIONREAD all take the pipe's mutex uninterruptibly, and splice() holds that
 * mutex while it waits for a socket or a file. Only poll() and fstat() are safe in the event loop.
 *
 * A job that finds no idle thread gets a new one, so a locked pipe delays only its own jobs.
 */
#ifndef SSI_STREAMS_PIPE_JOB_H
#define SSI_STREAMS_PIPE_JOB_H

#include <sys/types.h>

#include "userland/streams/protocol/flow.h"

/* The arguments and results of a job. */
struct pipe_call {
	/* Runs in a helper thread and may use only this structure. Returns the value for `result`. */
	ssize_t (*run)(struct pipe_call *c);
	int fd;		   /* the job's own duplicate of the descriptor */
	int flags;	   /* an argument for `run` */
	size_t len;	   /* an argument for `run` */
	size_t skip;	   /* the bytes that a reading `run` discards first */
	struct bytes data; /* the input or output of `run`; the job owns it */
	int opened;	   /* a descriptor that `run` has opened, or -1; the job owns it */
	ssize_t result;
};

struct pipe_job;
/* Runs in the event loop. It may take `data` and `opened`; the job is freed afterwards. */
typedef void pipe_done_fn(void *of, struct pipe_call *c);

/* Connect the helper threads to the event loop. Return 0 or -errno. */
int pipe_jobs_begin(void);
/* Start `call` on a duplicate of fd. done may be NULL. */
struct pipe_job *pipe_job_start(int fd, struct pipe_call call, pipe_done_fn *done, void *of);
/* Close fd in a helper thread. done may be NULL. */
struct pipe_job *pipe_job_close(int fd, pipe_done_fn *done, void *of);
/*
 * Wait for the job and run its callback. Return false if it is stuck on the pipe's mutex; it then continues.
 */
bool pipe_job_wait(struct pipe_job *j);
/* Let the job finish without its callback. */
void pipe_job_abandon(struct pipe_job *j);
/*
 * Run a job and wait for it. Return its result, or -EBUSY if it is stuck. The caller owns c->data and
 * c->opened afterwards.
 */
ssize_t pipe_job_run(int fd, struct pipe_call *c);
/* The same for a job that may be omitted. It fails at once while an earlier one is stuck on the same pipe. */
ssize_t pipe_job_try(int fd, struct pipe_call *c);

#endif
