// SPDX-License-Identifier: GPL-2.0
/* See rivals.h. */
#include "userland/streams/loopback/udp/rivals.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/loop.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/loopback/state/local_socket.h"
#include "userland/streams/loopback/state/reserve.h"
#include "userland/streams/loopback/udp/datagrams.h"

#define ANSWER_MS    1000 /* a node that is silent for this time has presumably lost the socket */
#define CONTESTS_MAX 1024

struct side {
	char node[STREAMS_NODE_MAX];
	enum datagram_probe_kind answer; /* PROBE_ASKS until it has come */
};

struct contest {
	LIST_ENTRY(contest) entry;
	char home[STREAMS_NODE_MAX];
	struct loopback_end at;
	struct side known, rival;
	struct packet_queue waits; /* the rival's datagrams */
	int64_t until_ms;
};

static LIST_HEAD(, contest) contests = LIST_HEAD_INITIALIZER(contests);
static unsigned int count;

/* ---- this node's sockets ---- */

struct search {
	const char *home;
	const struct loopback_end *at;
	bool found;
};

static void compare_socket(const struct loopback_end *at, uint64_t cgroup, void *arg)
{
	struct search *s = arg;

	s->found |= !memcmp(at, s->at, sizeof(*at)) && !strcmp(away_app_home_of_cgroup(cgroup), s->home);
}

/* The kernel still has the frozen copy of a socket that has just left, or a reservation in its place. */
static bool is_migrating_or_gone(const struct place *p)
{
	return p->is.place == END_FROZEN || p->is.place == END_COMES || p->reserved || *p->is.app;
}

bool rivals_is_local(const char *home, const struct loopback_end *at)
{
	const struct place *p = place_find(home, at);
	struct search s = {home, at};
	int unused;

	if (p && is_migrating_or_gone(p))
		return false;
	unused = reserve_datagrams(at); /* this is much faster than a list of all sockets */
	if (!unused)
		local_udp_sockets(compare_socket, &s);
	reserve_end(&unused);
	return s.found;
}

/* ---- the other nodes' sockets ---- */

static void admit_as_sender(const struct packet_frame *f, bool by_lo)
{
	datagrams_admit(f, true);
}

/* The socket has sent this datagram before it migrated to the known node. */
static void admit_as_late(const struct packet_frame *f, bool by_lo)
{
	datagrams_admit(f, false);
}

static void reject(const struct packet_frame *f, bool by_lo)
{
	datagrams_reject(f);
}

static void decide(struct contest *c)
{
	LIST_REMOVE(c, entry);
	count--;
	packet_queue_release(&c->waits, c->known.answer != PROBE_HAS   ? admit_as_sender
					: c->rival.answer == PROBE_HAS ? reject
								       : admit_as_late);
	free(c);
}

static bool is_about(const struct contest *c, const char *home, const struct loopback_end *at)
{
	return !memcmp(&c->at, at, sizeof(*at)) && !strcmp(c->home, home);
}

static struct contest *begin(const struct place *known, const char *rival)
{
	const struct datagram_probe question = {PROBE_ASKS, known->at};
	struct contest *c = must(calloc(1, sizeof(*c)));

	snprintf(c->home, sizeof(c->home), "%s", known->home);
	snprintf(c->known.node, sizeof(c->known.node), "%s", known->is.node);
	snprintf(c->rival.node, sizeof(c->rival.node), "%s", rival);
	c->at = known->at;
	c->until_ms = loop_now() + ANSWER_MS;
	LIST_INSERT_HEAD(&contests, c, entry);
	count++;
	datagrams_send_probe(c->known.node, c->home, &question);
	datagrams_send_probe(c->rival.node, c->home, &question);
	return c;
}

void rivals_examine(const struct place *known, const struct packet_frame *f)
{
	struct contest *c = LIST_FIRST(&contests);

	while (c && !(is_about(c, known->home, &known->at) && !strcmp(c->rival.node, f->origin)))
		c = LIST_NEXT(c, entry);
	if (!c && count == CONTESTS_MAX)
		return;
	c = c ?: begin(known, f->origin);
	packet_queue_keep(&c->waits, f, false);
	if (c->waits.n == PACKET_QUEUE_MAX) /* waiting any longer would lose datagrams */
		decide(c);
}

static void note_answer(struct contest *c, const char *node, enum datagram_probe_kind answer)
{
	if (!strcmp(c->known.node, node))
		c->known.answer = answer;
	if (!strcmp(c->rival.node, node))
		c->rival.answer = answer;
	if (c->known.answer == PROBE_LACKS ||
	    (c->known.answer != PROBE_ASKS && c->rival.answer != PROBE_ASKS))
		decide(c);
}

void rivals_probe_received(const struct packet_frame *f, const struct datagram_probe *probe)
{
	if (probe->kind == PROBE_ASKS) {
		datagrams_send_probe(f->origin, f->home,
				     &(struct datagram_probe){
					     rivals_is_local(f->home, &probe->at) ? PROBE_HAS : PROBE_LACKS,
					     probe->at});
		return;
	}
	for (struct contest *c = LIST_FIRST(&contests), *next; c; c = next) {
		next = LIST_NEXT(c, entry);
		if (is_about(c, f->home, &probe->at))
			note_answer(c, f->origin, probe->kind);
	}
}

int64_t rivals_turn(int64_t now_ms)
{
	int64_t until_ms = INT64_MAX;

	for (struct contest *c = LIST_FIRST(&contests), *next; c; c = next) {
		next = LIST_NEXT(c, entry);
		if (c->until_ms <= now_ms)
			decide(c);
		else if (c->until_ms < until_ms)
			until_ms = c->until_ms;
	}
	return until_ms;
}
