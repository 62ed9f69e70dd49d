// SPDX-License-Identifier: GPL-2.0
/* The hash table of split connections, and its synchronization with the BPF map. */
#include "userland/lib/util/cleanup.h"
#include "userland/streams/loopback/tcp/split.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "userland/streams/loopback/link/redirect.h"
#include "userland/streams/loopback/state/reserve.h"
#include "userland/streams/loopback/tcp/tunnel_calls.h"

#define BUCKETS 16384

static struct split_conn *buckets[BUCKETS];
static size_t count, taken;

/* The hash is symmetric, so both directions use the same bucket. */
static struct split_conn **bucket_of(const struct loopback_pair *p)
{
	const unsigned int from = p->from.port, to = p->to.port;

	return &buckets[((from ^ to) * 31 + (from + to)) % BUCKETS];
}

static bool same(const struct loopback_end *a, const struct loopback_end *b)
{
	return memcmp(a, b, sizeof(*a)) == 0;
}

struct split_conn *split_find(const struct loopback_pair *p, struct end **sender, struct end **receiver)
{
	for (struct split_conn *c = *bucket_of(p); c; c = c->next) {
		bool forth = same(&c->pair.from, &p->from) && same(&c->pair.to, &p->to);

		if (!forth && !(same(&c->pair.from, &p->to) && same(&c->pair.to, &p->from)))
			continue;
		*sender = forth ? &c->from : &c->to;
		*receiver = forth ? &c->to : &c->from;
		return c;
	}
	return nullptr;
}

struct split_conn *split_get(const struct loopback_pair *p, struct end **sender, struct end **receiver)
{
	struct split_conn *c = split_find(p, sender, receiver), **bucket = bucket_of(p);

	if (c || count >= LOOPBACK_PAIRS)
		return c;
	c = must(calloc(1, sizeof(*c)));
	loopback_room(count + 1); /* if this fails, existing entries still work and a later insert fails */
	c->pair = *p;
	c->since = time(nullptr);
	c->next = *bucket;
	*bucket = c;
	count++;
	*sender = &c->from;
	*receiver = &c->to;
	return c;
}

static void release_ports(struct split_conn *c)
{
	for (struct port_hold *h = c->hold; h < c->hold + 2; h++) {
		reserve_end(&h->reservation);
		reserve_end(&h->guard);
	}
}

struct split_conn *split_anew(const struct loopback_pair *p, struct end **sender, struct end **receiver)
{
	struct split_conn *c = split_get(p, sender, receiver);

	if (!c)
		return nullptr;
	split_release(c, nullptr);
	release_ports(c);
	taken += !c->taken; /* the tc program has added the entry, or the caller will */
	c->taken = true;
	c->pair = *p;
	c->from = c->to = (struct end){0};
	c->pending = nullptr;
	c->silent = 0;
	c->confirm_until_ms = 0;
	c->since = time(nullptr);
	*sender = &c->from;
	*receiver = &c->to;
	return c;
}

size_t split_count(void)
{
	return count;
}

static void each_between(size_t from, size_t to, void (*fn)(struct split_conn *c, void *arg), void *arg)
{
	tunnel_calls_pause();
	for (size_t i = from; i < to; i++)
		for (struct split_conn *c = buckets[i], *next; c; c = next) {
			next = c->next;
			fn(c, arg);
		}
}

void split_each(void (*fn)(struct split_conn *c, void *arg), void *arg)
{
	each_between(0, BUCKETS, fn, arg);
}

void split_share(void (*fn)(struct split_conn *c, void *arg), void *arg)
{
	static size_t next;
	size_t from = next;

	next = (next + BUCKETS / SPLIT_SHARES) % BUCKETS;
	each_between(from, from + BUCKETS / SPLIT_SHARES, fn, arg);
}

size_t split_taken(void)
{
	return taken;
}

/* ---- queued packets ---- */

void split_keep(struct split_conn *c, const struct packet_frame *f, bool by_lo)
{
	packet_queue_keep(&c->waits, f, by_lo);
}

void split_release(struct split_conn *c, void (*fn)(const struct packet_frame *f, bool by_lo))
{
	packet_queue_release(&c->waits, fn);
}

/* ---- redirection from lo ---- */

static int set_redirected(struct split_conn *c, bool on)
{
	const struct loopback_pair back = {.from = c->pair.to, .to = c->pair.from};

	taken = taken + on - c->taken;
	c->taken = on;
	return loopback_take(&c->pair, on) ?: loopback_take(&back, on);
}

void split_forget(struct split_conn *c)
{
	struct split_conn **p = bucket_of(&c->pair);

	while (*p != c)
		p = &(*p)->next;
	*p = c->next;
	set_redirected(c, false);
	release_ports(c);
	split_release(c, nullptr);
	free(c);
	count--;
}

static bool is_away(const struct end *e)
{
	return e->place == END_ELSEWHERE || e->place == END_GONE;
}

bool split_only_forwards(const struct split_conn *c)
{
	return is_away(&c->from) && is_away(&c->to);
}

int split_settle(struct split_conn *c)
{
	const struct end *a = &c->from, *b = &c->to;
	bool away = split_only_forwards(c);

	if ((a->place == END_HERE && b->place == END_HERE && !c->pending) ||
	    (away && !*a->node && !*b->node)) {
		split_forget(c);
		return 0;
	}
	if (away)
		redirect_end(c);
	return set_redirected(c, !away) ?: redirect_settle(c);
}
