/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Anonymous and named pipes as proxy endpoints. Data flows one way; the other direction is closed from the
 * start. ssi-streams reopens each end, so that its O_NONBLOCK flag is independent of other users.
 *
 * If other programs may write to the destination, the data is relayed as messages that each fit into one atomic write.
 *
 * Reads and writes are direct jobs, and closes are other jobs (pipe_job.h). An endpoint has at most one job at a time,
 * and is scheduled when the job finishes.
 */
#ifndef SSI_STREAMS_ENDPOINT_PIPE_H
#define SSI_STREAMS_ENDPOINT_PIPE_H

#include <stdint.h>
#include <sys/types.h>

#include "userland/streams/unix/pipe/pipe_io.h"

struct endpoint;

/*
 * Return a descriptor through which process `pid` can reopen the endpoint's pipe, or
 * -errno. A named pipe is looked up in that process's mount namespace; otherwise CRIU could not dump it
 * again.
 */
int endpoint_pipe_at(const struct endpoint *h, pid_t pid);
bool endpoint_pipe_is_shut(const struct endpoint *h);

/* Start to discard the data before `unneeded` and to fill `room` in h->out, unless a job is running. */
void endpoint_pipe_read(struct endpoint *h, uint64_t unneeded, size_t room);
/* As endpoint_discard() and endpoint_collect(). The results are as for endpoint_pipe_settle(). */
bool endpoint_pipe_discard(struct endpoint *h, uint64_t upto);
bool endpoint_pipe_collect(struct endpoint *h);
/* Buffer what the pipe holds now, and close the read end. The result is as for endpoint_pipe_settle(). */
bool endpoint_pipe_read_last(struct endpoint *h);
/* The same, but the session continues. */
bool endpoint_pipe_read_queued(struct endpoint *h);
/* Start to open the write end of a named pipe. The endpoint must have no job. */
void endpoint_pipe_open(struct endpoint *h);
/*
 * Start to update h->in.read. Later reads send SIGIO, unless little was unread and the program has read some of it; the timer of reader.h
 * is cheaper then. The endpoint must have no job.
 */
void endpoint_pipe_count(struct endpoint *h);
/* Start to deliver h->in, unless a job is running or the pipe is full. */
void endpoint_pipe_write(struct endpoint *h);
/* Wait until the endpoint has no job. Return false if a program keeps the pipe locked. */
bool endpoint_pipe_settle(struct endpoint *h);
/*
 * Deliver all of h->in now, enlarging the pipe if necessary. The endpoint must have no job. Return false if that
 * is not possible.
 */
bool endpoint_pipe_flush(struct endpoint *h);

/*
 * Close the endpoint's end, so that the other side sees end of file or EPIPE. `how` is as for shutdown(); a
 * direction that the end is not open for is ignored. An O_PATH descriptor is kept, so that the pipe can be
 * reopened.
 */
void endpoint_pipe_shut(struct endpoint *h, int how);
/* Release the pipe of an endpoint that is about to be freed. */
void endpoint_pipe_close(struct endpoint *h);

#endif
