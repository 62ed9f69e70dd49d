// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/pipe/retained.h"

#include <sys/param.h>

#include "userland/lib/bpf/inspect/open_sockets.h"
#include "userland/lib/util/cleanup.h"
#include "userland/streams/supervisor.h"
#include "userland/streams/unix/pipe/named_pipe.h"
#include "userland/streams/unix/pipe/pipe_io.h"

constexpr int64_t FIRST_GAP_MS = 2;
constexpr int64_t LAST_GAP_MS = 50;
constexpr int64_t AWAY_MS = 250; /* a scan finds a reader within this time */
constexpr int64_t RETURN_MS =
	10000; /* a reader that stays away for longer has left the rest unread on purpose */

static size_t count;

/* The new end is opened first, because the kernel discards the data with the last one. */
static void replace_end(struct retained *r, enum pipe_way way)
{
	const int fd = pipe_reopen(r->fd, way, false);

	if (fd < 0)
		return;
	pipe_job_close(r->fd, nullptr, nullptr);
	r->fd = fd;
	r->is_write_end = way == PIPE_WRITTEN;
}

bool retained_begin(struct named_pipe *p, int64_t ms)
{
	struct retained *r = &p->retained;
	_close_ int file = r->fd < 0 ? named_pipe_open(p) : -1;

	if (file >= 0) {
		r->fd = pipe_reopen(file, PIPE_READ, false);
		r->unread = 0;
		count += r->fd >= 0;
	}
	if (r->is_write_end)
		replace_end(r, PIPE_READ);
	r->active_ms = loop_now();
	r->gap_ms = FIRST_GAP_MS;
	r->look_ms = loop_now() + FIRST_GAP_MS;
	r->earliest_end_ms = MAX(r->earliest_end_ms, loop_now() + ms);
	return r->fd >= 0 && !r->is_write_end;
}

bool retained_settle(struct named_pipe *p)
{
	return !p->retained.job || pipe_job_wait(p->retained.job);
}

void retained_end(struct named_pipe *p)
{
	struct retained *r = &p->retained;

	if (r->fd < 0)
		return;
	if (r->job)
		pipe_job_abandon(r->job);
	pipe_job_close(r->fd, nullptr, nullptr);
	*r = (struct retained){.fd = -1};
	count--;
}

static bool is_being_written(const struct named_pipe *p)
{
	named_pipe_each_endpoint(h, p) if (h->job && h->in.end) return true;
	return false;
}

static void on_look_done(void *pipe, struct pipe_call *c)
{
	struct named_pipe *p = pipe;
	struct retained *r = &p->retained;
	const int64_t now = loop_now();
	const bool is_frozen = p->move != NAMED_SETTLED || supervisor_is_known(p->reader);

	r->job = nullptr;
	r->has_queue = c->result > 0 && (r->has_queue || (r->unread > 0 && c->result > r->unread));
	if (c->result != r->unread || is_frozen || p->is_read)
		r->active_ms = now;
	r->gap_ms = c->result != r->unread ? FIRST_GAP_MS : MIN(r->gap_ms + 1, LAST_GAP_MS);
	r->look_ms = now + r->gap_ms;
	r->unread = (int)c->result;
	if ((now > r->active_ms + RETURN_MS && (!r->has_queue || p->is_gone)) ||
	    (!r->unread && !is_frozen && now >= r->earliest_end_ms && !is_being_written(p) &&
	     pipe_drained(r->fd)))
		retained_end(p);
	else if (!r->is_write_end && r->unread > 0 && now > r->active_ms + AWAY_MS &&
		 !(open_sockets_pipe_flags(r->fd, OPEN_PIPE_WRITER) & OPEN_PIPE_WRITER))
		replace_end(r, PIPE_WRITTEN); /* a writer that has been admitted would get EPIPE */
}

int64_t retained_turn(int64_t now_ms)
{
	int64_t next_ms = INT64_MAX;

	for (struct named_pipe *p = count ? LIST_FIRST(&named_pipes) : nullptr; p; p = LIST_NEXT(p, entry)) {
		struct retained *r = &p->retained;

		if (r->fd < 0 || r->job || p->move != NAMED_SETTLED)
			continue;
		if (now_ms < r->look_ms)
			next_ms = MIN(next_ms, r->look_ms);
		else
			r->job = pipe_job_start(
				r->fd, (struct pipe_call){.run = pipe_wake_reader, .len = (size_t)r->unread},
				on_look_done, p);
	}
	return next_ms;
}
