// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/pipe/session.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/socket.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/protocol/messages.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/carrier.h"
#include "userland/streams/unix/pipe/endpoint_pipe.h"
#include "userland/streams/unix/pipe/named_pipe.h"

constexpr int64_t STALE_LIST_MS = 1000;
constexpr size_t POSITION_SIZE = 2 * MESSAGE_HEAD + sizeof(struct pipe_position);

static bool is_any_due;

static bool reads(const struct endpoint *h)
{
	return h->pipe == PIPE_WRITTEN;
}

/* ---- noticing a writer ---- */

static void look_soon(struct named_pipe *p)
{
	is_any_due = p->is_due = true;
}

/* A writer that has only opened the pipe causes no event for epoll. */
static void on_open(void *of, uint32_t events)
{
	alignas(struct inotify_event) char buf[4096];
	const ssize_t n = read(((struct watch *)of)->fd, buf, sizeof(buf));
	struct named_pipe *p;

	for (const struct inotify_event *e = (void *)buf; (const char *)e < buf + n; e++)
		LIST_FOREACH(p, &named_pipes, entry)
			if (p->watch == e->wd || e->mask & IN_Q_OVERFLOW)
				look_soon(p);
}

static struct watch opens = {.fd = -1, .ready = on_open, .of = &opens};

bool inlet_open(struct named_pipe *p)
{
	_close_ int file = p->fd < 0 ? named_pipe_open(p) : -1;

	if (file >= 0)
		p->fd = pipe_reopen(file, PIPE_READ, false);
	if (p->fd < 0)
		return false;
	if (opens.fd < 0 && (opens.fd = inotify_init1(IN_NONBLOCK | IN_CLOEXEC)) >= 0)
		loop_watch(&opens, EPOLLIN);
	p->watch = inotify_add_watch(opens.fd, fd_path(p->fd).text, IN_OPEN);
	look_soon(p);
	return true;
}

static void end_session(struct named_pipe *p)
{
	struct endpoint *h = p->session;

	if (!h)
		return;
	if (!endpoint_pipe_settle(h) &&
	    !h->out.closed) { /* the read will take data when the pipe is unlocked */
		h->is_last_read = true;
		p->session = nullptr;
		return;
	}
	h->out.end = true;
	endpoint_pipe_shut(h, SHUT_RD);
	endpoint_due(h);
}

void inlet_close(struct named_pipe *p)
{
	end_session(p);
	if (p->job)
		pipe_job_abandon(take_ptr(p->job));
	if (p->watch >= 0)
		inotify_rm_watch(opens.fd, p->watch);
	if (p->fd >= 0)
		pipe_job_close(p->fd, nullptr, nullptr);
	p->fd = p->watch = -1;
}

void inlet_refuse(struct named_pipe *p)
{
	if (p->move != NAMED_SETTLED)
		return;
	p->refuses_ms = loop_now() + STALE_LIST_MS;
	inlet_close(p);
}

/* A reader that opens its pipe again for each writer is briefly absent, so only the far endpoint can end a session early. */
void inlet_update(struct named_pipe *p)
{
	const bool is_wanted = p->is_read && loop_now() >= p->refuses_ms;

	is_any_due |= p->is_due;
	if (is_wanted && (p->fd < 0 || p->watch < 0)) /* without a watch, the inlet is polled */
		inlet_open(p);
	else if (!is_wanted && p->fd >= 0 && !named_pipe_next(p, nullptr) && !pipe_has_writer(p->fd))
		inlet_close(p);
}

/* The next session waits for the end of the previous one, so that the reader can see the end of file between them. */
static bool is_idle(const struct named_pipe *p)
{
	named_pipe_each_endpoint(h, p) if (h->state != ENDPOINT_STILL) return false;
	return p->is_inlet && p->move == NAMED_SETTLED && p->fd >= 0;
}

static void on_look_done(void *pipe, struct pipe_call *c)
{
	struct named_pipe *p = pipe;

	p->job = nullptr;
	is_any_due |= p->is_due;
	if (c->result > 0 && is_idle(p) && !session_begin(p))
		p->is_due = true; /* inlet_update() causes the next attempt */
}

int64_t inlets_turn(int64_t now_ms)
{
	struct named_pipe *p;

	if (!is_any_due)
		return INT64_MAX;
	is_any_due = false;
	LIST_FOREACH(p, &named_pipes, entry) {
		if (!p->is_due || p->job)
			continue;
		p->is_due = false; /* the end of a previous session sets it again */
		if (is_idle(p))
			p->job = pipe_job_start(p->fd, (struct pipe_call){.run = pipe_find_writer},
						on_look_done, p);
	}
	return INT64_MAX;
}

/* ---- the endpoint on the inlet ---- */

