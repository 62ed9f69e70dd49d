// SPDX-License-Identifier: GPL-2.0
/*
 * Calls, streams and links between nodes; see peer.h and peer_int.h.
 *
 * A peer can have several links if both sides connected at the same time. All links are read, and only the
 * newest is written. Messages sent while a link is being established are queued, and are dropped if the
 * connection attempt fails. If the written link fails, all links are closed, so that both nodes fail their calls.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "userland/lib/proto/messages/message.h"
#include "peer_int.h"
#include "userland/netd/peers/tls/secure_log.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/netd/tables/engine/kddm_op.h"
#include "userland/netd/tables/engine/nodes.h"

#define BACKOFF_MS 150
#define LINKS_MAX  4

struct link {
	struct peers *peers;
	struct link *next; /* next link of the same peer, newest first */
	uint32_t node;
	struct secure_conn *conn;
	struct kddm_buf in;  /* incomplete frame */
	uint64_t first_call; /* calls with lower IDs are older than this link */
	uint64_t heard_ms;
	uint64_t partial_ms; /* since when a frame has been incomplete, or 0 */
	bool closing, reading;
};

struct peer {
	struct peers *peers;
	uint32_t node;
	struct link *links;
	struct kddm_buf out; /* data not yet written */
	struct secure_conn *connecting;
	uint64_t retry_ms;
	uint64_t session, their_session; /* see PEER_SESSION; 0 if unknown */
	int64_t latency_us;
	struct peer *dirty_next;
	bool dirty;  /* on the list of peers to flush */
	bool broken; /* the written link has closed and may have lost frames, but older links remain */
};

struct handler {
	struct handler *next;
	const char *name;
	peer_handler_fn *call;
	peer_accept_fn *accept;
	void *arg;
};

struct call { /* outgoing call awaiting a reply */
	struct call *next;
	uint64_t id, deadline_ms;
	uint32_t node;
	message_fields_fn *reply;
	peer_answer_fn *done;
	void *arg;
};

struct peer_call { /* incoming call to be answered */
	struct peers *peers;
	uint64_t id;
	uint32_t from;
};

struct stream { /* outgoing stream being opened */
	struct secure_conn *conn;
	peer_stream_fn *done; /* either this or done_at */
	peer_stream_at_fn *done_at;
	struct pace *pace;
	void *arg;
};

struct local { /* call or stream to this node itself, run by the next flush */
	struct local *next;
	char *name;
	json_t *json;
	uint64_t call_id;
	struct stream *stream;
};

struct peers {
	struct peers_params params;
	struct secure_context *secure;
	struct secure_listener *listener; /* peer_add_listen_address(); freed together with `secure` */
	uint32_t self;
	uint64_t next_id;
	struct peer *peer; /* indexed by node number */
	struct handler *handlers;
	struct call *calls;
	struct local *locals, **locals_end;
	struct peer *dirty;
	uint64_t pinged_ms;
	struct peer_log_ratelimit log;
};

static uint64_t now_ms(void)
{
	return monotonic_ns() / 1000000u;
}

int peers_new(const struct peers_params *params, struct peers **out)
{
	struct peers *p = must(calloc(1, sizeof(*p)));

	p->params = *params;
	p->peer = must(calloc(NODES_MAX + 1, sizeof(p->peer[0])));
	for (uint32_t i = 0; i <= NODES_MAX; i++)
		p->peer[i] = (struct peer){.peers = p, .node = i, .latency_us = -1};
	p->next_id = monotonic_ns();
	p->locals_end = &p->locals;
	*out = p;
	return 0;
}

void peers_start(struct peers *p, struct secure_context *secure)
{
	p->secure = secure;
}

void peers_set_own_node_number(struct peers *p, uint32_t self)
{
	p->self = self;
}

/* ---- call completion ---- */

static void call_end(struct peers *p, struct call **at, int status, json_t *answer)
{
	struct call *c = *at;
	json_auto_t *malformed = message_error(c->reply, answer);

	*at = c->next;
	if (c->done)
		c->done(c->arg, status, malformed ?: answer);
	free(c);
}

static void fail_calls_before(struct peers *p, uint32_t node, uint64_t id, int status)
{
	struct call **at = &p->calls;

	while (*at) {
		if ((!node || (*at)->node == node) && (*at)->id < id) {
			call_end(p, at, status, nullptr);
			at = &p->calls; /* `done` may have started new calls */
		} else {
			at = &(*at)->next;
		}
	}
}

