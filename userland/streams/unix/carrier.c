// SPDX-License-Identifier: GPL-2.0
/* Creates, resets and frees carriers. frames.c acts on the frames. */
#include "userland/streams/unix/carrier.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/ask.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/frames.h"
#include "userland/streams/unix/route.h"

constexpr int64_t UNUSED_MS = 10000;
constexpr int64_t SWEEP_MS = 1000;

struct carriers carriers = LIST_HEAD_INITIALIZER(carriers);
static struct carrier *local;

static struct ask_for question(const struct carrier *c)
{
	struct ask_for is = {.kind = ASK_CARRIER};

	memcpy(is.node, c->node, sizeof(is.node));
	return is;
}

static void on_netd_reply(void *of, uint32_t events)
{
	struct ask *a = of;
	_close_ int fd = -1;
	const enum ask_answer is = ask_ready(a, loop_now(), &fd);
	struct carrier *c = carrier_find(a->is.node);

	if (is == ASK_WAITS)
		return;
	ask_free(a);
	if (c && is == ASK_NO_SUCH && !link_takes_frames(c->link))
		carrier_give_up(c);
}

/* A node that relays nothing never greets, and clients would wait for ever, so netd is asked beside the link's setup. */
void carrier_put(struct carrier *c, const struct frame *f)
{
	char *to = bytes_reserve(&c->out, FRAME_HEAD + sizeof(f->value) + f->len);

	c->out.len += frame_write(to, f);
	if (c->is_local)
		return;
	link_wake(c->link);
	if (!c->has_asked && !link_takes_frames(c->link)) {
		const struct ask_for is = question(c);

		ask_begin(&is, on_netd_reply);
		c->has_asked = true;
	}
}

/* ---- endpoints ---- */

void carrier_unbind(struct endpoint *h)
{
	offload_take_back(h);
	if (h->by) {
		h->by->used_ms = loop_now();
		LIST_REMOVE(h, of_carrier);
	}
	h->by = nullptr;
	h->sends = h->receives = h->consumes = h->asked_pause = h->peer_paused = false;
	endpoint_due(h);
}

void carrier_bind(struct carrier *c, struct endpoint *h)
{
	carrier_unbind(h);
	h->by = c;
	LIST_INSERT_HEAD(&c->endpoints, h, of_carrier);
	memcpy(h->node, c->node, sizeof(h->node));
}

/* ---- setup and teardown ---- */

struct carrier *carrier_find(const char *node)
{
	struct carrier *c = LIST_FIRST(&carriers);

	while (c && strcmp(c->node, node))
		c = LIST_NEXT(c, entry);
	return c;
}

struct carrier *carrier_to(const char *node)
{
	struct carrier *c = carrier_find(node);

	if (c)
		return c;
	c = must(calloc(1, sizeof(*c)));
	snprintf(c->node, sizeof(c->node), "%s", node);
	c->is_local = strcmp(node, requests_node) == 0;
	if (c->is_local)
		local = c;
	else
		c->link = link_set_carrier(node, c);
	c->used_ms = loop_now();
	TAILQ_INIT(&c->no_room);
	LIST_INSERT_HEAD(&carriers, c, entry);
	return c;
}

/* The link's stream outlasts the carrier, so the other node would not notice that frames were dropped. */
static bool is_used(const struct carrier *c)
{
	return !LIST_EMPTY(&c->endpoints) || call_is_queued(c) || offload_is_active(c) ||
	       (c->out.len && c->link && link_takes_frames(c->link));
}

void carrier_reset(struct carrier *c)
{
	offload_end(c);
	call_forget(c);
	while (!LIST_EMPTY(&c->endpoints))
		carrier_unbind(LIST_FIRST(&c->endpoints));
	bytes_free(&c->out);
	c->has_asked = false;
}

void carrier_give_up(struct carrier *c)
{
	while (!LIST_EMPTY(&c->endpoints))
		route_lose(LIST_FIRST(&c->endpoints));
	carrier_reset(c);
}

static void free_carrier(struct carrier *c)
{
	const struct ask_for is = question(c);

	carrier_reset(c);
	ask_cancel_query(&is);
	if (c->is_local)
		local = nullptr;
	else
		link_set_carrier(c->node, nullptr);
	LIST_REMOVE(c, entry);
	free(c);
}

int64_t carriers_turn(int64_t now_ms)
{
	static int64_t next_ms;

	for (struct carrier *c = LIST_FIRST(&carriers), *next; c && now_ms >= next_ms; c = next) {
		next = LIST_NEXT(c, entry);
		if (is_used(c))
			c->used_ms = now_ms;
		else if (now_ms - c->used_ms > UNUSED_MS)
			free_carrier(c);
	}
	if (now_ms >= next_ms)
		next_ms = now_ms + SWEEP_MS;
	return LIST_EMPTY(&carriers) ? INT64_MAX : next_ms;
}

/* ---- sending ---- */

void carrier_resume(struct carrier *c)
{
	if (frames_have_room(c))
		endpoints_due(&c->no_room);
}

bool carrier_has_local_frames(void)
{
	return local && local->out.len;
}

void carrier_deliver_local(void)
{
	while (carrier_has_local_frames()) {
		struct bytes frames = local->out;
		size_t at = 0;
		struct frame f;
		int n;

		local->out = (struct bytes){};
		while ((n = frame_read(frames.data + at, frames.len - at, &f)) > 0 &&
		       (n = frames_take(local, &f) ?: n) > 0)
			at += (size_t)n;
		bytes_free(&frames);
		if (n < 0)
			carrier_reset(local);
		carrier_resume(local);
	}
}
