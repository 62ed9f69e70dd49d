// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/call_order.h"

#include <string.h>

#include "userland/lib/util/fnv.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/requests.h"
#include "userland/streams/supervisor.h"
#include "userland/streams/unix/endpoint.h"

constexpr size_t QUEUES = 1024;

/* A hash table by the socket's name, with the oldest call first. A call that its server has used is removed when a search passes it. */
static struct endpoint_queue queues[QUEUES];

static struct endpoint_queue *queue_of(const struct streams_name *name)
{
	return &queues[fnv1a_bytes(FNV1A_START, name->text, name->len) % QUEUES];
}

static void unlink_call(struct endpoint *h)
{
	TAILQ_REMOVE(h->calls, h, in_calls);
	h->calls = nullptr;
}

static const char *home_of(const struct endpoint *h)
{
	return h->app ? away_app_home_of(h->app->name) : requests_node;
}

static bool has_same_home(const struct endpoint *a, const struct endpoint *b)
{
	return !strcmp(home_of(a), home_of(b));
}

/*
 * A call does not name an application that runs on its home node. The home of a client is unknown if it has connected to a
 * socket that the server has left here.
 */
static bool may_have_same_server(const struct endpoint *a, const struct endpoint *b)
{
	if (memcmp(&a->caller->name, &b->caller->name, sizeof(a->caller->name)))
		return false;
	if (a->peer && b->peer)
		return a->peer == b->peer;
	return (a->peer && !a->app) || (b->peer && !b->app) || has_same_home(a, b);
}

/* Return the nearest earlier or later call for the same socket. A frozen client delays nobody. */
static struct endpoint *neighbor(const struct endpoint *h, bool is_later)
{
	const struct endpoint *at = h;
	struct endpoint *n;

	if (!h->calls || !h->caller)
		return nullptr;
	while ((n = is_later ? TAILQ_NEXT(at, in_calls) : TAILQ_PREV(at, endpoint_queue, in_calls))) {
		if (!n->caller || n->orphan)
			unlink_call(n);
		else if (endpoint_flows(n->state) && may_have_same_server(h, n))
			break;
		else
			at = n;
	}
	return n;
}

static void follow(struct endpoint *h, const struct endpoint *previous)
{
	h->is_directed &= !strcmp(h->node, previous->node);
	memcpy(h->node, previous->node, sizeof(h->node));
}

/* The previous call may be in the backlog on a node that the server has left. That node recalls it before it rejects this one. */
void call_order_add(struct endpoint *h)
{
	const struct endpoint *previous;

	h->calls = queue_of(&h->caller->name);
	if (TAILQ_EMPTY(h->calls))
		TAILQ_INIT(h->calls);
	TAILQ_INSERT_TAIL(h->calls, h, in_calls);
	previous = neighbor(h, false);
	if (previous && previous->by && previous->peer == h->peer)
		follow(h, previous);
}

void call_order_remove(struct endpoint *h)
{
	call_order_advance(h);
	if (h->calls)
		unlink_call(h);
}

/* The server's former node would reject the call, which must not be on its way there when the socket arrives. */
static bool awaits_restore(const struct endpoint *h)
{
	return h->calls && !h->is_called && h->peer && !h->peer->here && !*h->peer->target &&
	       strcmp(h->node, requests_node) && supervisor_is_known(h->peer->name);
}

bool call_order_admits(struct endpoint *h)
{
	const struct endpoint *previous = h->is_called ? nullptr : neighbor(h, false);

	if (awaits_restore(h))
		return false;
	if (!previous || previous->is_called)
		return true;
	if (!previous->by || previous->peer != h->peer)
		return false;
	follow(h, previous);
	return true;
}

bool call_order_has_unanswered(const char *server, const struct streams_name *name)
{
	const struct endpoint *h;

	TAILQ_FOREACH(h, queue_of(name), in_calls)
		if (h->caller && !h->is_called && h->by && strcmp(h->node, requests_node) &&
		    !memcmp(&h->caller->name, name, sizeof(*name)) &&
		    (!h->peer || !strcmp(h->peer->name, server)))
			return true;
	return false;
}

static bool is_waiting(const struct endpoint *h)
{
	return h->caller && !h->is_called && !h->by && !h->orphan && endpoint_flows(h->state);
}

struct endpoint *call_order_next_waiting(const char *server, const struct streams_name *name,
					 struct endpoint *after)
{
	const struct app *app = app_find(server);

	for (struct endpoint *h = after ? TAILQ_NEXT(after, in_calls) : TAILQ_FIRST(queue_of(name)); app && h;
	     h = TAILQ_NEXT(h, in_calls)) {
		if (!is_waiting(h) || memcmp(&h->caller->name, name, sizeof(*name)))
			continue;
		if (after && !h->peer && has_same_home(after, h)) /* only the first one was recalled */
			endpoint_set_peer(h, server);
		if (h->peer == app)
			return h;
	}
	return nullptr;
}

static void send_here(struct endpoint *h)
{
	memcpy(h->node, requests_node, sizeof(h->node));
	endpoint_due(h);
}

void call_order_arrives(const char *server, const struct streams_name *name)
{
	for (struct endpoint *h = nullptr; (h = call_order_next_waiting(server, name, h));)
		send_here(h);
}

void call_order_runs(const struct app *server)
{
	struct endpoint *h;

	LIST_FOREACH(h, &server->facing, of_peer)
		if (h->calls && is_waiting(h))
			send_here(h);
}

void call_order_advance(struct endpoint *h)
{
	struct endpoint *next = neighbor(h, true);

	if (next && !next->by)
		endpoint_due(next);
}