static void fail_calls_to(struct peers *p, uint32_t node, int status)
{
	fail_calls_before(p, node, UINT64_MAX, status);
}

void peers_log_protocol_violation(struct peers *p, uint32_t node, const char *what)
{
	char name[32];

	snprintf(name, sizeof(name), "node %u", node);
	peer_log_ratelimited(&p->log, now_ms(), name, what, nullptr);
}

static void mark_dirty(struct peer *peer)
{
	if (peer->dirty)
		return;
	peer->dirty = true;
	peer->dirty_next = peer->peers->dirty;
	peer->peers->dirty = peer;
}

/* ---- links ---- */

static void link_free(struct link *l)
{
	kddm_buf_free(&l->in);
	free(l);
}

/* Remove a link whose connection has closed or was released. */
static void link_forget(struct link *l)
{
	struct peers *p = l->peers;
	struct peer *peer = &p->peer[l->node];
	struct link **at = &peer->links;
	uint32_t node = l->node;

	l->closing = true;
	peer->broken |= l == peer->links;
	while (*at != l)
		at = &(*at)->next;
	*at = l->next;
	if (!l->reading)
		link_free(l);
	if (peer->links)
		return;
	peer->broken = false;
	peer->out.len = 0;
	peer->latency_us = -1;
	p->params.link(p->params.arg, node, false);
	fail_calls_to(p, node, -EHOSTDOWN);
}

static void link_close(struct link *l)
{
	if (l->closing)
		return;
	secure_conn_close_after_flush(l->conn);
	link_forget(l);
}

static void close_links_if_broken(struct peer *peer)
{
	while (peer->broken && peer->links)
		link_close(peer->links);
}

static void dispatch_frame(struct link *l, const struct peer_frame_header *f, const void *data);

/* Process the complete frames at the start of `data`. Returns the number of bytes consumed. */
static size_t process_frames(struct link *l, const char *data, size_t len)
{
	size_t at = 0;

	while (!l->closing && len - at >= sizeof(struct peer_frame_header)) {
		const struct peer_frame_header *f = (const void *)(data + at);
		size_t whole = sizeof(*f) + ((f->len + 7ul) & ~7ul);

		if (f->len > PEER_FRAME_MAX || f->version != 1 || f->pad) {
			peers_log_protocol_violation(l->peers, l->node,
						     "sent an invalid frame; connection closed");
			link_close(l);
			break;
		}
		if (len - at < whole)
			break;
		dispatch_frame(l, f, f + 1);
		at += whole;
	}
	return at;
}

static void note_partial(struct link *l, bool progress)
{
	if (!l->in.len)
		l->partial_ms = 0;
	else if (progress || !l->partial_ms)
		l->partial_ms = l->heard_ms;
}

static void on_data(void *arg, const void *data, size_t len)
{
	struct link *l = arg;
	size_t taken;

	l->heard_ms = now_ms();
	l->reading = true;
	if (l->in.len) {
		l->in.data = grow(l->in.data, &l->in.size, l->in.len, len);
		memcpy(l->in.data + l->in.len, data, len);
		l->in.len += len;
		taken = process_frames(l, l->in.data, l->in.len);
		memmove(l->in.data, l->in.data + taken, l->in.len - taken);
		l->in.len -= taken;
	} else {
		taken = process_frames(l, data, len);
		if (taken < len)
			memcpy(kddm_buf_add(&l->in, len - taken), (const char *)data + taken, len - taken);
	}
	l->reading = false;
	if (l->closing)
		link_free(l);
	else
		note_partial(l, taken > 0);
}

static void on_closed(void *arg)
{
	link_forget(arg);
}

static int link_new(struct peers *p, uint32_t node, struct secure_conn *conn)
{
	struct peer *peer = &p->peer[node];
	struct link *l = must(calloc(1, sizeof(*l))), *last;
	const struct secure_stream_callbacks stream = {.data = on_data, .closed = on_closed, .arg = l};
	size_t n = 0;
	bool first;
	int r;

	close_links_if_broken(peer);
	first = !peer->links;
	l->peers = p;
	l->node = node;
	l->conn = conn;
	l->first_call = p->next_id;
	l->heard_ms = now_ms();
	r = secure_conn_start_streaming(conn, &stream);
	if (r < 0) {
		link_free(l);
		return r;
	}
	l->next = peer->links;
	peer->links = l;
	for (last = peer->links; last; last = last->next)
		if (++n > LINKS_MAX) {
			link_close(last);
			break;
		}
	if (first) {
		peer->session = monotonic_ns();
		peer->their_session = 0;
	}
	peers_send(p, node, PEER_SESSION, peer->session, nullptr, 0);
	if (peer->out.len)
		mark_dirty(peer);
	if (first)
		p->params.link(p->params.arg, node, true);
	return 0;
}

