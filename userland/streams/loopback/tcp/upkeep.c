// SPDX-License-Identifier: GPL-2.0
/*
 * Probes idle split connections with out-of-window ACKs. A live socket replies, which tells the other node
 * its current location. For a socket that no longer exists, the reply is RST.
 */
#include "userland/streams/loopback/tcp/upkeep.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>

#include "userland/streams/loopback/link/redirect.h"
#include "userland/streams/loopback/udp/datagrams.h"
#include "userland/streams/loopback/state/local_socket.h"
#include "userland/streams/loop.h"
#include "userland/streams/loopback/packets.h"

#define SHARE_MS	900 /* a full scan is SPLIT_SHARES steps; closed connections expire within a minute */
#define FULL_MS		50  /* step interval while the table is nearly full */
#define PROBES_PER_SCAN 8192 /* probes per scan; with more connections, each is probed less often */
#define CONFIRM_MS	5000 /* validity of the reply to a probe; exceeds the first intervals between SYNs */
#define SILENT_MAX	10   /* idle scans after which a forwarding-only entry expires */
#define KEPT_MAX \
	2880U /* the same with a reserved port: a day, as the connection may live on between other nodes */

/* p is the direction from `own` to `other`. */
static void probe_other_end(const struct end *own, const struct end *other, const struct loopback_pair *p,
			    uint32_t far)
{
	const struct loopback_pair answer = loopback_reverse(p);
	struct packet probe;

	if (own->place != END_HERE)
		return;
	if (other->place == END_ELSEWHERE) {
		probe = packet_probe(p, far);
		packets_send(&probe, other->node);
	} else if (other->place == END_GONE) { /* provoke a reply from the local end, which is then reset */
		probe = packet_probe(&answer, far);
		packets_send(&probe, nullptr);
	}
}

/* Vary the sequence number, because a fixed one might fall within the window. */
void upkeep_probe(const struct split_conn *c)
{
	const struct loopback_pair p = loopback_reverse(&c->pair);
	uint32_t far = (uint32_t)loop_now() * 2654435761U;

	probe_other_end(&c->from, &c->to, &c->pair, far);
	probe_other_end(&c->to, &c->from, &p, far);
}

bool upkeep_confirm(struct split_conn *c)
{
	if (redirect_heard(c))
		c->silent = 0;
	if (!c->silent && loop_now() < c->confirm_until_ms)
		return true;
	c->silent = c->silent ?: 1;
	c->confirm_until_ms = loop_now() + CONFIRM_MS;
	upkeep_probe(c);
	return false;
}

/* A socket in TIME_WAIT counts as closed. */
static bool is_closed(const struct end *e, const struct loopback_pair *p)
{
	int state = e->place == END_HERE ? local_socket(p) : -1;

	return !state || state == TCP_TIME_WAIT;
}

/*
 * Return the speed-up factor of scans while the table is nearly full. It only makes closed connections
 * expire sooner; live ones are not probed more often.
 */
static unsigned int rounds(void)
{
	return split_count() > LOOPBACK_PAIRS / 8 * 7 ? SHARE_MS / FULL_MS : 1;
}

/* Spread the probes over several scans. */
static bool is_probe_due(const struct split_conn *c)
{
	unsigned int port = ntohs(c->pair.from.port) ^ ntohs(c->pair.to.port);
	size_t every = rounds() * (1 + split_count() / PROBES_PER_SCAN);

	return (c->silent + (every > 1 ? port : 0)) % every == 0;
}

/*
 * Is this entry stale? The tc program removes it from the BPF map when a new local connection reuses the
 * ports.
 */
static bool is_stale(const struct split_conn *c)
{
	return c->taken && !loopback_takes(&c->pair);
}

static void check_connection(struct split_conn *c, void *arg)
{
	const struct loopback_pair p = loopback_reverse(&c->pair);

	if (is_stale(c)) {
		split_forget(c);
		return;
	}
	if (redirect_heard(c))
		c->silent = 0;
	if (c->pending || !c->silent++)
		return;
	if (is_closed(&c->from, &c->pair) || is_closed(&c->to, &p) ||
	    (split_only_forwards(c) && c->silent > (split_is_reserved(c) ? KEPT_MAX : SILENT_MAX) * rounds()))
		split_forget(c);
	else if (is_probe_due(c))
		upkeep_probe(c);
}

int64_t upkeep_turn(int64_t now_ms)
{
	static int64_t next_ms;

	if (!split_count())
		return INT64_MAX;
	if (now_ms >= next_ms) {
		split_share(check_connection, nullptr);
		next_ms = now_ms + SHARE_MS / rounds();
	}
	return next_ms;
}

/* ---- node failure ---- */

static bool is_on_node(const struct end *e, const char *node)
{
	return e->place == END_ELSEWHERE && strcmp(e->node, node) == 0;
}

static void probe_if_on_node(struct split_conn *c, void *node)
{
	if ((is_on_node(&c->from, node) || is_on_node(&c->to, node)) && !c->pending && !is_stale(c))
		upkeep_probe(c);
}

void upkeep_probe_node(const char *node)
{
	split_each(probe_if_on_node, (void *)node);
}

static bool mark_gone_if_on_node(struct end *e, const char *node)
{
	if (!is_on_node(e, node))
		return false;
	e->place = END_GONE;
	*e->node = '\0';
	return true;
}

static void end_both(struct split_conn *c, void *node)
{
	bool from = mark_gone_if_on_node(&c->from, node), to = mark_gone_if_on_node(&c->to, node);

	if (!from && !to)
		return;
	if (is_stale(c)) {
		split_forget(c);
		return;
	}
	upkeep_probe(c);
	packets_changed(c);
}

void upkeep_node_ended(const char *node)
{
	char name[STREAMS_NODE_MAX]; /* copy the name, because its entry may be freed */

	snprintf(name, sizeof(name), "%s", node);
	split_each(end_both, name);
	datagrams_node_ended(name);
}
