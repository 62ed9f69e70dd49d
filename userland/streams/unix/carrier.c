// SPDX-License-Identifier: GPL-2.0
/* Opens and closes carriers, and moves their bytes. frames.c acts on the frames. */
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
constexpr int64_t REDIAL_MS = 50; /* after a wire on which nothing has arrived */

struct carriers carriers = LIST_HEAD_INITIALIZER(carriers);
static TAILQ_HEAD(, carrier) send_queue = TAILQ_HEAD_INITIALIZER(send_queue);

static void on_wire_ready(void *of, uint32_t events);
static void on_netd_reply(void *of, uint32_t events);

static bool has_wire(const struct carrier *c)
{
	return c->wire.watch.fd >= 0;
}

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
	c->wire = WIRE_NONE;
	c->serial = requests_number();
	c->used_ms = loop_now();
	TAILQ_INIT(&c->no_room);
	LIST_INSERT_HEAD(&carriers, c, entry);
	return c;
}

static void dial(const struct carrier *c, int64_t delay_ms)
{
	struct ask_for is = {.kind = ASK_CARRIER};
	struct ask *a;

	memcpy(is.node, c->node, sizeof(is.node));
	a = ask_begin(&is, on_netd_reply);
	if (a)
		a->again_ms += delay_ms;
}

static bool is_used(const struct carrier *c)
{
	return !LIST_EMPTY(&c->endpoints);
}

void carrier_reset(struct carrier *c)
{
	if (has_wire(c) && !c->is_heard && is_used(c))
		dial(c, REDIAL_MS);
	offload_end(c);
	call_forget(c);
	while (!LIST_EMPTY(&c->endpoints))
		carrier_unbind(LIST_FIRST(&c->endpoints));
	wire_end(&c->wire);
	bytes_free(&c->out);
	c->in_len = 0;
	c->is_heard = false;
	c->serial = requests_number();
}

static void free_carrier(struct carrier *c)
{
	struct ask_for is = {.kind = ASK_CARRIER};

	carrier_reset(c);
	memcpy(is.node, c->node, sizeof(is.node));
	ask_cancel_query(&is);
	if (c->speaks)
		TAILQ_REMOVE(&send_queue, c, in_speaking);
	LIST_REMOVE(c, entry);
	free(c);
}

/* If both nodes have dialed, both keep the wire of the node with the lower name. The other node may have restarted instead. */
static int use_wire(struct carrier *c, int fd, bool is_dialed)
{
	int err;

	if (has_wire(c) && is_dialed != c->is_dialed &&
	    c->is_dialed == (strcmp(requests_node, c->node) < 0)) {
		close(fd);
		carrier_put(c, &(struct frame){.kind = FRAME_PROBE});
		return -EALREADY;
	}
	if (has_wire(c))
		carrier_reset(c);
	err = wire_begin(&c->wire, fd, on_wire_ready, c);
	c->is_dialed = is_dialed;
	c->used_ms = loop_now();
	schedule_send(c);
	return err;
}

int carrier_take_wire(const char *node, int fd)
{
	_close_ int wire = fd;

	return fd < 0 || !*node || strcmp(node, requests_node) == 0
		       ? -EINVAL
		       : use_wire(carrier_to(node), take_fd(wire), false);
}

/* The node is dead, has left, or relays nothing. */
static void give_up(struct carrier *c)
{
	while (!LIST_EMPTY(&c->endpoints))
		route_lose(LIST_FIRST(&c->endpoints));
	carrier_reset(c);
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
	if (c && is == ASK_GOT)
		use_wire(c, take_fd(fd), true);
	else if (c && !has_wire(c))
		give_up(c);
}

int64_t carriers_turn(int64_t now_ms)
{
	static int64_t next_ms;

	for (struct carrier *c = LIST_FIRST(&carriers), *next; c && now_ms >= next_ms; c = next) {
		next = LIST_NEXT(c, entry);
		if (is_used(c) || call_is_queued(c))
			c->used_ms = now_ms;
		else if (now_ms - c->used_ms > UNUSED_MS)
			free_carrier(c);
	}
	if (now_ms >= next_ms)
		next_ms = now_ms + SWEEP_MS;
	return LIST_EMPTY(&carriers) ? INT64_MAX : next_ms;
}

/* ---- receiving ---- */

/* Act on the complete frames in `text`. Return their length, or -EPROTO. */
static ssize_t take_frames(struct carrier *c, const char *text, size_t len)
{
	size_t at = 0;
	struct frame f;
	int n;

	while ((n = frame_read(text + at, len - at, &f)) > 0 && (n = frames_take(c, &f) ?: n) > 0)
		at += (size_t)n;
	return n < 0 ? -EPROTO : (ssize_t)at;
}

static void on_wire_ready(void *of, uint32_t events)
{
	struct carrier *c = of;
	ssize_t n;

	if (events & EPOLLPRI)
		offload_halted(c);
	schedule_send(c); /* the socket may have become writable */
	while ((n = wire_read(&c->wire, c->in + c->in_len, sizeof(c->in) - c->in_len)) > 0) {
		c->is_heard = true;
		c->in_len += (size_t)n;
		if ((n = take_frames(c, c->in, c->in_len)) < 0)
			break;
		c->in_len -= (size_t)n;
		memmove(c->in, c->in + n, c->in_len);
		if (!wire_has_more(&c->wire))
			return;
	}
	if (n != -EAGAIN)
		carrier_reset(c);
}

/* ---- sending ---- */

void carrier_resume(struct carrier *c)
{
	if (frames_have_room(c))
		endpoints_due(&c->no_room);
}

static bool send_locally(struct carrier *c)
{
	struct bytes frames = c->out;
	bool is_valid;

	c->out = (struct bytes){};
	is_valid = !frames.len || take_frames(c, frames.data, frames.len) >= 0;
	bytes_free(&frames);
	return is_valid;
}

static bool send_on_wire(struct carrier *c)
{
	ssize_t n = 1;

	while (c->out.len && (n = wire_write(&c->wire, c->out.data, c->out.len)) > 0)
		bytes_drop(&c->out, (size_t)n);
	return (n >= 0 || n == -EAGAIN) && wire_watch(&c->wire) == 0;
}

void carriers_send(void)
{
	struct carrier *c;

	while ((c = TAILQ_FIRST(&send_queue))) {
		TAILQ_REMOVE(&send_queue, c, in_speaking);
		c->speaks = false;
		if (!c->is_local && !has_wire(c) && c->out.len)
			dial(c, 0);
		else if (c->is_local ? !send_locally(c) : has_wire(c) && !send_on_wire(c))
			carrier_reset(c);
		else
			carrier_resume(c);
	}
}

bool carriers_have_frames(void)
{
	return !TAILQ_EMPTY(&send_queue);
}
