/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A *session* is a connection from an inlet to its named pipe (named_pipe.h). It lasts from the inlet's first writer to its last,
 * and its far endpoint is one writer of the pipe. The kernel therefore combines the writers of all nodes.
 *
 * Its messages each fit into one atomic write. A session that takes over an inlet must not overtake the previous one, so it sends
 * an empty message and then a struct pipe_position, which the far endpoint waits for.
 */
#ifndef SSI_STREAMS_SESSION_H
#define SSI_STREAMS_SESSION_H

#include <stddef.h>
#include <stdint.h>

struct bytes;
struct caller;
struct endpoint;
struct named_pipe;
struct saved_state;

/* It is small, because the data must fit into the pipe when the programs meet. */
#define SESSION_WINDOW (64U << 10)

/* ---- the inlet ---- */

/* Open its read end, so that writers find a reader. Return false on failure. */
bool inlet_open(struct named_pipe *p);
/* End its session, and close the read end. */
void inlet_close(struct named_pipe *p);
/* The reader has closed the pipe, whatever the lists say, so the writers must get EPIPE. */
void inlet_refuse(struct named_pipe *p);
/* Open or close it as `is_read` says, unless a session needs it. */
void inlet_update(struct named_pipe *p);
/* Begin the sessions of the inlets that have got a writer. */
int64_t inlets_turn(int64_t now_ms);
/* Begin a session now. Return NULL on failure. */
struct endpoint *session_begin(struct named_pipe *p);
/* Make `h`, which has a read end of the inlet, its session in place of the current one. */
void session_take_over(struct named_pipe *p, struct endpoint *h);
/* Make the data that the inlet's session reads from now on wait for all data of `h`. */
void session_follow(struct named_pipe *p, const struct endpoint *h);
/* Mark a new endpoint as one end of a session. `h->pipe` must be set. */
void session_attach(struct named_pipe *p, struct endpoint *h);

/* ---- the pipe ---- */

/* Return an O_PATH descriptor of the pipe that a call is for, or -errno. */
int session_find_pipe(const struct caller *c);
/* Return the application that has taken that pipe to another node, or NULL. */
const char *session_departed_app(const struct caller *c);
/* Create the far endpoint, which takes ownership of that descriptor. */
struct endpoint *session_accept(int file, uint64_t id);
/*
 * The inlet has become the pipe. End the sessions that have begun on it, and append their data to `messages`, which the caller must
 * write to the pipe.
 */
void sessions_rejoin(struct named_pipe *p, struct bytes *messages);
/* Move the messages before `upto` that wait for the pipe, and those that they must follow, to `to`. */
void session_take_messages(struct endpoint *h, uint64_t upto, struct bytes *to);

/* Would these two overtake data which is still on another node? `more` has `n` endpoints that are about to arrive on the file. */
bool sessions_lack_data(const struct named_pipe *p, const struct saved_state *more, size_t n);

/* ---- for endpoint_pipe.c ---- */

/* Skip the positions that have been reached. Return false while the endpoint must wait for another. */
bool session_may_write(struct endpoint *h);
void session_has_written(const struct endpoint *h);
/* The inlet has no writer left. It takes ownership of `fresh`, a read end that does not report this hangup. */
void session_saw_end(const struct endpoint *h, int fresh);
/* The endpoint closes its end of the file. */
void session_shut(const struct endpoint *h);

#endif
