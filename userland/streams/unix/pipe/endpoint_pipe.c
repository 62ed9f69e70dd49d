// SPDX-License-Identifier: GPL-2.0
/* Data transfer and shutdown for proxy endpoints on pipes. */
#include "userland/streams/unix/pipe/endpoint_pipe.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/protocol/messages.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/pipe/named_pipe.h"
#include "userland/streams/unix/pipe/session.h"
#include "userland/streams/unix/reader.h"

constexpr size_t WRITE_MAX = 64 << 10;
constexpr int64_t END_WAIT_MS = 50;
constexpr size_t END_POLL_US = 500;
constexpr int64_t HELPED_MS = 3000;

int endpoint_pipe_at(const struct endpoint *h, pid_t pid)
{
	_free_ char *path = nullptr;
	struct stat own, st;
	_close_ int fd = -1;

	if (!h->name)
		fd = fcntl(h->watch.fd, F_DUPFD_CLOEXEC, 0);
	else if (asprintf(&path, "/proc/%d/root%s", pid, h->name) >= 0)
		fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0 || fstat(fd, &st) < 0 || fstat(h->watch.fd, &own) < 0)
		return -errno;
	return st.st_ino == own.st_ino && st.st_dev == own.st_dev ? take_fd(fd) : -ESTALE;
}

static bool reads(const struct endpoint *h)
{
	return h->pipe == PIPE_WRITTEN;
}

bool endpoint_pipe_is_shut(const struct endpoint *h)
{
	return h->watch.fd < 0 || h->is_shut;
}

/* ---- jobs ---- */

static void job_done(void *endpoint, struct pipe_call *c)
{
	struct endpoint *h = endpoint;

	h->job = nullptr;
	if (c->has_slept)
		h->helped_until_ms = loop_now() + HELPED_MS;
	endpoint_due(h);
}

/* A job on a closed end opens the pipe, and may wait for a reader. */
static void start_transfer(struct endpoint *h, struct pipe_call call, pipe_done_fn *done)
{
	const bool needs_helper = h->is_shut || (h->helped_until_ms && loop_now() < h->helped_until_ms);

	h->job = (needs_helper ? pipe_job_start : pipe_job_direct)(h->watch.fd, call, done, h);
}

bool endpoint_pipe_settle(struct endpoint *h)
{
	while (h->job && pipe_job_wait(h->job))
		;
	return !h->job;
}

/* The next read or write waits for the close, or the program could miss the end of file between them. */
static void replace_end(struct endpoint *h, int fd)
{
	loop_unwatch(&h->watch);
	if (h->job)
		pipe_job_release(h->job, h->watch.fd);
	else
		h->job = pipe_job_close(h->watch.fd, job_done, h);
	h->watch.fd = fd;
}

static void use_reopened(struct endpoint *h, struct pipe_call *c)
{
	if (c->opened < 0)
		return;
	replace_end(h, take_fd(c->opened));
	h->hung_up = h->is_shut = false;
}

/* ---- reading ---- */

/* Return false if the endpoint was shut down during the job. */
static bool begin_read_done(struct endpoint *h, struct pipe_call *c)
{
	job_done(h, c);
	h->consumed += c->skip;
	return !h->out.end && !h->out.closed;
}

static void note_end(struct endpoint *h)
{
	h->out.end = true;
	endpoint_pipe_shut(h, SHUT_RD);
}

static void take_data(struct endpoint *h, struct pipe_call *c)
{
	if (h->out.kept.len || !c->data.len) {
		flow_out_add(&h->out, c->data.data, c->data.len);
		return;
	}
	bytes_free(&h->out.kept);
	h->out.kept = c->data;
	c->data = (struct bytes){};
}

static void read_done(void *endpoint, struct pipe_call *c)
{
	struct endpoint *h = endpoint;

	if (!begin_read_done(h, c))
		return;
	take_data(h, c);
	h->consumed = flow_out_have(&h->out);
	h->is_readable |= c->result > 0;
	if (c->opened >= 0)
		session_saw_end(h, take_fd(c->opened));
	if (!c->result || h->is_last_read)
		note_end(h);
}

