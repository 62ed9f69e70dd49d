// SPDX-License-Identifier: GPL-2.0
/* Allocation, lookup and scheduling of proxy endpoints. See endpoint.h. */
#include "userland/streams/unix/endpoint.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/protocol/messages.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/call_order.h"
#include "userland/streams/unix/carrier.h"
#include "userland/streams/unix/dgram/dgram_unconnected.h"
#include "userland/streams/unix/pipe/endpoint_pipe.h"
#include "userland/streams/unix/reader.h"

struct endpoint_list endpoints = LIST_HEAD_INITIALIZER(endpoints);
size_t endpoints_n, endpoints_datagrams, endpoints_dgrams;
static struct map by_id, by_inode;
static struct endpoint_queue due = TAILQ_HEAD_INITIALIZER(due);

/* ---- allocation and lookup ---- */

uint64_t endpoint_new_id(void)
{
	return (requests_instance + requests_number()) << 1;
}

static void index_by_inode(struct endpoint *h)
{
	struct stat st = {};

	fstat(h->watch.fd, &st);
	h->inode = (uint32_t)st.st_ino;
	map_add(&by_inode, &h->by_inode, h->inode);
}

struct endpoint *endpoint_new(enum endpoint_state state, int fd, uint64_t id, bool side)
{
	struct endpoint *h = must(calloc(1, sizeof(*h)));

	h->watch = (struct watch){.fd = fd, .ready = endpoint_ready, .of = h};
	h->in.messages = h->out.messages = socket_has_messages(fd);
	h->datagrams = socket_has_datagrams(fd);
	endpoints_datagrams += h->datagrams;
	h->id = id & ~1ULL;
	h->side = side;
	h->since = time(nullptr);
	h->peek_offset = -1;
	h->by_id.of = h->by_inode.of = h;
	map_add(&by_id, &h->by_id, h->id | side);
	index_by_inode(h);
	LIST_INSERT_HEAD(&endpoints, h, of_all);
	endpoints_n++;
	endpoint_become(h, state);
	return h;
}

void endpoint_set_app(struct endpoint *h, const char *name)
{
	if (!*name)
		return;
	if (h->app)
		LIST_REMOVE(h, of_app);
	h->app = app_get(name);
	LIST_INSERT_HEAD(&h->app->owned, h, of_app);
}

void endpoint_set_peer(struct endpoint *h, const char *name)
{
	if (!*name || (h->peer && strcmp(h->peer->name, name) == 0))
		return;
	if (h->peer)
		LIST_REMOVE(h, of_peer);
	h->peer = app_get(name);
	LIST_INSERT_HEAD(&h->peer->facing, h, of_peer);
}

void endpoint_replace_socket(struct endpoint *h, int fd)
{
	loop_unwatch(&h->watch);
	close(h->watch.fd);
	h->watch.fd = fd;
	h->is_full = false;
	map_remove(&by_inode, &h->by_inode);
	index_by_inode(h);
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

static void unlink_endpoint(struct endpoint *h)
{
	carrier_unbind(h);
	call_order_remove(h);
	reader_forget(h);
	dequeue(h);
	LIST_REMOVE(h, of_all);
	if (h->app)
		LIST_REMOVE(h, of_app);
	if (h->peer)
		LIST_REMOVE(h, of_peer);
	map_remove(&by_id, &h->by_id);
	map_remove(&by_inode, &h->by_inode);
}

void endpoint_free(struct endpoint *h)
{
	unlink_endpoint(h);
	if (h->dgrams)
		dgrams_forget(h);
	loop_unwatch(&h->watch);
	if (h->pipe)
		endpoint_pipe_close(h);
	else
		close(h->watch.fd);
	bytes_free(&h->in.waits);
	bytes_free(&h->in.authors);
	bytes_free(&h->out.kept);
	bytes_free(&h->out.authors);
	endpoints_dgrams -= h->dgrams != nullptr;
	endpoints_datagrams -= h->datagrams;
	endpoints_n--;
	free(h->caller);
	free(h->dgrams);
	free(h->name);
	free(h->address);
	free(h);
}

struct endpoint *endpoint_find(uint64_t id, bool side)
{
	struct endpoint *found = nullptr;

	for (const struct map_entry *e = map_find(&by_id, (id & ~1ULL) | side); e; e = map_next(e))
		if (!found || ((struct endpoint *)e->of)->epoch > found->epoch)
			found = e->of;
	return found;
}

struct endpoint *endpoint_find_epoch(uint64_t id, bool side, uint64_t epoch)
{
	const struct map_entry *e = map_find(&by_id, (id & ~1ULL) | side);

	while (e && ((struct endpoint *)e->of)->epoch != epoch)
		e = map_next(e);
	return e ? e->of : nullptr;
}

struct endpoint *endpoint_next_with_inode(uint32_t inode, const struct endpoint *after)
{
	const struct map_entry *e = after ? map_next(&after->by_inode) : map_find(&by_inode, inode);

	return e ? e->of : nullptr;
}

void endpoint_become(struct endpoint *h, enum endpoint_state state)
{
	offload_take_back(h);
	h->state = state;
	h->is_readable = h->may_have_urgent = true; /* epoll reports only changes */
	h->is_full = false;
	if (!endpoint_flows(state))
		loop_unwatch(&h->watch);
	endpoint_due(h);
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
