// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/pipe/flush.h"

#include <errno.h>
#include <poll.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/unix/frames.h"
#include "userland/streams/unix/pipe/endpoint_pipe.h"
#include "userland/streams/unix/pipe/named_pipe.h"
#include "userland/streams/unix/pipe/pipe_io.h"
#include "userland/streams/unix/pipe/session.h"

constexpr int64_t URGE_MS = 20;
constexpr int64_t RETAIN_MS = 100; /* the far endpoint notices the read end within this time */

/* ---- the inlet ---- */

static bool is_near_end(const struct endpoint *h)
{
	return h->pipe == PIPE_WRITTEN && endpoint_flows(h->state);
}

/* An application that has the inlet open takes its session along, and the next one has only the data of other writers. */
static bool is_taken_by(const struct named_pipe *p, const char *app)
{
	named_pipe_each_endpoint(h, p) if (h->state == ENDPOINT_STILL && h->app &&
					   !strcmp(h->app->name, app)) return true;
	return false;
}

/* Return false if data remains in the inlet, because its session has not begun or has too much already. */
static bool collect(const struct named_pipe *p)
{
	struct endpoint *h = p->session;

	if (p->fd >= 0 && poll(&(struct pollfd){.fd = p->fd, .events = POLLIN}, 1, 0) == 0)
		return true;
	if (!h)
		return p->fd < 0 || pipe_drained(p->fd);
	return is_near_end(h) && h->out.kept.len < 2 * SESSION_WINDOW && endpoint_pipe_read_queued(h);
}

/* Other writers continue, so only the data up to this mark is awaited. */
static bool mark(const struct named_pipe *p, const char *app)
{
	const bool is_taken = is_taken_by(p, app);

	if (!is_taken && !collect(p))
		return false;
	named_pipe_each_endpoint(h, p)
	{
		if (!is_near_end(h) || (is_taken && h == p->session))
			continue;
		if (!endpoint_pipe_settle(h))
			return false;
		h->flush_upto = flow_out_have(&h->out);
	}
	return true;
}

static bool is_flushed(struct named_pipe *p, const char *app)
{
	const bool urges = loop_now() >= p->urge_ms;
	bool is_done = p->is_marked = p->is_marked || mark(p, app);

	if (urges)
		p->urge_ms = loop_now() + URGE_MS;
	named_pipe_each_endpoint(h, p)
	{
		if (!is_near_end(h) || h->out.closed || (p->is_marked && h->out.base >= h->flush_upto))
			continue;
		is_done = false;
		if (urges && h->sends)
			frames_tell(h, FRAME_QUIESCE, 0);
	}
	return is_done;
}

/* The application cannot open a removed pipe again. */
int flush_inlets(const char *app, bool is_repeated)
{
	const char *home = away_app_home_of(app);
	struct named_pipe *p;
	bool is_done = true;

	LIST_FOREACH(p, &named_pipes, entry) {
		if (!p->is_inlet || strcmp(p->home, home) || (p->is_gone && !p->has_lost_cover))
			continue;
		if (!is_repeated) {
			p->is_marked = false;
			p->urge_ms = loop_now() + URGE_MS;
		}
		is_done &= is_flushed(p, app);
	}
	return is_done ? 0 : -EINPROGRESS;
}

/* ---- the pipe ---- */

/* The pipe may double its size, and must still be able to grow for a writer or reader that arrives. */
static bool can_take(const struct endpoint *h)
{
	const size_t size = pipe_has_reader(h->watch.fd) ? pipe_size(h->watch.fd) : 0;
	size_t needed = size;

	named_pipe_each_endpoint(other, h->named) needed += 2 * other->in.waits.len;
	return size && size <= NAMED_PIPE_SIZE_MAX / 4 && needed <= NAMED_PIPE_SIZE_MAX &&
	       !sessions_lack_data(h->named, nullptr, 0);
}

void flush_deliver(struct endpoint *h)
{
	struct named_pipe *p = h->named;
	struct bytes messages = {};

	if (!endpoint_flows(h->state) || p->is_inlet || p->move != NAMED_SETTLED || !h->in.waits.len)
		return;
	if (p->reopens && h->is_shut && retained_begin(p, RETAIN_MS))
		p->retained.has_queue = true;
	if (!can_take(h))
		return;
	session_take_messages(h, UINT64_MAX, &messages);
	if (messages.len)
		named_pipe_add_data(p, pipe_append, messages);
}