static void peek_done(void *endpoint, struct pipe_call *c)
{
	struct endpoint *h = endpoint;

	if (!begin_read_done(h, c))
		return;
	take_data(h, c);
	if (!c->result)
		note_end(h);
}

static void discard_done(void *endpoint, struct pipe_call *c)
{
	begin_read_done(endpoint, c);
}

static void start_read(struct endpoint *h, uint64_t unneeded, size_t room, bool needs_all)
{
	struct pipe_call call = {.len = room,
				 .skip = unneeded > h->consumed ? (size_t)(unneeded - h->consumed) : 0};
	pipe_done_fn *done = read_done;

	if (h->job || !reads(h) || h->is_shut)
		return;
	if (h->named)
		call.len = room = MIN(room, SESSION_WINDOW - MIN(h->out.kept.len, SESSION_WINDOW));
	/* A write that blocks causes no event unless the pipe was empty, and peeked data keeps it from being empty. */
	h->is_readable |= call.skip > 0;
	if (!room || !h->is_readable) {
		call.run = pipe_discard;
		done = discard_done;
	} else if (h->in.messages) {
		call.run = h->named ? pipe_read_inlet : pipe_read_writes;
	} else if (h->consumes) {
		call.run = pipe_read_bytes;
	} else {
		call.run = needs_all ? pipe_peek_all : pipe_peek;
		call.len = (size_t)(flow_out_have(&h->out) - h->consumed) - call.skip;
		done = peek_done;
	}
	h->is_readable &= !room;
	if (done != discard_done || call.skip)
		start_transfer(h, call, done);
}

void endpoint_pipe_read(struct endpoint *h, uint64_t unneeded, size_t room)
{
	start_read(h, unneeded, room, h->hung_up);
}

bool endpoint_pipe_discard(struct endpoint *h, uint64_t upto)
{
	if (!endpoint_pipe_settle(h))
		return false;
	endpoint_pipe_read(h, upto, 0);
	return endpoint_pipe_settle(h);
}

bool endpoint_pipe_collect(struct endpoint *h)
{
	size_t had;

	do {
		if (!endpoint_pipe_settle(h))
			return false;
		had = h->out.kept.len;
		h->is_readable = true;
		start_read(h, h->consumes ? flow_out_have(&h->out) : h->out.base, FLOW_WINDOW, true);
	} while (!endpoint_pipe_settle(h) ? false
					  : h->out.kept.len > had && h->out.kept.len < SAVED_STATE_PART_MAX);
	return !h->job;
}

bool endpoint_pipe_read_queued(struct endpoint *h)
{
	if (!endpoint_pipe_settle(h))
		return false;
	if (!h->is_shut)
		h->job = pipe_job_start(h->watch.fd, (struct pipe_call){.run = pipe_read_queued}, read_done,
					h);
	return endpoint_pipe_settle(h);
}

bool endpoint_pipe_read_last(struct endpoint *h)
{
	if (!endpoint_pipe_read_queued(h))
		return false;
	endpoint_pipe_shut(h, SHUT_RD);
	return true;
}

/* ---- writing ---- */

static void write_done(void *endpoint, struct pipe_call *c)
{
	struct endpoint *h = endpoint;

	job_done(h, c);
	if (h->in.closed) /* the endpoint was shut down during the job */
		return;
	use_reopened(h, c);
	if (c->result > 0) {
		flow_in_delivered(&h->in, (size_t)c->result);
		h->pushed_ms = loop_now();
	} else if (c->result < 0 && c->result != -EAGAIN && !(c->result == -ENXIO && h->named)) {
		flow_in_close(&h->in);
	}
	h->is_full = c->result < (ssize_t)c->data.len && endpoint_has_deliverable(h);
	if (h->named)
		session_has_written(h);
}

/* A job copies its data, and the pipe cannot take more than its size. */
static void start_write(struct endpoint *h, ssize_t (*run)(struct pipe_call *c), size_t most)
{
	struct pipe_call call = {.run = run, .flags = h->in.messages};

	bytes_add(&call.data, h->in.waits.data, MIN(h->in.waits.len, most));
	start_transfer(h, call, write_done);
}