void session_attach(struct named_pipe *p, struct endpoint *h)
{
	h->named = p;
	h->name = must(strdup(p->path));
	h->address = h->address ?: must(strdup(p->path));
	h->is_shut = pipe_is_path(h->watch.fd);
	h->in.messages = h->out.messages = true;
	h->in.takes_all = h->out.sends_all =
		true; /* sessions_rejoin() needs the data that precedes a position */
	h->in.closed |= reads(h);
	h->out.closed |= !reads(h);
	h->consumed = flow_out_have(&h->out);
}

static void add_position(struct endpoint *h, struct pipe_position after)
{
	messages_add(&h->out.kept, nullptr, 0);
	messages_add(&h->out.kept, &(struct pipe_position){htobe64(after.session), htobe64(after.at)},
		     sizeof(after));
	h->consumed = flow_out_have(&h->out);
}

void session_follow(struct named_pipe *p, const struct endpoint *h)
{
	add_position(p->session, (struct pipe_position){h->id, flow_out_have(&h->out)});
	endpoint_due(p->session);
}

void session_take_over(struct named_pipe *p, struct endpoint *h)
{
	end_session(p);
	if (p->after.session && p->after.session != h->id)
		add_position(h, p->after);
	h->consumed = flow_out_have(&h->out);
	p->after = (struct pipe_position){};
	p->session = h;
}

struct endpoint *session_begin(struct named_pipe *p)
{
	const int fd = endpoints_n < ENDPOINTS_MAX ? fcntl(p->fd, F_DUPFD_CLOEXEC, 0) : -1;
	struct endpoint *h = fd < 0 ? nullptr : endpoint_new(ENDPOINT_FLOWS, fd, endpoint_new_id(), false);

	if (!h)
		return nullptr;
	h->pipe = PIPE_WRITTEN;
	h->caller = must(calloc(1, sizeof(*h->caller)));
	streams_name(&h->caller->name, (const char *)&(uint64_t){htobe64(p->id)}, sizeof(p->id));
	h->caller->name.type = CALLER_PIPE;
	endpoint_set_peer(h, p->reader);
	memcpy(h->node, p->node, sizeof(h->node));
	session_attach(p, h);
	session_take_over(p, h);
	return h;
}

void session_saw_end(const struct endpoint *h, int fresh)
{
	struct named_pipe *p = h->named;

	pipe_job_close(p->fd < 0 ? fresh : p->fd, nullptr, nullptr);
	p->fd = p->fd < 0 ? -1 : fresh;
}

void session_shut(const struct endpoint *h)
{
	struct named_pipe *p = h->named;

	session_has_written(h);
	look_soon(p);
	if (p->session != h)
		return;
	p->session = nullptr;
	if (h->out.kept.len)
		p->after = (struct pipe_position){h->id, flow_out_have(&h->out)};
	if (h->out.closed)
		inlet_refuse(p);
}

/* ---- the endpoint on the pipe ---- */

static struct named_pipe *find_called(const struct caller *c, bool is_inlet)
{
	struct named_pipe *p = LIST_FIRST(&named_pipes);
	uint64_t id;

	memcpy(&id, c->name.text, sizeof(id));
	while (p && (!p->id || p->id != be64toh(id) || (p->is_inlet && p->move == NAMED_SETTLED) != is_inlet))
		p = LIST_NEXT(p, entry);
	return p;
}

int session_find_pipe(const struct caller *c)
{
	const struct named_pipe *p = find_called(c, false);

	return !p ? -ENOENT : p->move != NAMED_SETTLED ? -EAGAIN : named_pipe_open(p);
}

const char *session_departed_app(const struct caller *c)
{
	const struct named_pipe *p = find_called(c, false) ? nullptr : find_called(c, true);

	return p && *p->reader ? p->reader : nullptr;
}

struct endpoint *session_accept(int file, uint64_t id)
{
	struct named_pipe *p = named_pipe_find(pipe_file_of(file));
	struct endpoint *h = endpoint_new(ENDPOINT_FLOWS, file, id, true);

	h->pipe = PIPE_READ;
	endpoint_set_app(h, p->reader);
	session_attach(p, h);
	h->accepted_ms = loop_now();
	if (p->reopens)
		endpoint_due(h);
	else
		endpoint_pipe_open(h);
	return h;
}

/* ---- the order of sessions ---- */

static bool is_position_next(const struct endpoint *h)
{
	return messages_first(h->in.waits.data, h->in.waits.len) == MESSAGE_HEAD;
}

/* Return the endpoint that has not reached the next position of `h`, or NULL. The position must be complete. */
static struct endpoint *awaited_by(const struct endpoint *h, uint64_t *at)
{
	struct pipe_position be;
	struct endpoint *other;

	memcpy(&be, h->in.waits.data + 2 * MESSAGE_HEAD, sizeof(be));
	*at = be64toh(be.at);
	other = endpoint_find(be64toh(be.session), true);
	return other && other != h && other->named == h->named && !flow_in_over(&other->in) &&
			       other->in.base < *at
		       ? other
		       : nullptr;
}

