// SPDX-License-Identifier: GPL-2.0
/* See arrival.h. */
#include "userland/streams/loopback/udp/arrival.h"

#include <stdio.h>
#include <string.h>

#include "userland/streams/loop.h"
#include "userland/streams/loopback/packets.h"
#include "userland/streams/loopback/udp/datagrams.h"

constexpr int64_t SOURCE_MS = 500; /* the source may have failed */
constexpr int64_t DEVICE_MS =
	20; /* time for reading the datagrams that the tc program has already redirected */

static int64_t due_ms = INT64_MAX;

static void wait_for(struct place *p, int64_t ms)
{
	p->arrival.until_ms = loop_now() + ms;
	due_ms = p->arrival.until_ms < due_ms ? p->arrival.until_ms : due_ms;
}

void udp_arrival_begin(struct place *p)
{
	wait_for(p, *p->arrival.source ? SOURCE_MS : DEVICE_MS);
}

static void follow(struct place *p)
{
	memcpy(p->arrival.source, p->is.node, sizeof(p->arrival.source));
	wait_for(p, SOURCE_MS);
	datagrams_send_probe(p->is.node, p->home, &(struct datagram_probe){PROBE_FOLLOWS, p->at});
}

void udp_arrival_elsewhere(struct place *p, const char *node)
{
	if (p->is.place == END_ELSEWHERE && *p->is.node && strcmp(p->is.node, node) &&
	    p->used_ms + SOURCE_MS >= loop_now())
		follow(p);
}

void udp_arrival_left(struct place *p, const char *node)
{
	if (p->is.place == END_ELSEWHERE && !strcmp(p->is.node, node) && !*p->arrival.source)
		follow(p);
}

void udp_arrival_followed(struct place *p, const char *node)
{
	if (p->is.place == END_ELSEWHERE && !strcmp(p->is.node, p->arrival.source)) {
		snprintf(p->is.node, sizeof(p->is.node), "%s", node);
		p->settled_ms = loop_now();
	}
	udp_arrival_release(p);
}

static void route_again(const struct packet_frame *f, bool by_lo)
{
	datagrams_admit(f, false);
}

void udp_arrival_release(struct place *p)
{
	*p->arrival.source = '\0';
	if (p->arrival.until_ms)
		wait_for(p, DEVICE_MS);
	packet_queue_release(&p->arrival.later, route_again);
}

/* A full queue is released, because a wrong order is better than a loss. */
bool udp_arrival_holds(struct place *p, const struct packet_frame *f, bool by_lo)
{
	struct arrival *a = &p->arrival;

	if (!*a->source || f->hops > 1 || !strcmp(f->origin, a->source))
		return false;
	packet_queue_keep(&a->later, f, by_lo);
	if (a->later.n == PACKET_QUEUE_MAX)
		udp_arrival_release(p);
	return true;
}

static void end_if_due(struct place *p, void *arg)
{
	const int64_t until_ms = p->arrival.until_ms;

	if (!until_ms)
		return;
	if (until_ms > loop_now()) {
		due_ms = until_ms < due_ms ? until_ms : due_ms;
	} else if (*p->arrival.source) {
		udp_arrival_release(p);
	} else {
		p->arrival.until_ms = 0;
		place_settle(p);
	}
}

int64_t udp_arrivals_turn(int64_t now_ms)
{
	if (now_ms >= due_ms) {
		packets_read_device(); /* local datagrams would overtake those that are left there */
		due_ms = INT64_MAX;
		places_each(end_if_due, nullptr);
	}
	return due_ms;
}

bool udp_arrivals_any(void)
{
	return due_ms != INT64_MAX;
}
