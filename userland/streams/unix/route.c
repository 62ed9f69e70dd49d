// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/route.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/ask.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/call_order.h"
#include "userland/streams/unix/frames.h"
#include "userland/streams/unix/listen/listener.h"

constexpr int64_t TRACE_MS = 600000;
constexpr int64_t RECALL_MS = 20; /* while netd names a node that the server has left */
constexpr int64_t AWAIT_MS = 100;

/*
 * The first end that leaves a node does not know its peer's application. If that node is lost, only the peer can find it.
 * Calls that wait for an earlier one are here too, in case its client is frozen.
 */
static struct endpoint_queue awaiting = TAILQ_HEAD_INITIALIZER(awaiting);

static void put_greeting(struct carrier *c, enum frame_kind kind, uint64_t id, const struct greeting *g,
			 const struct caller *caller)
{
	char text[GREETING_SIZE + CALLER_MAX];

	greeting_write(text, g);
	carrier_put(c, &(struct frame){.kind = kind,
				       .number = id,
				       .data = text,
				       .len = GREETING_SIZE +
					      (caller ? caller_write(text + GREETING_SIZE, caller) : 0)});
}

static struct greeting greeting_with(bool side, uint64_t epoch, const char *name)
{
	struct greeting g = {.epoch = epoch, .side = side};

	snprintf(g.name, sizeof(g.name), "%s", name);
	return g;
}

void route_answer(struct carrier *c, uint64_t id, const struct greeting *to, enum frame_kind kind,
		  const char *name)
{
	const struct greeting g = greeting_with(!to->side, to->epoch, name);

	put_greeting(c, kind, id, &g, nullptr);
}

/* ---- the traces of endpoints that have left ---- */

struct trace {
	TAILQ_ENTRY(trace) entry;
	struct map_entry by_id;
	enum frame_kind kind;
	struct greeting answer;
	int64_t end_ms;
};

static TAILQ_HEAD(, trace) traces = TAILQ_HEAD_INITIALIZER(traces); /* the oldest first */
static struct map traces_by_id;

static struct trace *find_trace(uint64_t id, bool side)
{
	const struct map_entry *e = map_find(&traces_by_id, id | side);

	return e ? e->of : nullptr;
}

static void free_trace(struct trace *t)
{
	if (!t)
		return;
	TAILQ_REMOVE(&traces, t, entry);
	map_remove(&traces_by_id, &t->by_id);
	free(t);
}

void route_depart(struct endpoint *h, enum frame_kind kind, const char *name)
{
	struct trace *t = must(malloc(sizeof(*t)));

	*t = (struct trace){.by_id.of = t,
			    .kind = kind,
			    .answer = greeting_with(!h->side, h->epoch + 1, name),
			    .end_ms = loop_now() + TRACE_MS};
	if (h->app)
		memcpy(t->answer.server, h->app->name, sizeof(t->answer.server));
	free_trace(find_trace(h->id, h->side));
	if (traces_by_id.n == ENDPOINTS_MAX)
		free_trace(TAILQ_FIRST(&traces));
	TAILQ_INSERT_TAIL(&traces, t, entry);
	map_add(&traces_by_id, &t->by_id, h->id | h->side);
	offload_take_back(h);
	if (h->by)
		put_greeting(h->by, kind, h->id, &t->answer, nullptr);
	endpoint_free(h);
}

int64_t route_turn(int64_t now_ms)
{
	static int64_t look_ms;

	while (!TAILQ_EMPTY(&traces) && TAILQ_FIRST(&traces)->end_ms <= now_ms)
		free_trace(TAILQ_FIRST(&traces));
	if (now_ms >= look_ms && !TAILQ_EMPTY(&awaiting)) {
		look_ms = now_ms + AWAIT_MS;
		endpoints_due(&awaiting);
	}
	return !TAILQ_EMPTY(&awaiting) ? look_ms
	       : TAILQ_EMPTY(&traces)  ? INT64_MAX
				       : TAILQ_FIRST(&traces)->end_ms;
}

