// SPDX-License-Identifier: GPL-2.0
/* Sends and receives the frames (frame.h) of an application's proxy endpoints. */
#include "userland/streams/unix/carrier.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/unix/announce.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/names.h"

static TAILQ_HEAD(, carrier) send_queue = TAILQ_HEAD_INITIALIZER(send_queue);

static void ready(void *of, uint32_t events);

static void schedule_send(struct carrier *c)
{
	if (!c->speaks)
		TAILQ_INSERT_TAIL(&send_queue, c, in_speaking);
	c->speaks = true;
}

void carrier_put(struct carrier *c, const struct frame *f)
{
	char text[FRAME_HEAD + FRAME_DATA];

	bytes_add(&c->out, text, frame_write(text, f));
	schedule_send(c);
}

static void put_plain(struct carrier *c, enum frame_kind kind, uint64_t number)
{
	carrier_put(c, &(struct frame){.kind = kind, .number = number});
}

/* ---- setup and teardown ---- */

/* The valid endpoint states on each side of a carrier, indexed by `at_home`. */
static const unsigned int sides[] = {1U << ENDPOINT_APP | 1U << ENDPOINT_MADE | 1U << ENDPOINT_STILL,
				     1U << ENDPOINT_HOME | 1U << ENDPOINT_LENT};

static bool is_for(const struct carrier *c, const struct endpoint *h)
{
	return h->home == c->home && 1U << h->state & sides[c->at_home];
}

static void put_have(struct carrier *c, const struct endpoint *h)
{
	struct frame f = {.kind = FRAME_HAVE, .number = h->number, .value = flow_in_have(&h->in)};
	char text[CALLER_MAX];

	if (h->caller)
		f = (struct frame){.kind = FRAME_CALL,
				   .number = h->number,
				   .data = text,
				   .len = caller_write(text, h->caller)};
	carrier_put(c, &f);
}

static void bind_endpoint(struct carrier *c, struct endpoint *h)
{
	offload_take_back(h);
	h->by = c;
	h->heard = h->quiesce = h->quiesced = false;
	flow_reset_carrier(&h->out, &h->in);
	put_have(c, h);
	endpoint_due(h);
}

void carrier_join(struct carrier *c, struct endpoint *h)
{
	if (h->home != c->home)
		endpoint_found(h, c->home);
	bind_endpoint(c, h);
}

/* Keep only one carrier from this home node to the application, although both sides may have opened one. */
static void replace_from_home(const struct app *app, uint64_t home)
{
	struct carrier *c;

	while ((c = carrier_from_home(app, home)))
		carrier_end(c);
}

struct carrier *carrier_new(const char *app, int fd, uint64_t home)
{
	static uint64_t last;
	struct carrier *c = must(calloc(1, sizeof(*c)));
	struct endpoint *h;

	if (wire_begin(&c->wire, fd, ready, c) < 0) {
		free(c);
		return nullptr;
	}
	c->app = app_get(app);
	if (home)
		replace_from_home(c->app, home);
	LIST_INSERT_HEAD(&c->app->carriers, c, of_app);
	TAILQ_INIT(&c->no_room);
	c->home = home;
	c->at_home = home;
	if (!home)
		return c;
	carrier_put(c, &(struct frame){.kind = FRAME_HOME, .number = home, .value = ++last});
	LIST_FOREACH(h, &c->app->endpoints, of_app)
		if (is_for(c, h))
			bind_endpoint(c, h);
	put_plain(c, FRAME_LISTED, 0);
	return c;
}

void carrier_end(struct carrier *c)
{
	struct endpoint *h;

	offload_end(c);
	LIST_REMOVE(c, of_app);
	if (c->speaks)
		TAILQ_REMOVE(&send_queue, c, in_speaking);
	endpoints_due(&c->no_room);
	call_forget(c);
	LIST_FOREACH(h, &c->app->endpoints, of_app)
		if (h->by == c ||
		    (!h->by && h->caller)) { /* may have been waiting for this carrier's FRAME_HOME */
			h->by = nullptr;     /* a paused endpoint stays paused until it gets a new carrier */
			endpoint_due(h);
		}
	wire_end(&c->wire);
	bytes_free(&c->out);
	bytes_free(&c->names);
	free(c);
}

void carriers_end(struct app *app)
{
	while (app && !LIST_EMPTY(&app->carriers))
		carrier_end(LIST_FIRST(&app->carriers));
}

static bool nodes_may_match(const char *node, const char *other)
{
	return !*node || !*other || strcmp(node, other) == 0;
}