static void count_done(void *endpoint, struct pipe_call *c)
{
	struct endpoint *h = endpoint;

	job_done(h, c);
	if (c->result >= 0 && !h->in.closed && (uint64_t)c->result < h->in.base - h->in.read)
		h->in.read = h->in.base - (uint64_t)c->result;
	if (c->result >= 0 && c->result < (ssize_t)c->len)
		reader_forget(h);
}

void endpoint_pipe_count(struct endpoint *h)
{
	const uint64_t unread = h->in.base - h->in.read;

	start_transfer(h,
		       (struct pipe_call){.run = pipe_count_and_watch,
					  .len = unread < READER_PROMPT_BYTES ? unread : 0},
		       count_done);
}

void endpoint_pipe_open(struct endpoint *h)
{
	start_write(h, pipe_write_messages, 0);
}

/* Checkpoints up to format 8 have an empty message for each end of file of a named pipe. */
static bool may_write(struct endpoint *h)
{
	if (h->named)
		return session_may_write(h);
	while (h->in.messages && messages_first(h->in.waits.data, h->in.waits.len) == MESSAGE_HEAD)
		flow_in_delivered(&h->in, MESSAGE_HEAD);
	return true;
}

static void last_write_done(void *endpoint, struct pipe_call *c)
{
	struct endpoint *h = endpoint;

	write_done(h, c);
	h->in.end_gone |= c->result >= 0 && h->is_shut && flow_in_ends(&h->in);
}

/*
 * A reader that opens its pipe for each writer would take a late close for a further writer without data. The end of a short session
 * is therefore awaited, and its open, writes and close are one job. Return false if the session proceeds as usual.
 */
static bool visit_reader(struct endpoint *h)
{
	struct pipe_call pause = {.run = pipe_pause, .len = h->in.end ? READER_POLL_US : END_POLL_US};
	struct pipe_call call = {.run = pipe_write_and_close};

	if (!h->named || !h->named->reopens || !h->is_shut || h->in.closed || h->in.end_gone ||
	    h->in.waits.len > WRITE_MAX / 2 || (!h->in.end && loop_now() > h->accepted_ms + END_WAIT_MS) ||
	    (h->in.end && h->in.base && !endpoint_has_deliverable(h)))
		return false;
	if (h->in.end && pipe_has_reader(h->watch.fd) && retained_begin(h->named, 0)) {
		bytes_add(&call.data, h->in.waits.data, h->in.waits.len);
		h->job = pipe_job_start(h->watch.fd, call, last_write_done, h);
		return true;
	}
	h->job = pipe_job_start(h->watch.fd, pause, job_done, h);
	return true;
}

/* A full pipe reports no events. It is left to epoll, because a job would finish at once and be repeated. */
void endpoint_pipe_write(struct endpoint *h)
{
	if (h->job || !may_write(h) || visit_reader(h))
		return;
	if (!endpoint_has_deliverable(h)) {
		if (h->named && h->is_shut && !h->in.end && !h->in.closed) /* a reader may wait in open() */
			endpoint_pipe_open(h);
		return;
	}
	h->is_full = h->is_full && !pipe_events(h->watch.fd);
	if (!h->is_full)
		start_write(h, h->in.messages ? pipe_write_messages : pipe_write_bytes, WRITE_MAX);
}

bool endpoint_pipe_flush(struct endpoint *h)
{
	if (h->named) /* its data may have to wait for another session */
		return !h->in.waits.len;
	if (h->in.waits.len)
		start_write(h, pipe_write_all, SIZE_MAX);
	return endpoint_pipe_settle(h);
}

/* ---- shutdown ---- */

void endpoint_pipe_shut(struct endpoint *h, int how)
{
	if (endpoint_pipe_is_shut(h) || how == (reads(h) ? SHUT_WR : SHUT_RD))
		return;
	replace_end(h, pipe_path(h->watch.fd));
	h->hung_up = h->is_shut = true;
	if (h->named)
		session_shut(h);
}

void endpoint_pipe_close(struct endpoint *h)
{
	if (h->job)
		pipe_job_abandon(h->job);
	if (h->named)
		session_shut(h);
	pipe_job_release(h->job, h->watch.fd);
}
