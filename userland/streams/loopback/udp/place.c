// SPDX-License-Identifier: GPL-2.0
/* The hash table of UDP socket locations. */
#include "userland/lib/util/cleanup.h"
#include "userland/streams/loopback/udp/place.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/streams/loop.h"
#include "userland/streams/requests.h"
#include "userland/streams/loopback/state/reserve.h"
#include "userland/streams/loopback/udp/channel_in.h"
#include "userland/streams/loopback/udp/channel_out.h"

#define BUCKETS 1024

static struct place *buckets[BUCKETS];
static size_t count;

static struct place **bucket_of(const struct loopback_end *at)
{
	return &buckets[at->port % BUCKETS];
}

struct place *place_find(const char *home, const struct loopback_end *at)
{
	struct place *p = *bucket_of(at);

	while (p && (memcmp(&p->at, at, sizeof(*at)) || strcmp(p->home, home)))
		p = p->next;
	return p;
}

struct place *place_get(const char *home, const struct loopback_end *at)
{
	struct place *p = place_find(home, at), **bucket = bucket_of(at);

	if (p || count >= LOOPBACK_PLACES)
		return p;
	p = must(calloc(1, sizeof(*p)));
	snprintf(p->home, sizeof(p->home), "%s", home);
	p->at = *at;
	p->used_ms = loop_now();
	p->next = *bucket;
	*bucket = p;
	count++;
	channels_in_stop(p);
	return p;
}

size_t places_count(void)
{
	return count;
}

void places_each(void (*fn)(struct place *p, void *arg), void *arg)
{
	for (size_t i = 0; i < BUCKETS; i++)
		for (struct place *p = buckets[i], *next; p; p = next) {
			next = p->next;
			fn(p, arg);
		}
}

static bool is_taken(const struct place *p)
{
	return p->is.place == END_FROZEN || p->is.place == END_COMES || p->reserved ||
	       (p->is.place == END_HERE && p->arrival.until_ms);
}

/* All homes share the addresses on lo, so redirect an address as long as any entry for it requires that. */
static void update_redirect(const struct loopback_end *at)
{
	const struct place *p = *bucket_of(at);

	while (p && (memcmp(&p->at, at, sizeof(*at)) || !is_taken(p)))
		p = p->next;
	loopback_take(&(struct loopback_pair){.to = *at}, p);
}

void place_forget(struct place *p)
{
	struct place **at = bucket_of(&p->at);

	channel_out_close(p);
	channel_in_forget_sender(p);
	while (*at != p)
		at = &(*at)->next;
	*at = p->next;
	update_redirect(&p->at);
	reserve_end(&p->reserved);
	packet_queue_release(&p->waits, nullptr);
	packet_queue_release(&p->arrival.later, nullptr);
	free(p);
	count--;
}

/*
 * An entry without an application may describe a closed socket, or one that belongs to another home. Its
 * reservation must not keep an arriving socket from being restored.
 */
static bool yields_port(const struct place *p)
{
	const struct place *other = *p->is.app ? nullptr : *bucket_of(&p->at);

	while (other && (other->at.port != p->at.port || other->is.place != END_COMES))
		other = other->next;
	return other;
}

void place_forget_if_closed(const char *home, const struct loopback_end *at)
{
	struct place *p = place_find(home, at);
	int probe = p && p->is.place == END_HERE && !yields_port(p) ? reserve_datagrams(at) : 0;

	if (!probe)
		return;
	reserve_end(&probe);
	place_forget(p);
}

/* A server's replacement may start on the home node at any time, so only clients reserve their ports. */
bool place_reserves(const struct place *p)
{
	return p->is.place == END_ELSEWHERE && strcmp(p->home, requests_node) == 0 && !yields_port(p) &&
	       reserve_is_ephemeral(ntohs(p->at.port));
}

static void release_yielded(const struct loopback_end *at)
{
	for (struct place *p = *bucket_of(at); p; p = p->next) {
		if (!p->reserved || !yields_port(p))
			continue;
		reserve_end(&p->reserved);
		update_redirect(&p->at);
	}
}

bool place_settle(struct place *p)
{
	bool left = place_reserves(p);

	channel_out_check(p);
	channel_in_check_sender(p);
	if (left && !p->reserved && !(p->reserved = reserve_datagrams(&p->at))) {
		place_forget(p);
		return false;
	}
	if (!left)
		reserve_end(&p->reserved);
	if (p->is.place == END_COMES)
		release_yielded(&p->at);
	update_redirect(&p->at);
	p->settled_ms = loop_now(); /* last, so that a slow system call does not outdate the location */
	return true;
}
