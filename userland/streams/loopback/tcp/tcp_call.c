// SPDX-License-Identifier: GPL-2.0
/* Creates the split-connection state for new loopback TCP connections. */
#include "userland/streams/loopback/tcp/tcp_call.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "bpf/loopback/loopback_call.h"
#include "userland/lib/bpf/network/loopback.h"
#include "userland/lib/util/cleanup.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/loopback/link/redirect.h"
#include "userland/streams/loopback/tcp/listener_moves.h"
#include "userland/streams/loopback/state/local_socket.h"
#include "userland/streams/loopback/packets.h"

/* ---- locating the server ---- */

/* A connection that waits for netd's answer, unless it has been freed or reused since. */
struct waiting_call {
	TAILQ_ENTRY(waiting_call) entry;
	struct loopback_pair pair;
};

static TAILQ_HEAD(, waiting_call) calls = TAILQ_HEAD_INITIALIZER(calls);

static void await_answer(const struct loopback_pair *p)
{
	struct waiting_call *w = must(malloc(sizeof(*w)));

	w->pair = *p;
	TAILQ_INSERT_TAIL(&calls, w, entry);
}

static void apply_port_answer(struct split_conn *c, const struct port_answer *a)
{
	if (a->node && strcmp(a->node, away_app_home(0)) == 0 && listener_moves_affect(&c->pair)) {
		listener_moves_defer(&c->pair, nullptr);
		split_forget(c);
		return;
	}
	if (!a->node) {
		packets_refuse(c);
		return;
	}
	/*
	 * If the answer is this node, the server may be on another address or may just have started. Let
	 * the kernel accept or refuse the SYN.
	 */
	c->to.place = strcmp(a->node, away_app_home(0)) ? END_ELSEWHERE : END_HERE;
	snprintf(c->to.node, sizeof(c->to.node), "%s", a->node);
	packets_changed(c);
}

void tcp_call_found(const struct port_answer *a)
{
	for (struct waiting_call *w = TAILQ_FIRST(&calls), *next; w; w = next) {
		struct end *caller, *called;
		struct split_conn *c = split_find(&w->pair, &caller, &called);
		const bool waits = c && called->place == END_SOUGHT;

		next = TAILQ_NEXT(w, entry);
		if (waits && (memcmp(&w->pair.to, &a->at, sizeof(a->at)) || strcmp(called->node, a->home)))
			continue;
		TAILQ_REMOVE(&calls, w, entry);
		free(w);
		if (waits)
			apply_port_answer(c, a);
	}
}

/* ---- new connections ---- */

/*
 * A client that is migrating repeats its SYN on the node where it resumes. A retransmission is obsolete if
 * the client has received the SYN-ACK meanwhile.
 */
bool tcp_call_out(const struct loopback_pair *p, uint32_t home)
{
	const char *name = away_app_home(home & LOOPBACK_HOME_NUMBER), *node;
	struct end *caller, *called;
	struct split_conn *c = split_find(p, &caller, &called);
	const bool waits = c && called->place == END_SOUGHT;

	if (c &&
	    (end_moves(caller->place) || (caller->place == END_HERE && local_socket(p) == TCP_ESTABLISHED))) {
		split_settle(c); /* the tc program has reset its entry */
		return false;
	}
	c = split_anew(p, &caller, &called);
	if (!c)
		return true;
	caller->place = END_HERE;
	node = port_known_node(name, &p->to);
	called->place = node ? END_ELSEWHERE : END_SOUGHT;
	snprintf(called->node, sizeof(called->node), "%s", node ?: name);
	if (node)
		return redirect_begin(c) == 0;
	if (!waits)
		await_answer(p);
	port_ask(name, away_app_in_slot(home >> LOOPBACK_SLOT_SHIFT), &p->to, false);
	return true;
}

static bool is_open(const struct loopback_pair *p)
{
	int state = local_socket(p);

	return state > 0 && state != TCP_TIME_WAIT && state != TCP_SYN_RECV;
}

bool tcp_call_is_ambiguous(const struct loopback_pair *p)
{
	struct end *caller, *called;

	return (split_find(p, &caller, &called) && end_moves(caller->place)) ||
	       local_socket(p) == TCP_SYN_SENT;
}

/*
 * Is another client, on this node or a third one, connected to this server from the same port? An unfinished
 * handshake does not count, because its client may have migrated. Neither does an entry that only forwards,
 * or the socket that reserves its port, because both outlast the connection.
 */
static bool is_taken(const struct loopback_pair *p, const char *node)
{
	const struct loopback_pair back = {.from = p->to, .to = p->from};
	struct end *caller, *called;
	const struct split_conn *c = split_find(p, &caller, &called);

	if (!c || !(caller->place == END_ELSEWHERE || (caller->place == END_GONE && split_is_reserved(c))))
		return is_open(p);
	return strcmp(caller->node, node) && (end_moves(called->place) || is_open(&back));
}

struct split_conn *tcp_call_in(const struct loopback_pair *p, const char *node)
{
	struct end *caller, *called;
	struct split_conn *c = is_taken(p, node) ? nullptr : split_anew(p, &caller, &called);

	if (!c)
		return nullptr;
	caller->place = END_ELSEWHERE;
	snprintf(caller->node, sizeof(caller->node), "%s", node);
	called->place = END_HERE;
	return packets_begin() == 0 && redirect_begin(c) == 0 ? c : nullptr;
}