/* ---- asking netd ---- */

static bool is_calling(const struct endpoint *h)
{
	return h->caller && !h->is_called;
}

static void give_up(struct endpoint *h)
{
	carrier_unbind(h);
	*h->node = '\0';
	h->orphan = true;
	h->resets |= is_calling(h); /* as if the server had closed its listener before accept() */
	call_order_advance(h);
}

/* A server may have left since netd's answer, so a call goes on for as long as its application exists. */
static void on_netd_reply(void *of, uint32_t events)
{
	struct ask *a = of;
	const enum ask_answer is = ask_ready(a, loop_now(), &(int){});
	const struct app *app = app_find(a->is.app);

	if (is == ASK_WAITS)
		return;
	for (struct endpoint *h = app ? LIST_FIRST(&app->facing) : nullptr; h; h = LIST_NEXT(h, of_peer)) {
		if (*h->node || h->orphan || !endpoint_flows(h->state))
			continue;
		memcpy(h->node, a->node, sizeof(h->node));
		h->is_directed = is == ASK_GOT;
		h->is_confirmed = !is_calling(h) || is == ASK_NO_SUCH;
		if (!*h->node)
			give_up(h);
		endpoint_due(h);
	}
	if (is == ASK_NO_SUCH && !a->is_suspended)
		listeners_ended(a->is.app);
	ask_free(a);
}

static void ask_netd(const struct endpoint *h, int64_t delay_ms)
{
	struct ask_for is = {.kind = ASK_APP};
	struct ask *a;

	memcpy(is.app, h->peer->name, sizeof(is.app));
	a = ask_begin(&is, on_netd_reply);
	if (a)
		a->again_ms += delay_ms;
}

void route_lose(struct endpoint *h)
{
	carrier_unbind(h);
	*h->node = '\0';
	if (h->is_confirmed)
		give_up(h);
	else if (h->peer && is_calling(h))
		ask_netd(h, RECALL_MS);
}

void route_withdraw(struct endpoint *h)
{
	if (h->by)
		put_greeting(h->by, FRAME_UNKNOWN, h->id,
			     &(struct greeting){.epoch = h->peer_epoch, .side = !h->side}, nullptr);
	endpoint_free(h);
}

void route_abort(struct endpoint *h)
{
	if (h->by)
		put_greeting(h->by, FRAME_GONE, h->id,
			     &(struct greeting){.epoch = h->peer_epoch, .side = !h->side}, nullptr);
	give_up(h);
}

/* ---- greetings ---- */

static void greet(struct endpoint *h, bool asks)
{
	struct greeting g = greeting_with(!h->side, h->epoch, h->app ? h->app->name : "");

	g.have = flow_in_have(&h->in);
	g.asks = asks;
	g.is_directed = h->is_directed;
	h->is_directed = false;
	if (is_calling(h) && h->peer)
		memcpy(g.server, h->peer->name, sizeof(g.server));
	put_greeting(h->by, is_calling(h) ? FRAME_CALL : FRAME_HELLO, h->id, &g,
		     is_calling(h) ? h->caller : nullptr);
}

void route_find(struct endpoint *h)
{
	if (!call_order_admits(h)) {
		endpoint_wait(h, &awaiting);
	} else if (*h->node) {
		carrier_bind(carrier_to(h->node), h);
		greet(h, true);
		call_order_advance(h);
	} else if (h->peer) {
		ask_netd(h, 0);
	} else if (loop_now() < h->awaits_peer_ms) {
		endpoint_wait(h, &awaiting);
	} else {
		give_up(h);
	}
}

