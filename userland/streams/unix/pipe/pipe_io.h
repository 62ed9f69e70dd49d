/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Operations on the pipes that ssi-streams shares with programs. Those that need the pipe's mutex are
 * jobs (pipe_job.h), and fail with -EBUSY if a program keeps the pipe locked.
 */
#ifndef SSI_STREAMS_PIPE_IO_H
#define SSI_STREAMS_PIPE_IO_H

#include <sys/types.h>

#include "userland/streams/protocol/saved_state.h"
#include "userland/streams/unix/pipe/pipe_job.h"

constexpr unsigned int READER_POLL_US = 20000; /* no event reports a reader */

/* ---- operations that do not need the mutex ---- */

bool pipe_is(int fd);
/* Return whether the application reads or writes this end. */
enum pipe_way pipe_way(int end);
/* Return the path of a named pipe, which the caller frees, or NULL for an anonymous pipe. */
char *pipe_name(int end);
/* Return an O_PATH descriptor of the pipe, or -errno. */
int pipe_path(int end);
bool pipe_is_path(int fd);
/* Return the current poll events of this end, including POLLOUT. */
int pipe_events(int end);
/* Does any process have the read end open, or wait in open() for it? `fd` may be an O_PATH descriptor. */
bool pipe_has_reader(int fd);
/*
 * Create a pipe for an application being restored from `p`, with the data that its reader has not read. pair[0] is the
 * application's end and pair[1] the endpoint's. Return 0 or -errno.
 */
int pipe_make(const struct saved_state *p, int pair[2]);
/* Store the pipe's owner in `p`. */
void pipe_describe(int end, struct saved_state *p);

/* ---- operations that wait for a helper thread ---- */

/*
 * Reopen the application's end of the pipe, or both ends (O_RDWR) if the application has both. Return the
 * fd or -errno.
 */
int pipe_reopen(int end, enum pipe_way way, bool both);
/* Copy the unread data of a pipe without consuming it; either end can be passed. Return 0 or -errno. */
int pipe_unread(int end, struct bytes *out);
/* Is the pipe empty? */
bool pipe_drained(int end);
/* Return the capacity, or 0. `fd` may be an O_PATH descriptor. */
size_t pipe_size(int fd);
/* Change the capacity to `to` if it is still `from`. Return false if that must be tried again. */
bool pipe_shrink(int fd, size_t from, size_t to);
/* See pipe_find_writer(). */
bool pipe_has_writer(int end);
/* Does a program keep the pipe locked? */
bool pipe_is_locked(int end);

/* ---- the `run` functions of struct pipe_call; each returns a byte count or -errno ---- */

ssize_t pipe_discard(struct pipe_call *c);
/* Copy the pipe's contents after the first `len` bytes into `data`, but not beyond the window. Return 1. */
ssize_t pipe_peek(struct pipe_call *c);
/* The same without a limit. Return 0 if no more can follow. */
ssize_t pipe_peek_all(struct pipe_call *c);
/* Read about `len` bytes into `data`, as messages that divide no atomic write. */
ssize_t pipe_read_writes(struct pipe_call *c);
/* Return the number of unread bytes. If `len` or more remain, later reads send SIGIO to this process. */
ssize_t pipe_count_and_watch(struct pipe_call *c);
/* Read at most `len` bytes into `data`. */
ssize_t pipe_read_bytes(struct pipe_call *c);
/* Like pipe_read_writes(). At the end of file, set `opened` to a new read end that does not report this hangup. */
ssize_t pipe_read_inlet(struct pipe_call *c);
/* The same for what the pipe holds now, whatever `len` is. */
ssize_t pipe_read_queued(struct pipe_call *c);
/* Return 1 if a read end has data or a writer, or reports a hangup, and otherwise 0. */
ssize_t pipe_find_writer(struct pipe_call *c);
/* Write as much of `data` as fits. */
ssize_t pipe_write_bytes(struct pipe_call *c);
/*
 * Write the complete messages in `data`, up to the first empty one. If `fd` is an O_PATH descriptor, set
 * `opened` to a new write end first.
 */
ssize_t pipe_write_messages(struct pipe_call *c);
/* The same for an O_PATH descriptor. The write end is closed at once if all of `data` has been written. */
ssize_t pipe_write_and_close(struct pipe_call *c);
/* Sleep for `len` microseconds. */
ssize_t pipe_pause(struct pipe_call *c);
/* Return the number of unread bytes. If that is still `len` and not 0, let a reader that waits in open() continue. */
ssize_t pipe_wake_reader(struct pipe_call *c);
/* Write all of `data`, which has messages if `flags` is set, enlarging the pipe if necessary. */
ssize_t pipe_write_all(struct pipe_call *c);
/* The same for messages and any descriptor of the pipe. */
ssize_t pipe_append(struct pipe_call *c);
/* Insert `data` ahead of the pipe's contents, as one more writer. Others may write meanwhile, but must not read. */
ssize_t pipe_prepend(struct pipe_call *c);

#endif
