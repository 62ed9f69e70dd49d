// SPDX-License-Identifier: GPL-2.0
/* Allocation, lookup and scheduling of proxy endpoints. See half.h. */
#include "userland/run/streams/halves/half.h"

#include <stdlib.h>
#include <unistd.h>

#include "userland/run/streams/halves/letters.h"
#include "userland/run/streams/halves/messages.h"

size_t halves_n, halves_datagrams, halves_letters;

static struct map by_number, by_inode;
static struct half_queue due = TAILQ_HEAD_INITIALIZER(due);

/* ---- allocation and lookup ---- */

struct half *half_new(const char *app, enum half_state state, int fd, uint64_t home, uint64_t number,
		      uint32_t inode)
{
	struct half *h = calloc(1, sizeof(*h));

	if (!h)
		return NULL;
	h->watch = (struct watch){.fd = fd, .ready = half_ready, .of = h};
	h->in.messages = h->out.messages = socket_has_messages(fd);
	h->datagrams = socket_has_datagrams(fd);
	halves_datagrams += h->datagrams;
	h->app = app_get(app);
	LIST_INSERT_HEAD(&h->app->halves, h, of_app);
	h->home = home;
	h->number = number;
	h->inode = inode;
	h->since = time(NULL);
	h->by_number.of = h->by_inode.of = h;
	map_add(&by_number, &h->by_number, home ^ number);
	if (inode)
		map_add(&by_inode, &h->by_inode, inode);
	halves_n++;
	h->state = HALF_OVER; /* a neutral previous state for half_become() */
	half_become(h, state);
	return h;
}

void half_letters(struct half *h, struct caller *letters)
{
	h->letters = letters;
	halves_letters += letters != NULL;
}

void half_no_datagrams(struct half *h)
{
	halves_datagrams -= h->datagrams;
	h->datagrams = false;
}

static void dequeue(struct half *h)
{
	if (h->queue)
		TAILQ_REMOVE(h->queue, h, in_queue);
	h->queue = NULL;
}

/* If both endpoints are on this node, schedule the APP endpoint so that it notices the loss of its peer. */
static void wake_local_peer(const struct half *h)
{
	struct half *other = h->state == HALF_HOME ? half_find(h->app, h->home, h->number, 1U << HALF_APP)
						   : NULL;

	if (other)
		half_due(other);
}

void half_free(struct half *h)
{
	wake_local_peer(h);
	half_become(h, HALF_OVER);
	dequeue(h);
	LIST_REMOVE(h, of_app);
	map_remove(&by_number, &h->by_number);
	if (h->inode)
		map_remove(&by_inode, &h->by_inode);
	if (h->letters && h->reaches) /* otherwise the socket is the application's own or has no name */
		letters_forget(h);
	loop_unwatch(&h->watch);
	close(h->watch.fd);
	bytes_free(&h->in.waits);
	bytes_free(&h->out.kept);
	free(h->caller);
	halves_letters -= h->letters != NULL;
	free(h->letters);
	free(h->name);
	halves_datagrams -= h->datagrams;
	free(h);
	halves_n--;
}

struct half *half_find(const struct app *app, uint64_t home, uint64_t number, unsigned int states)
{
	for (const struct map_entry *e = map_find(&by_number, home ^ number); e; e = map_next(e)) {
		struct half *h = e->of;

		if (h->app == app && h->home == home && h->number == number && states & 1U << h->state)
			return h;
	}
	return NULL;
}

struct half *half_find_inode(const struct app *app, uint32_t inode, unsigned int states)
{
	for (const struct map_entry *e = map_find(&by_inode, inode); e; e = map_next(e)) {
		struct half *h = e->of;

		if (h->app == app && states & 1U << h->state)
			return h;
	}
	return NULL;
}

void half_name(struct half *h, uint32_t inode)
{
	h->inode = inode;
	if (inode)
		map_add(&by_inode, &h->by_inode, inode);
}

void half_found(struct half *h, uint64_t home)
{
	map_remove(&by_number, &h->by_number);
	h->home = home;
	map_add(&by_number, &h->by_number, home ^ h->number);
}

void half_become(struct half *h, enum half_state state)
{
	struct half *all;
	size_t was = h->app->undecided;

	offload_take_back(h);
	h->app->undecided += half_undecided(state);
	h->app->undecided -= half_undecided(h->state);
	h->state = state;
	half_due(h);
	if (was && !h->app->undecided) /* endpoints may have been waiting for the migration's outcome */
		LIST_FOREACH(all, &h->app->halves, of_app)
			half_due(all);
}

/* ---- scheduling ---- */

void half_wait(struct half *h, struct half_queue *queue)
{
	dequeue(h);
	h->queue = queue;
	TAILQ_INSERT_TAIL(queue, h, in_queue);
}

void half_due(struct half *h)
{
	if (h->queue != &due)
		half_wait(h, &due);
}

void halves_due(struct half_queue *queue)
{
	while (!TAILQ_EMPTY(queue))
		half_due(TAILQ_FIRST(queue));
}

bool halves_any_due(void)
{
	return !TAILQ_EMPTY(&due);
}

struct half *half_next_due(void)
{
	struct half *h = TAILQ_FIRST(&due);

	if (h)
		dequeue(h);
	return h;
}