bool carriers_quiesce(const struct app *app, const char *node)
{
	struct endpoint *h;
	bool any = false;

	LIST_FOREACH(h, &app->endpoints, of_app)
		if (h->state == ENDPOINT_APP && h->by && (h->inode || h->dgrams) &&
		    nodes_may_match(node, h->node)) {
			offload_take_back(h);
			put_plain(h->by, FRAME_QUIESCE, h->number);
			any = h->quiesce = true;
		}
	return any;
}

struct carrier *carrier_from_home(const struct app *app, uint64_t home)
{
	struct carrier *c;

	LIST_FOREACH(c, &app->carriers, of_app)
		if (c->at_home && c->home == home)
			return c;
	return nullptr;
}

struct carrier *carrier_to_home(const struct app *app, const char *node)
{
	struct carrier *c;

	LIST_FOREACH(c, &app->carriers, of_app)
		if (!c->at_home && strcmp(c->node, node) == 0)
			return c;
	return nullptr;
}

/* ---- sending ---- */

static bool has_room(const struct carrier *c)
{
	return !c->offload.drains && c->out.len + FRAME_HEAD + FRAME_DATA <= CARRIER_ROOM;
}

static void put_data(struct carrier *c, struct endpoint *h)
{
	struct frame f = {.kind = FRAME_DATA_IS, .number = h->number};

	while (has_room(c) && (f.len = flow_out_next(&h->out, &f.data, FRAME_DATA)) > 0)
		carrier_put(c, &f);
	if (!has_room(c))
		return;
	if (flow_out_ends(&h->out))
		put_plain(c, FRAME_END, h->number);
	if (c->at_home && h->quiesce && !h->quiesced && !h->job && h->out.sent == h->out.kept.len) {
		put_plain(c, FRAME_QUIESCED, h->number);
		h->quiesced = true;
	}
}

/* Control frames ignore the buffer limit, since each endpoint has at most one of each kind pending. */
static void fill_from(struct carrier *c, struct endpoint *h)
{
	uint64_t upto;

	if (flow_in_next_ack(&h->in, &upto))
		carrier_put(c, &(struct frame){.kind = FRAME_TAKEN, .number = h->number, .value = upto});
	if (h->in.closed && !h->in.closed_told) {
		put_plain(c, FRAME_CLOSED, h->number);
		h->in.closed_told = true;
	}
	put_data(c, h);
	/* The application's side replies with FRAME_GONE, and both sides free the endpoint. */
	if (c->at_home && flow_out_over(&h->out) && flow_in_over(&h->in)) {
		put_plain(c, FRAME_GONE, h->number);
		h->heard = false;
	}
}

void carrier_fill(struct endpoint *h)
{
	if (!h->heard || !endpoint_flows(h->state) || endpoint_rests(h) ||
	    (h->state == ENDPOINT_APP && !call_accepted(h)))
		return;
	fill_from(h->by, h);
	if (!has_room(h->by))
		endpoint_wait(h, &h->by->no_room);
}

void carrier_resume(struct carrier *c)
{
	if (has_room(c))
		endpoints_due(&c->no_room);
}

static void carrier_send(struct carrier *c)
{
	ssize_t n = 1;

	while (c->out.len && (n = wire_write(&c->wire, c->out.data, c->out.len)) > 0)
		bytes_drop(&c->out, (size_t)n);
	if ((n < 0 && n != -EAGAIN) || wire_watch(&c->wire) < 0)
		carrier_end(c);
	else
		carrier_resume(c);
}

void carriers_send(void)
{
	struct carrier *c;

	while ((c = TAILQ_FIRST(&send_queue))) {
		TAILQ_REMOVE(&send_queue, c, in_speaking);
		c->speaks = false;
		carrier_send(c);
	}
}

/* ---- receiving ---- */

static struct endpoint *find(const struct carrier *c, uint64_t number)
{
	return endpoint_find(c->app, c->home, number, sides[c->at_home]);
}

/*
 * A new carrier from a home instance replaces that instance's older ones. Reject a carrier that arrives
 * after a newer one, because its list of endpoints is stale.
 */
static int take_home(struct carrier *c, uint64_t home, uint64_t number)
{
	if (c->at_home || c->home || !home || (c->app->home == home && number < c->app->carrier))
		return -EPROTO;
	c->app->home = home;
	c->app->carrier = number;
	for (struct carrier *o = LIST_FIRST(&c->app->carriers), *next; o; o = next) {
		next = LIST_NEXT(o, of_app);
		if (!o->at_home && o->home == home)
			carrier_end(o);
	}
	c->home = home;
	return 0;
}

