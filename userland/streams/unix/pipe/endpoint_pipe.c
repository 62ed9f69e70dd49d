// SPDX-License-Identifier: GPL-2.0
/* Data transfer and shutdown for proxy endpoints on pipes. */
#include "userland/streams/unix/pipe/endpoint_pipe.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/protocol/messages.h"
#include "userland/streams/unix/endpoint.h"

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

bool endpoint_pipe_goes_on(const struct endpoint *h)
{
	return h->pipe == PIPE_READ && h->in.messages;
}

bool endpoint_pipe_pauses(const struct endpoint *h)
{
	return endpoint_pipe_goes_on(h) && (h->state == ENDPOINT_APP || h->state == ENDPOINT_STILL) &&
	       !h->in.closed && !h->in.end && pipe_is_path(h->watch.fd);
}

/* ---- jobs ---- */

static void job_done(void *endpoint, struct pipe_call *c)
{
	struct endpoint *h = endpoint;

	h->job = nullptr;
	endpoint_due(h);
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
		pipe_job_close(h->watch.fd, nullptr, nullptr);
	else
		h->job = pipe_job_close(h->watch.fd, job_done, h);
	h->watch.fd = fd;
}

/* Continue with the end that a job has reopened, which clears the hangup left by earlier users. */
static void use_reopened(struct endpoint *h, struct pipe_call *c)
{
	if (c->opened < 0)
		return;
	replace_end(h, take_fd(c->opened));
	h->hung_up = false;
}

/* ---- reading ---- */

static void read_done(void *endpoint, struct pipe_call *c)
{
	struct endpoint *h = endpoint;

	job_done(h, c);
	if (h->out.end || h->out.closed) /* the endpoint was shut down during the job */
		return;
	flow_out_add(&h->out, c->data.data, c->data.len);
	use_reopened(h, c);
	h->out.end = !c->result;
	if (h->out.end) /* a later writer of the named pipe must find no reader */
		endpoint_pipe_shut(h, SHUT_RD);
}

/*
 * A named pipe that has not had a writer since it was opened reads as end of file, but reports no hangup.
 * Relaying that end of file would show the application a hangup, so only a real hangup is relayed.
 */
void endpoint_pipe_read(struct endpoint *h, size_t room)
{
	struct pipe_call call = {.run = endpoint_pipe_goes_on(h) ? pipe_read_messages : pipe_read_bytes,
				 .flags = h->hung_up,
				 .len = room};

	if (!h->job)
		h->job = pipe_job_start(h->watch.fd, call, read_done, h);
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
	} else if (c->result < 0 && c->result != -EAGAIN) {
		flow_in_close(&h->in);
	}
}

static void start_write(struct endpoint *h, ssize_t (*run)(struct pipe_call *c))
{
	struct pipe_call call = {.run = run};

	bytes_add(&call.data, h->in.waits.data, h->in.waits.len);
	h->job = pipe_job_start(h->watch.fd, call, write_done, h);
}

static bool is_eof_next(const struct endpoint *h)
{
	return endpoint_pipe_goes_on(h) && messages_first(h->in.waits.data, h->in.waits.len) == MESSAGE_HEAD;
}

/* A full pipe reports no events. It is left to epoll, because a job would finish at once and be repeated. */
void endpoint_pipe_write(struct endpoint *h)
{
	while (!h->job && is_eof_next(h)) {
		endpoint_pipe_shut(h, SHUT_WR);
		flow_in_delivered(&h->in, MESSAGE_HEAD);
		h->pushed_ms = loop_now();
	}
	if (!h->job && endpoint_has_deliverable(h) && pipe_events(h->watch.fd))
		start_write(h, endpoint_pipe_goes_on(h) ? pipe_write_messages : pipe_write_bytes);
}

bool endpoint_pipe_flush(struct endpoint *h)
{
	if (h->in.waits.len)
		start_write(h, pipe_write_all);
	return endpoint_pipe_settle(h);
}

/* ---- shutdown ---- */

void endpoint_pipe_shut(struct endpoint *h, int how)
{
	bool at_home = h->state == ENDPOINT_TAKEN || h->state == ENDPOINT_HOME || h->state == ENDPOINT_LENT;
	bool reads = at_home == (h->pipe == PIPE_READ);

	if (h->watch.fd < 0 || pipe_is_path(h->watch.fd) || how == (reads ? SHUT_WR : SHUT_RD))
		return;
	replace_end(h, pipe_path(h->watch.fd));
	h->hung_up = true;
}

void endpoint_pipe_close(struct endpoint *h)
{
	if (h->job)
		pipe_job_abandon(h->job);
	pipe_job_close(h->watch.fd, nullptr, nullptr);
}