/* An endpoint that does not flow stays silent. It greets its peer when the migration has ended. */
void route_meet(struct carrier *c, struct endpoint *h, const struct greeting *g)
{
	const bool is_new = h->by != c;

	if (g->epoch < h->peer_epoch || h->orphan) {
		route_answer(c, h->id, g, FRAME_GONE, "");
		if (!is_new && !h->sends &&
		    !h->orphan) /* the endpoint has greeted this copy, which will not answer */
			route_lose(h);
		return;
	}
	offload_take_back(h);
	if (is_new || g->asks)
		carrier_bind(c, h);
	h->peer_epoch = g->epoch;
	h->awaits_peer_ms = 0;
	h->is_called = true;
	h->is_confirmed = h->is_paused = h->owes_pause = h->shut_told = false;
	h->told_author = UINT64_MAX;
	h->told_urgent = 0;
	endpoint_set_peer(h, g->name);
	if (h->peer)
		memcpy(h->peer->node, c->node, sizeof(c->node));
	endpoint_due(h);
	call_order_advance(h);
	if (!endpoint_flows(h->state))
		return;
	flow_reset_carrier(&h->out, &h->in);
	if (flow_out_resume(&h->out, g->have) < 0) {
		route_abort(h);
		return;
	}
	h->sends = true;
	frames_tell(h, FRAME_START, h->out.base + h->out.sent);
	if (is_new || g->asks)
		greet(h, !g->asks);
}

static int take_request(struct carrier *c, const struct frame *f, const struct greeting *g)
{
	struct endpoint *h = endpoint_find(f->number, g->side);
	const struct trace *t = find_trace(f->number, g->side);

	if (h)
		route_meet(c, h, g);
	else if (t && (t->kind == FRAME_MOVED || f->kind == FRAME_HELLO))
		put_greeting(c, t->kind, f->number, &t->answer, nullptr);
	else if (f->kind == FRAME_CALL)
		return call_take(c, f, g);
	else
		route_answer(c, f->number, g, FRAME_UNKNOWN, "");
	return 0;
}

/* The server has read nothing that was not acknowledged, so the new connection starts with the buffered data. */
static void repeat_call(struct endpoint *h, const char *server)
{
	if (!h->caller && h->dgrams) {
		h->caller = must(malloc(sizeof(*h->caller)));
		*h->caller = *h->dgrams;
	}
	carrier_unbind(h);
	if (!h->caller) {
		give_up(h);
		return;
	}
	*h->node = '\0';
	h->is_called = h->is_confirmed = h->out.end_taken = false;
	h->consumed -= h->out.base;
	h->out.base = h->in.base = h->in.read = h->peer_epoch = 0;
	bytes_free(&h->in.waits);
	bytes_free(&h->in.authors);
	endpoint_set_peer(h, server);
}

static void take_answer(struct endpoint *h, enum frame_kind kind, const struct greeting *g)
{
	if (kind == FRAME_RECALL) {
		repeat_call(h, g->name);
	} else if (kind == FRAME_MOVED && g->epoch > h->peer_epoch) {
		carrier_unbind(h);
		memcpy(h->node, g->name, sizeof(h->node));
		endpoint_set_peer(h, g->server);
		h->peer_epoch = g->epoch;
		h->is_called = true;
		h->is_confirmed = false;
	} else if (kind == FRAME_MOVED ? !h->sends : kind == FRAME_UNKNOWN) {
		route_lose(h); /* a trace is out of date if the peer has been here again */
	} else if (kind == FRAME_GONE) {
		give_up(h);
	}
}

int route_take(struct carrier *c, const struct frame *f)
{
	struct greeting g;
	struct endpoint *h;

	if (greeting_read(f->data, f->len, &g) < 0 || f->number & 1)
		return -EPROTO;
	if (f->kind == FRAME_HELLO || f->kind == FRAME_CALL)
		return take_request(c, f, &g);
	h = f->kind == FRAME_GONE || f->kind == FRAME_UNKNOWN
		    ? endpoint_find_epoch(f->number, g.side, g.epoch)
		    : endpoint_find(f->number, g.side);
	if (h && h->by == c)
		take_answer(h, f->kind, &g);
	return 0;
}