static void on_connected(void *arg, int status, json_t *reply, int fd)
{
	struct peer *peer = arg;
	struct secure_conn *conn = peer->connecting;

	peer->connecting = nullptr;
	if (!status)
		status = link_new(peer->peers, peer->node, conn);
	if (status == -EREMOTEIO && peer->peers->params.refused)
		peer->peers->params.refused(peer->peers->params.arg, peer->node, reply);
	if (!status)
		return;
	log_debug("no connection to node %u: %s", peer->node,
		  field_string(reply, "error") ?: strerror(-status));
	peer->retry_ms = now_ms() + BACKOFF_MS;
	if (!peer->links) {
		peer->out.len = 0;
		fail_calls_to(peer->peers, peer->node, -EHOSTDOWN);
	}
}

static int connect_to(struct peer *peer)
{
	struct peers *p = peer->peers;
	const char *address = p->params.address(p->params.arg, peer->node);
	struct secure_connect_params c = {.address = address, .done = on_connected, .arg = peer};

	if (!address || !p->secure || !p->self)
		return -EHOSTUNREACH;
	if (now_ms() < peer->retry_ms)
		return -EHOSTDOWN;
	c.hello = p->params.hello(p->params.arg, "peer");
	peer->connecting = secure_connect(p->secure, &c);
	json_decref(c.hello);
	return peer->connecting ? 0 : -ENOMEM;
}

static size_t queued(const struct peer *peer)
{
	return peer->links ? secure_stream_unsent_bytes(peer->links->conn) : 0;
}

int peers_send(struct peers *p, uint32_t node, uint8_t type, uint64_t id, const void *data, size_t len)
{
	struct peer_frame_header *f;
	struct peer *peer;
	int r;

	if (!node || node > NODES_MAX || node == p->self)
		return -EINVAL;
	peer = &p->peer[node];
	if (len > PEER_FRAME_MAX || peer->out.len + queued(peer) > PEER_QUEUE_MAX)
		return -ENOBUFS;
	if (!peer->links && !peer->connecting) {
		r = connect_to(peer);
		if (r < 0)
			return r;
	}
	mark_dirty(peer);
	f = kddm_buf_add(&peer->out, sizeof(*f) + ((len + 7) & ~7ul));
	f->len = (uint32_t)len;
	f->type = type;
	f->version = 1;
	f->id = id;
	if (len)
		memcpy(f + 1, data, len);
	return 0;
}

static void peer_flush(struct peer *peer)
{
	if (!peer->out.len || !peer->links)
		return;
	secure_stream_send(peer->links->conn, peer->out.data, peer->out.len);
	peer->out.len = 0;
}

void peers_accept_link_hello(struct peers *p, struct secure_conn *c, uint32_t from)
{
	if (!from || from > NODES_MAX || from == p->self) {
		secure_conn_refuse_hello(c, 1, "check that node names are unique", "invalid node number %u",
					 from);
		return;
	}
	link_new(p, from, c);
}

void peers_reauthenticate_links(struct peers *p)
{
	for (uint32_t i = 1; i <= NODES_MAX; i++)
		if (p->peer[i].links && !p->peer[i].connecting)
			connect_to(&p->peer[i]);
}

bool peers_has_link_to_node(const struct peers *p, uint32_t node)
{
	return node && node <= NODES_MAX && p->peer[node].links;
}

void peers_close_links_to_node(struct peers *p, uint32_t node)
{
	struct peer *peer = &p->peer[node];

	while (peer->links)
		link_close(peer->links);
	fail_calls_to(p, node, -EHOSTDOWN);
}

int64_t peers_latency_us(struct peers *p, uint32_t node)
{
	return node && node <= NODES_MAX ? p->peer[node].latency_us : -1;
}

/* ---- handlers ---- */

static struct handler *handler_find(struct peers *p, const char *name)
{
	for (struct handler *h = p->handlers; h; h = h->next)
		if (!strcmp(h->name, name))
			return h;
	return nullptr;
}

