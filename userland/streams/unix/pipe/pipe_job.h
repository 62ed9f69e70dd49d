/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Runs system calls on pipes without stalling the event loop. O_NONBLOCK does not keep such a call from sleeping: read,
 * write, open, close, tee and FIONREAD all take the pipe's mutex uninterruptibly, and splice() holds that
 * mutex while it waits for a socket or a file. Only poll(), epoll and fstat() are always safe.
 *
 * A *direct* job runs in the event loop's own thread, which another one replaces if the job sleeps (standby.h). Any other job runs in a
 * helper thread. A job that finds no idle thread gets a new one, so a locked pipe delays only its own jobs.
 */
#ifndef SSI_STREAMS_PIPE_JOB_H
#define SSI_STREAMS_PIPE_JOB_H

#include <sys/types.h>

#include "userland/streams/protocol/flow.h"

/* The arguments and results of a job. */
struct pipe_call {
	/* May run in any thread, and may use only this structure. Returns the value for `result`. */
	ssize_t (*run)(struct pipe_call *c);
	int fd;		   /* stays open until the job has finished */
	int flags;	   /* an argument for `run` */
	size_t len;	   /* an argument for `run` */
	size_t skip;	   /* the bytes that a reading `run` discards first */
	struct bytes data; /* the input or output of `run`; the job owns it */
	int opened;	   /* a descriptor that `run` has opened, or -1; the job owns it */
	ssize_t result;
	bool has_slept; /* it was a direct job, and the event loop had to leave it */
};

struct pipe_job;
/* Runs in the event loop. It may take `data` and `opened`; the job is freed afterwards. */
typedef void pipe_done_fn(void *of, struct pipe_call *c);

/* Connect the threads to the event loop. `resume` is as for standby_begin(). Return 0 or -errno. */
int pipe_jobs_begin(void (*resume)(void));
/*
 * Run the direct jobs and their callbacks, unless this turn has spent enough time on them. If a job sleeps, this does not return, and
 * `resume` is called in another thread. Call it only where the stack holds nothing.
 */
void pipe_jobs_run(void);
/* End the turn. Return the time of the next one. */
int64_t pipe_jobs_turn(int64_t now_ms);

/* Start `call` in a helper thread, on a duplicate of fd. done may be NULL. */
struct pipe_job *pipe_job_start(int fd, struct pipe_call call, pipe_done_fn *done, void *of);
/* Queue a direct job on fd itself. Until the job has finished, only pipe_job_release() may close fd. */
struct pipe_job *pipe_job_direct(int fd, struct pipe_call call, pipe_done_fn *done, void *of);
/* Close fd in another thread, as soon as `j` does not need it. `j` may be NULL. */
void pipe_job_release(struct pipe_job *j, int fd);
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
