// SPDX-License-Identifier: GPL-2.0
/* Tracks the ports of migrating listeners and their waiting clients; see listener_moves.h. */
#include "userland/lib/util/cleanup.h"
#include "userland/streams/loopback/tcp/listener_moves.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "userland/streams/loop.h"
#include "userland/streams/loopback/state/local_socket.h"
#include "userland/streams/loopback/packets.h"

#define LEFT_MS	    2000 /* how long SYNs may still arrive for a listener that has left */
#define WAITING_MAX 4096 /* further clients wait for their own retransmission */

struct listener_move {
	LIST_ENTRY(listener_move) entry;
	char app[STREAMS_APP_MAX];
	__be16 port;
	enum end_place place;
	int64_t until_ms; /* END_ELSEWHERE: when the entry expires */
};

struct waiting_client {
	TAILQ_ENTRY(waiting_client) entry;
	struct loopback_pair syn;
	char node[STREAMS_NODE_MAX]; /* "" for this node */
};

static LIST_HEAD(, listener_move) moves = LIST_HEAD_INITIALIZER(moves);
static TAILQ_HEAD(, waiting_client) clients = TAILQ_HEAD_INITIALIZER(clients);
static size_t n_clients, n_moving;

static bool is_moving(__be16 port)
{
	const struct listener_move *m = n_moving ? LIST_FIRST(&moves) : nullptr;

	while (m && (m->port != port || !end_moves(m->place)))
		m = LIST_NEXT(m, entry);
	return m;
}

static bool has_left(__be16 port)
{
	const struct listener_move *m = LIST_FIRST(&moves);

	while (m && (m->port != port || m->place != END_ELSEWHERE || m->until_ms <= loop_now()))
		m = LIST_NEXT(m, entry);
	return m;
}

bool listener_moves_any(void)
{
	return n_moving;
}

bool listener_moves_affect(const struct loopback_pair *syn)
{
	return is_moving(syn->to.port) || (has_left(syn->to.port) && !local_listener(&syn->to));
}

/* ---- waiting clients ---- */

static void wake(const struct loopback_pair *syn, const char *node)
{
	const struct loopback_pair back = {.from = syn->to, .to = syn->from};
	const struct packet probe = packet_probe(&back, 0);

	packets_send(&probe, node);
}

void listener_moves_defer(const struct loopback_pair *syn, const char *node)
{
	struct waiting_client *w;

	if (!is_moving(syn->to.port)) {
		wake(syn, node);
		return;
	}
	if (n_clients >= WAITING_MAX)
		return;
	w = must(malloc(sizeof(*w)));
	w->syn = *syn;
	snprintf(w->node, sizeof(w->node), "%s", node ?: "");
	TAILQ_INSERT_TAIL(&clients, w, entry);
	n_clients++;
}

static void wake_clients(void)
{
	for (struct waiting_client *w = TAILQ_FIRST(&clients), *next; w; w = next) {
		next = TAILQ_NEXT(w, entry);
		if (is_moving(w->syn.to.port))
			continue;
		wake(&w->syn, *w->node ? w->node : nullptr);
		TAILQ_REMOVE(&clients, w, entry);
		n_clients--;
		free(w);
	}
}

/* ---- migrations ---- */

/* A repeated request adds a second entry, which ends together with the first. */
void listener_moves_begin(const char *app, enum streams_op op, uint16_t port)
{
	struct listener_move *m = must(calloc(1, sizeof(*m)));

	snprintf(m->app, sizeof(m->app), "%s", app);
	m->port = htons(port);
	m->place = op == STREAMS_PART ? END_FROZEN : END_COMES;
	LIST_INSERT_HEAD(&moves, m, entry);
	n_moving++;
	loopback_defer_port(m->port, true);
}

void listener_moves_over(const char *app, enum streams_op op)
{
	int64_t now_ms = loop_now();

	for (struct listener_move *m = LIST_FIRST(&moves), *next; m; m = next) {
		next = LIST_NEXT(m, entry);
		if (strcmp(m->app, app) == 0 && end_after(m->place, op) != m->place) {
			m->place = end_after(m->place, op);
			m->until_ms = now_ms + LEFT_MS;
			n_moving--;
			loopback_defer_port(m->port, is_moving(m->port));
		}
		if (m->place == END_HERE || (m->place == END_ELSEWHERE && m->until_ms <= now_ms)) {
			LIST_REMOVE(m, entry);
			free(m);
		}
	}
	wake_clients();
}