static int handler_add(struct peers *p, const char *name, peer_handler_fn *call, peer_accept_fn *accept,
		       void *arg)
{
	struct handler *h;

	if (handler_find(p, name))
		return -EEXIST;
	h = must(calloc(1, sizeof(*h)));
	h->name = name;
	h->call = call;
	h->accept = accept;
	h->arg = arg;
	h->next = p->handlers;
	p->handlers = h;
	return 0;
}

int peer_register_call_handler(struct peers *p, const char *name, peer_handler_fn *fn, void *arg)
{
	return handler_add(p, name, fn, nullptr, arg);
}

int peer_register_stream_handler(struct peers *p, const char *name, peer_accept_fn *fn, void *arg)
{
	return handler_add(p, name, nullptr, fn, arg);
}

static void run_call(struct peers *p, uint32_t from, uint64_t id, const char *name, json_t *request)
{
	struct peer_call *call = must(calloc(1, sizeof(*call)));
	struct handler *h = name ? handler_find(p, name) : nullptr;
	json_t *malformed = message_error(message_find_call(MESSAGE_TO_PEER, name)->request, request);

	call->peers = p;
	call->id = id;
	call->from = from;
	if (malformed)
		peer_call_send_reply(call, malformed);
	else if (h && h->call && request)
		h->call(h->arg, from, request, call);
	else
		peer_call_send_reply(call, error_new(KIND_FAILED, "run the same version on all nodes",
						     "the contacted node does not support this request"));
}

static void complete_call(struct peers *p, uint32_t from, uint64_t id, json_t *answer)
{
	for (struct call **at = &p->calls; *at; at = &(*at)->next) {
		if ((*at)->id != id || (*at)->node != from)
			continue;
		call_end(p, at, answer ? 0 : -EPROTO, answer);
		return;
	}
}

void peer_call_send_reply(struct peer_call *call, json_t *answer)
{
	struct peers *p = call->peers;
	char *text;

	if (call->from == p->self) {
		complete_call(p, call->from, call->id, answer);
	} else {
		text = json_dumps(answer, JSON_COMPACT);
		if (text && strlen(text) <= PEER_MESSAGE_MAX)
			peers_send(p, call->from, PEER_ANSWER, call->id, text, strlen(text));
		free(text);
	}
	json_decref(answer);
	free(call);
}

static struct local *local_add(struct peers *p, const char *name, json_t *json)
{
	struct local *l = must(calloc(1, sizeof(*l)));

	l->name = must(strdup(name));
	/* Make a deep copy, because caller and handler must not share objects. */
	l->json = json ? json_deep_copy(json) : json_object();
	*p->locals_end = l;
	p->locals_end = &l->next;
	return l;
}

void peer_call(struct peers *p, uint32_t node, const char *name, json_t *request, unsigned int timeout_ms,
	       peer_answer_fn *done, void *arg)
{
	struct call *c = must(calloc(1, sizeof(*c)));
	json_t *message;
	char *text;
	int r = 0;

	c->id = p->next_id++;
	c->node = node;
	c->deadline_ms = now_ms() + timeout_ms;
	c->reply = message_find_call(MESSAGE_TO_PEER, name)->reply;
	c->done = done;
	c->arg = arg;
	c->next = p->calls;
	p->calls = c;
	if (!p->self) {
		r = -ENOTCONN;
	} else if (node == p->self) {
		local_add(p, name, request)->call_id = c->id;
		return;
	} else {
		message = json_pack("{ss sO}", "c", name, "r", request);
		text = message ? json_dumps(message, JSON_COMPACT) : nullptr;
		json_decref(message);
		r = !text ? -EINVAL : strlen(text) > PEER_MESSAGE_MAX ? -EMSGSIZE : 0;
		if (!r)
			r = peers_send(p, node, PEER_CALL, c->id, text, strlen(text));
		free(text);
	}
	if (r < 0) /* the next tick reports the error; never call `done` from here */
		c->deadline_ms = 0;
}

/* ---- messages ---- */

static void dispatch_call(struct link *l, uint64_t id, const void *data, size_t len)
{
	json_t *m = len <= PEER_MESSAGE_MAX + 1024 ? json_loadb(data, len, JSON_REJECT_DUPLICATES, nullptr)
						   : nullptr;

	run_call(l->peers, l->node, id, field_string(m, "c"), json_object_get(m, "r"));
	json_decref(m);
}

/* A peer that has lost all links has also lost their calls and answers, even if they still look open here. */
static void note_session(const struct link *l, uint64_t session)
{
	struct peer *peer = &l->peers->peer[l->node];
	bool changed = peer->their_session && peer->their_session != session;

	peer->their_session = session;
	if (changed)
		fail_calls_before(l->peers, l->node, l->first_call, -EHOSTDOWN);
}

