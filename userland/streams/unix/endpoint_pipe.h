/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Anonymous and named pipes as proxy endpoints. Data flows one way; the other direction is closed from the
 * start. On the home node, the endpoint has the same end of the pipe as the application had. On the
 * application's node, it has the opposite end, in place of the home node's programs. ssi-streams reopens
 * each end, so that its O_NONBLOCK flag is independent of other users.
 */
#ifndef SSI_STREAMS_ENDPOINT_PIPE_H
#define SSI_STREAMS_ENDPOINT_PIPE_H

#include <stdbool.h>
#include <sys/types.h>

#include "userland/streams/protocol/saved_state.h"

struct endpoint;

bool pipe_is(int fd);
/* Return whether the application reads or writes this end. */
enum pipe_way pipe_way(int end);
/*
 * Reopen the application's end of the pipe, or both ends (O_RDWR) if the application has both. Return the
 * fd or -errno.
 */
int pipe_reopen(int end, enum pipe_way way, bool both);
/* Return the path of a named pipe, which the caller frees, or NULL for an anonymous pipe. */
char *pipe_name(int end);
/*
 * HOME: return a descriptor through which process `pid` can reopen the application's original pipe, or
 * -errno. A named pipe is looked up in that process's mount namespace; otherwise CRIU could not dump it
 * again.
 */
int endpoint_pipe_at(const struct endpoint *h, pid_t pid);
/*
 * Create a pipe for an application being restored from `p`. pair[0] is the application's end and pair[1]
 * the endpoint's. Return 0 or -errno.
 */
int pipe_make(const struct saved_state *p, int pair[2]);

/* Non-blocking read and write. Return the number of bytes or -errno. */
ssize_t pipe_take(int end, void *to, size_t len);
ssize_t pipe_put(int end, const struct bytes *b);
/* Copy the unread data of a pipe without consuming it; either end can be passed. Return 0 or -errno. */
int pipe_unread(int end, struct bytes *out);
/*
 * Is this a named pipe that the application reads? Such a pipe reports end of file whenever it has no
 * writer, and continues when a new writer opens it. Its data is therefore relayed as messages of at most
 * PIPE_BUF bytes, with an empty message for each end of file.
 */
bool endpoint_pipe_goes_on(const struct endpoint *h);
/* HOME: read the pending data as messages. Return true if there may be more. */
bool endpoint_pipe_read(struct endpoint *h);
/*
 * APP: write complete messages to the application's pipe. Return the bytes consumed from `in`, or -errno if
 * none.
 */
ssize_t endpoint_pipe_write(struct endpoint *h);
/* APP: does the named pipe currently have no writer on the home node? */
bool endpoint_pipe_pauses(const struct endpoint *h);

/* Write all of b after offset `from`, enlarging the pipe if necessary. */
bool pipe_force(int end, const struct bytes *b, size_t from);
/* Is the pipe empty? */
bool pipe_drained(int end);
/* Does any process have the read end open? This also works after endpoint_pipe_shut(). */
bool pipe_is_read(int end);

/*
 * Close the endpoint's end, so that the other side sees end of file or EPIPE. `how` is as for shutdown(); a
 * direction that the end is not open for is ignored. An O_PATH descriptor is kept, so that the pipe can be
 * reopened.
 */
void endpoint_pipe_shut(struct endpoint *h, int how);

#endif
