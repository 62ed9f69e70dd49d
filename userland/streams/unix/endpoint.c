// SPDX-License-Identifier: GPL-2.0
/* Allocation, lookup and scheduling of proxy endpoints. See endpoint.h. */
#include "userland/lib/util/cleanup.h"
#include "userland/streams/unix/endpoint.h"

#include <stdlib.h>
#include <unistd.h>

#include "userland/streams/unix/dgram/dgram_unconnected.h"
#include "userland/streams/unix/pipe/endpoint_pipe.h"
#include "userland/streams/unix/server.h"
#include "userland/streams/protocol/messages.h"

size_t endpoints_n, endpoints_datagrams, endpoints_dgrams;

static struct map by_number, by_inode;
static struct endpoint_queue due = TAILQ_HEAD_INITIALIZER(due);

/* ---- allocation and lookup ---- */

struct endpoint *endpoint_new(const char *app, enum endpoint_state state, int fd, uint64_t home,
			      uint64_t number, uint32_t inode)
{
	struct endpoint *h = must(calloc(1, sizeof(*h)));

	h->watch = (struct watch){.fd = fd, .ready = endpoint_ready, .of = h};
	h->in.messages = h->out.messages = socket_has_messages(fd);
	h->datagrams = socket_has_datagrams(fd);
	endpoints_datagrams += h->datagrams;
	h->app = app_get(app);
	LIST_INSERT_HEAD(&h->app->endpoints, h, of_app);
	h->home = home;
	h->number = number;
	h->inode = inode;
	h->since = time(nullptr);
	h->by_number.of = h->by_inode.of = h;
	map_add(&by_number, &h->by_number, home ^ number);
	if (inode)
		map_add(&by_inode, &h->by_inode, inode);
	endpoints_n++;
	h->state = ENDPOINT_OVER; /* a neutral previous state for endpoint_become() */
	endpoint_become(h, state);
	return h;
}

void endpoint_dgrams(struct endpoint *h, struct caller *dgrams)
{
	h->dgrams = dgrams;
	endpoints_dgrams += dgrams != nullptr;
}

void endpoint_no_datagrams(struct endpoint *h)
{
	endpoints_datagrams -= h->datagrams;
	h->datagrams = false;
}

static void dequeue(struct endpoint *h)
{
	if (h->queue)
		TAILQ_REMOVE(h->queue, h, in_queue);
	h->queue = nullptr;
}

/* If both endpoints are on this node, schedule the APP endpoint so that it notices the loss of its peer. */
static void wake_local_peer(const struct endpoint *h)
{
	struct endpoint *other = h->state == ENDPOINT_HOME
					 ? endpoint_find(h->app, h->home, h->number, 1U << ENDPOINT_APP)
					 : nullptr;

	if (other)
		endpoint_due(other);
}

void endpoint_free(struct endpoint *h)
{
	wake_local_peer(h);
	endpoint_become(h, ENDPOINT_OVER);
	dequeue(h);
	server_detach(h);
	LIST_REMOVE(h, of_app);
	map_remove(&by_number, &h->by_number);
	if (h->inode)
		map_remove(&by_inode, &h->by_inode);
	if (h->dgrams && h->reaches) /* otherwise the socket is the application's own or has no name */
		dgrams_forget(h);
	loop_unwatch(&h->watch);
	if (h->pipe)
		endpoint_pipe_close(h);
	else
		close(h->watch.fd);
	bytes_free(&h->in.waits);
	bytes_free(&h->out.kept);
	free(h->caller);
	endpoints_dgrams -= h->dgrams != nullptr;
	free(h->dgrams);
	free(h->name);
	endpoints_datagrams -= h->datagrams;
	free(h);
	endpoints_n--;
}

struct endpoint *endpoint_find(const struct app *app, uint64_t home, uint64_t number, unsigned int states)
{
	for (const struct map_entry *e = map_find(&by_number, home ^ number); e; e = map_next(e)) {
		struct endpoint *h = e->of;

		if (h->app == app && h->home == home && h->number == number && states & 1U << h->state)
			return h;
	}
	return nullptr;
}

struct endpoint *endpoint_find_inode(const struct app *app, uint32_t inode, unsigned int states)
{
	for (const struct map_entry *e = map_find(&by_inode, inode); e; e = map_next(e)) {
		struct endpoint *h = e->of;

		if (h->app == app && states & 1U << h->state)
			return h;
	}
	return nullptr;
}

void endpoint_name(struct endpoint *h, uint32_t inode)
{
	h->inode = inode;
	if (inode)
		map_add(&by_inode, &h->by_inode, inode);
}

void endpoint_found(struct endpoint *h, uint64_t home)
{
	map_remove(&by_number, &h->by_number);
	h->home = home;
	map_add(&by_number, &h->by_number, home ^ h->number);
}

void endpoint_become(struct endpoint *h, enum endpoint_state state)
{
	struct endpoint *all;
	size_t was = h->app->undecided;

	offload_take_back(h);
	h->app->undecided += endpoint_undecided(state);
	h->app->undecided -= endpoint_undecided(h->state);
	h->state = state;
	endpoint_due(h);
	if (was && !h->app->undecided) /* endpoints may have been waiting for the migration's outcome */
		LIST_FOREACH(all, &h->app->endpoints, of_app)
			endpoint_due(all);
}

/* ---- scheduling ---- */

void endpoint_wait(struct endpoint *h, struct endpoint_queue *queue)
{
	dequeue(h);
	h->queue = queue;
	TAILQ_INSERT_TAIL(queue, h, in_queue);
}

void endpoint_due(struct endpoint *h)
{
	if (h->queue != &due)
		endpoint_wait(h, &due);
}

void endpoints_due(struct endpoint_queue *queue)
{
	while (!TAILQ_EMPTY(queue))
		endpoint_due(TAILQ_FIRST(queue));
}

bool endpoints_any_due(void)
{
	return !TAILQ_EMPTY(&due);
}

struct endpoint *endpoint_next_due(void)
{
	struct endpoint *h = TAILQ_FIRST(&due);

	if (h)
		dequeue(h);
	return h;
}