bool session_may_write(struct endpoint *h)
{
	while (is_position_next(h)) {
		if (h->in.waits.len < POSITION_SIZE && h->in.end) /* the other node has failed */
			flow_in_delivered(&h->in, h->in.waits.len);
		else if (h->in.waits.len < POSITION_SIZE || awaited_by(h, &(uint64_t){}))
			return false;
		else
			flow_in_delivered(&h->in, POSITION_SIZE);
		session_has_written(h);
	}
	if (messages_first(h->in.waits.data, h->in.waits.len) <= MESSAGE_HEAD + PIPE_BUF)
		return true;
	flow_in_close(&h->in); /* no inlet sends a message that cannot be written atomically */
	session_has_written(h);
	return false;
}

void session_has_written(const struct endpoint *h)
{
	named_pipe_each_endpoint(other, h->named) if (other != h && is_position_next(other))
		endpoint_due(other);
}

void session_take_messages(struct endpoint *h, uint64_t upto, struct bytes *to)
{
	if (!endpoint_flows(h->state) || !endpoint_pipe_settle(h))
		return;
	while (h->in.base < upto && endpoint_has_deliverable(h)) {
		const size_t len = messages_first(h->in.waits.data, h->in.waits.len);
		struct endpoint *first;
		uint64_t at;

		if (len > MESSAGE_HEAD) {
			bytes_add(to, h->in.waits.data, len);
			flow_in_delivered(&h->in, len);
			continue;
		}
		if (h->in.waits.len < POSITION_SIZE)
			break;
		first = awaited_by(h, &at);
		flow_in_delivered(&h->in, POSITION_SIZE);
		if (first)
			session_take_messages(first, at, to);
	}
	session_has_written(h);
	endpoint_due(h);
}

static struct endpoint *far_end_of(const struct endpoint *h)
{
	struct endpoint *far = reads(h) && h->state != ENDPOINT_MADE ? endpoint_find(h->id, true) : nullptr;

	return far && far->named == h->named && endpoint_flows(far->state) ? far : nullptr;
}

/* The two endpoints then greet each other, and finish as usual. */
static void pass_data(struct endpoint *h)
{
	const bool is_uncalled = h->caller && !h->is_called && endpoint_flows(h->state);
	const int file = is_uncalled && !endpoint_find(h->id, true) ? pipe_path(h->watch.fd) : -1;
	struct endpoint *far = file >= 0 ? session_accept(file, h->id) : far_end_of(h);
	uint64_t have;

	if (!far || !endpoint_pipe_settle(far))
		return;
	carrier_unbind(h);
	carrier_unbind(far);
	memcpy(h->node, requests_node, sizeof(h->node));
	memcpy(far->node, requests_node, sizeof(far->node));
	h->is_called = true;
	have = flow_in_have(&far->in);
	if (!far->in.closed && have >= h->out.base && have < flow_out_have(&h->out))
		bytes_add(&far->in.waits, h->out.kept.data + (have - h->out.base),
			  (size_t)(flow_out_have(&h->out) - have));
}

/* An endpoint on the inlet passes its data within this node. */
static bool is_in_flight(const struct named_pipe *p, const struct saved_state *more, size_t n,
			 struct pipe_position end)
{
	const struct endpoint *far = endpoint_find(end.session, true),
			      *near = endpoint_find(end.session, false);
	const struct flow_in *in = far && far->named == p ? &far->in : nullptr;

	for (size_t i = 0; i < n; i++) {
		if (more[i].id == end.session && !more[i].side)
			return false;
		if (more[i].id == end.session)
			in = &more[i].in;
	}
	return in && !in->end && !in->closed && flow_in_have(in) < end.at &&
	       !(near && near->named == p && endpoint_flows(near->state));
}

static bool follows_data_in_flight(const struct named_pipe *p, const struct saved_state *more, size_t n,
				   const struct bytes *b)
{
	struct pipe_position be;

	for (size_t at = 0, len; at + POSITION_SIZE <= b->len; at += len) {
		len = messages_first(b->data + at, b->len - at);
		memcpy(&be, b->data + at + 2 * MESSAGE_HEAD, sizeof(be));
		if (len == MESSAGE_HEAD &&
		    is_in_flight(p, more, n, (struct pipe_position){be64toh(be.session), be64toh(be.at)}))
			return true;
	}
	return false;
}

bool sessions_lack_data(const struct named_pipe *p, const struct saved_state *more, size_t n)
{
	bool lack = false;

	named_pipe_each_endpoint(h, p)
		lack |= follows_data_in_flight(p, more, n, reads(h) ? &h->out.kept : &h->in.waits);
	for (size_t i = 0; i < n; i++)
		lack |= follows_data_in_flight(p, more, n,
					       more[i].side ? &more[i].in.waits : &more[i].out.kept);
	return lack;
}

void sessions_rejoin(struct named_pipe *p, struct bytes *messages)
{
	end_session(p);
	p->after = (struct pipe_position){};
	named_pipe_each_endpoint(h, p) pass_data(h);
	named_pipe_each_endpoint(h, p) if (far_end_of(h))
		session_take_messages(far_end_of(h), UINT64_MAX, messages);
}