static void dispatch_frame(struct link *l, const struct peer_frame_header *f, const void *data)
{
	struct peers *p = l->peers;
	json_t *answer;

	switch (f->type) {
	case PEER_CALL:
		dispatch_call(l, f->id, data, f->len);
		return;
	case PEER_ANSWER:
		answer = json_loadb(data, f->len, JSON_REJECT_DUPLICATES, nullptr);
		complete_call(p, l->node, f->id, answer);
		json_decref(answer);
		return;
	case PEER_PING:
		peers_send(p, l->node, PEER_PONG, f->id, nullptr, 0);
		return;
	case PEER_SESSION:
		note_session(l, f->id);
		return;
	case PEER_PONG:
		p->peer[l->node].latency_us = (int64_t)(monotonic_ns() - f->id) / 1000;
		return;
	default:
		if (f->type >= PEER_BINARY && f->type < PEER_TYPE_END)
			p->params.message(p->params.arg, l->node, f->type, f->id, data, f->len);
	}
}

/* ---- streams ---- */

static void stream_end(struct stream *s, int status, int fd, const char *transport)
{
	if (s->done)
		s->done(s->arg, status, fd);
	else
		s->done_at(s->arg, status, fd, transport);
	free(s);
}

static void on_stream(void *arg, int status, json_t *reply, int fd)
{
	struct stream *s = arg;

	if (!status)
		secure_conn_set_rate_limiter(s->conn, s->pace);
	stream_end(s, status, fd, status ? nullptr : secure_conn_transport_name(s->conn));
}

static void stream_open(struct peers *p, uint32_t node, const char *address, const char *name, json_t *hello,
			struct stream stream)
{
	struct stream *s = must(malloc(sizeof(*s)));
	struct secure_connect_params c = {.bulk = true, .node = node, .done = on_stream, .arg = s};

	*s = stream;
	if (node && node == p->self) {
		local_add(p, name, hello)->stream = s;
		return;
	}
	c.address = p->secure ? address ?: p->params.address(p->params.arg, node) : nullptr;
	if (c.address) {
		c.hello = p->params.hello(p->params.arg, "stream");
		json_object_set_new(c.hello, "name", json_string(name));
		json_object_set(c.hello, "hello", hello);
		json_object_set(c.hello, "ahead", json_object_get(hello, "ahead"));
		json_object_set(c.hello, "patient", json_object_get(hello, "patient"));
		json_object_set(c.hello, "group", json_object_get(hello, "group"));
		json_object_set(c.hello, "handed", json_object_get(hello, "handed"));
		if (address) /* on this node's network, that address may belong to another node */
			json_object_set_new(c.hello, "to", json_integer(node));
		s->conn = secure_connect(p->secure, &c);
		json_decref(c.hello);
		if (s->conn)
			return;
	}
	/* The node is unknown. Report the error from the loop, as for any other result. */
	local_add(p, "", nullptr)->stream = s;
}

void peer_stream_open(struct peers *p, uint32_t node, const char *name, json_t *hello, peer_stream_fn *done,
		      void *arg)
{
	stream_open(p, node, nullptr, name, hello, (struct stream){.done = done, .arg = arg});
}

void peer_stream_open_at_address(struct peers *p, uint32_t node, const char *address, const char *name,
				 json_t *hello, struct pace *pace, peer_stream_at_fn *done, void *arg)
{
	stream_open(p, node, address, name, hello,
		    (struct stream){.pace = pace, .done_at = done, .arg = arg});
}

int peer_add_listen_address(struct peers *p, const char *address)
{
	if (!p->secure)
		return -ENOTCONN;
	return p->listener ? 0 : secure_listen(p->secure, address, &p->listener);
}