/* Return -EAGAIN if the application is not running here at the moment. The home node then reconnects. */
static int take_have(struct carrier *c, struct endpoint *h, uint64_t have)
{
	if (!endpoint_flows(h->state))
		return -EAGAIN;
	if (!c->at_home) /* the home node has connected to its program */
		free(take_ptr(h->caller));
	if (h->by != c)
		bind_endpoint(c, h);
	h->heard = true;
	endpoint_due(h);
	return flow_out_resume(&h->out, have);
}

void carrier_called(struct carrier *c, uint64_t number, struct endpoint *h)
{
	if (h)
		take_have(c, h, 0);
	else
		put_plain(c, FRAME_GONE, number);
}

static int take_call(struct carrier *c, struct endpoint *h, const struct frame *f)
{
	int err = h ? 0 : call_app(c, f, &h);

	if (err == -ESRCH)
		return -EAGAIN; /* as in take_have() */
	if (err < 0)
		put_plain(c, FRAME_GONE, f->number);
	return h ? take_have(c, h, 0) : 0;
}

/*
 * Handle FRAME_LISTED. An endpoint that the home node did not list either has no peer any more and is
 * freed, or is a new call that still has to be announced.
 */
static void take_listed(struct carrier *c)
{
	for (struct endpoint *h = LIST_FIRST(&c->app->endpoints), *next; h; h = next) {
		next = LIST_NEXT(h, of_app);
		if (h->by == c || h->state != ENDPOINT_APP)
			continue;
		if (h->caller && strcmp(h->node, c->node) == 0)
			carrier_join(c, h);
		else if (is_for(c, h))
			endpoint_free(h);
	}
}

static int take_endpoint_frame(const struct carrier *c, struct endpoint *h, const struct frame *f)
{
	endpoint_due(h);
	if (f->kind != FRAME_QUIESCE) /* the application has accepted the connection */
		free(take_ptr(h->caller));
	switch (f->kind) {
	case FRAME_DATA_IS:
		return flow_in_add(&h->in, f->data, f->len);
	case FRAME_END:
		return flow_in_end(&h->in);
	case FRAME_TAKEN:
		return flow_out_acked(&h->out, f->value);
	case FRAME_CLOSED:
		endpoint_close_out(h);
		return 0;
	case FRAME_QUIESCE:
		h->quiesce = c->at_home;
		return 0;
	case FRAME_QUIESCED:
		h->quiesced = true;
		return 0;
	default:
		return 0; /* ignore frame kinds from newer versions */
	}
}

static int take(struct carrier *c, const struct frame *f)
{
	struct endpoint *h;

	if (f->kind == FRAME_HOME)
		return take_home(c, f->number, f->value);
	if (!c->home)
		return -EPROTO;
	if (f->kind == FRAME_LISTED) {
		take_listed(c);
		return 0;
	}
	if (f->kind == FRAME_NAMES)
		return names_take(c, f);
	if (f->kind == FRAME_SERVES)
		return announce_take(c, f);
	h = find(c, f->number);
	if (h && h->offload.state == OFFLOAD_ATTACHED)
		offload_take_back(h);
	if (f->kind == FRAME_CALL)
		return take_call(c, h, f);
	if (f->kind == FRAME_GONE || !h) {
		if (!c->at_home && (h || f->kind == FRAME_HAVE))
			put_plain(c, FRAME_GONE, f->number);
		if (h)
			endpoint_free(h);
		return 0;
	}
	if (f->kind == FRAME_HAVE)
		return take_have(c, h, f->value);
	return h->by == c && endpoint_flows(h->state) ? take_endpoint_frame(c, h, f) : 0;
}

/* Process all complete frames. Return 0, or -errno if the carrier must be closed. */
static int take_all(struct carrier *c)
{
	size_t at = 0;
	int r;

	do {
		struct frame f;

		r = frame_read(c->in + at, c->in_len - at, &f);
		at += r > 0 ? (size_t)r : 0;
		if (r > 0 && take(c, &f) < 0)
			return -EPROTO;
	} while (r > 0);
	c->in_len -= at;
	memmove(c->in, c->in + at, c->in_len);
	return r;
}

static void ready(void *of, uint32_t events)
{
	struct carrier *c = of;
	ssize_t n;

	if (events & EPOLLPRI)
		offload_halted(c);
	schedule_send(c); /* the socket may have become writable */
	do {
		n = wire_read(&c->wire, c->in + c->in_len, sizeof(c->in) - c->in_len);
		c->in_len += n > 0 ? (size_t)n : 0;
		if (n > 0 && take_all(c) < 0)
			n = 0;
	} while (n > 0 && wire_has_more(&c->wire));
	if (n <= 0 && n != -EAGAIN)
		carrier_end(c);
}