void peers_accept_stream_hello(struct peers *p, struct secure_conn *c, uint32_t from, json_t *hello)
{
	const char *name = field_string(hello, "name");
	struct handler *h = name ? handler_find(p, name) : nullptr;
	json_t *inner, *to = json_object_get(hello, "to");
	json_auto_t *malformed = message_error(message_find_call(MESSAGE_TO_PEER, name)->request,
					       json_object_get(hello, "hello"));
	int fd;

	if (to && json_integer_value(to) != p->self) {
		secure_conn_refuse_hello(c, 1, "give each node its own bulk_address",
					 "the stream is meant for another node");
		return;
	}
	if (!h || !h->accept) {
		secure_conn_refuse_hello(c, 1, "run the same version on all nodes",
					 "the contacted node does not support this stream type");
		return;
	}
	if (malformed) {
		secure_conn_refuse_hello(c, 1, field_text(malformed, "remedy"), "%s",
					 field_text(malformed, "error"));
		return;
	}
	inner = json_incref(json_object_get(hello, "hello"));
	if (!inner)
		inner = json_object();
	if (secure_conn_accept_as_fd(c, &fd) == 0)
		h->accept(h->arg, from, inner, fd);
	json_decref(inner);
}

static void run_local_stream(struct peers *p, struct local *l)
{
	struct handler *h = handler_find(p, l->name);
	struct stream *s = l->stream;
	int pair[2];

	if (!h || !h->accept)
		stream_end(s, l->name[0] ? -EPROTO : -EHOSTDOWN, -1, nullptr);
	else if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
		stream_end(s, -errno, -1, nullptr);
	else {
		h->accept(h->arg, p->self, l->json, pair[0]);
		stream_end(s, 0, pair[1], "local");
	}
}

static void run_locals(struct peers *p)
{
	struct local *l = p->locals, *next;

	p->locals = nullptr;
	p->locals_end = &p->locals;
	for (; l; l = next) {
		next = l->next;
		if (l->stream)
			run_local_stream(p, l);
		else
			run_call(p, p->self, l->call_id, l->name, l->json);
		json_decref(l->json);
		free(l->name);
		free(l);
	}
}

/* ---- event loop hooks ---- */

void peers_flush(struct peers *p)
{
	struct peer *peer;

	while (p->locals)
		run_locals(p);
	while ((peer = p->dirty)) {
		p->dirty = peer->dirty_next;
		peer->dirty = false;
		peer_flush(peer);
	}
}

/*
 * Each end sends pings on its own newest link. After simultaneous connects these are different links, so a
 * node is considered alive if data arrived on any of its links.
 */
static void tick_links(struct peers *p, struct peer *peer, uint64_t now, bool ping)
{
	struct link *slow = nullptr;
	uint64_t heard = 0;

	for (struct link *l = peer->links; l; l = l->next) {
		if (l->heard_ms > heard)
			heard = l->heard_ms;
		if (l->partial_ms && now - l->partial_ms > PEER_PARTIAL_MS)
			slow = l;
	}
	if (slow) {
		peers_log_protocol_violation(p, peer->node,
					     "sent an incomplete frame and timed out; connection closed");
		link_close(slow);
	} else if (now - heard > PEER_SILENCE_MS)
		peer->broken = true;
	close_links_if_broken(peer);
	if (ping && peer->links)
		peers_send(p, peer->node, PEER_PING, monotonic_ns(), nullptr, 0);
}

void peers_tick(struct peers *p)
{
	uint64_t now = now_ms();
	bool ping = now - p->pinged_ms >= PEER_PING_MS;
	struct call **at = &p->calls;

	if (ping)
		p->pinged_ms = now;
	peer_log_report_suppressed(&p->log, now);
	for (uint32_t i = 1; i <= NODES_MAX; i++)
		if (p->peer[i].links)
			tick_links(p, &p->peer[i], now, ping);
	while (*at) {
		if (now < (*at)->deadline_ms) {
			at = &(*at)->next;
			continue;
		}
		call_end(p, at, (*at)->deadline_ms ? -ETIMEDOUT : p->self ? -EHOSTDOWN : -ENOTCONN, nullptr);
		at = &p->calls;
	}
}

void peers_stop(struct peers *p)
{
	for (uint32_t i = 1; i <= NODES_MAX; i++) {
		struct peer *peer = &p->peer[i];

		if (peer->connecting)
			secure_connect_cancel(peer->connecting);
		peer->connecting = nullptr;
		peer->retry_ms = 0;
		while (peer->links)
			link_close(peer->links);
	}
	fail_calls_to(p, 0, -ENOTCONN);
	p->secure = nullptr;
	p->listener = nullptr;
	p->self = 0;
}

void peers_free(struct peers *p)
{
	struct handler *h;

	if (!p)
		return;
	for (uint32_t i = 0; i <= NODES_MAX; i++)
		kddm_buf_free(&p->peer[i].out);
	while ((h = p->handlers)) {
		p->handlers = h->next;
		free(h);
	}
	free(p->peer);
	free(p);
}
