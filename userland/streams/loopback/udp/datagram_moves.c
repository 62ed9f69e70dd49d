// SPDX-License-Identifier: GPL-2.0
/* Updates the locations of an application's loopback UDP sockets during a migration. */
#include "userland/streams/loopback/udp/datagram_moves.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/json/json_fields.h"
#include "userland/streams/loop.h"
#include "userland/streams/loopback/udp/arrival.h"
#include "userland/streams/loopback/udp/channel_out.h"
#include "userland/streams/loopback/udp/datagrams.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/link.h"
#include "userland/streams/loopback/state/local_socket.h"
#include "userland/streams/loopback/state/split_list.h"
#include "userland/streams/loopback/state/reserve.h"
#include "userland/streams/requests.h"

#define RECENT_MS     10000 /* a peer that was used in this time may be waiting for a reply */
#define PEERS_MAX     512
#define CLOSE_WAIT_MS 50 /* time allowed for a killed process to close its sockets */

static void set(char *to, size_t size, const char *name)
{
	snprintf(to, size, "%s", name ?: "");
}

/* ---- the peers of a migrating application ---- */

/*
 * Should a socket with the same port replace the entry? An idle client may still expect datagrams, so its entry yields
 * only to a socket that is known to have the same home.
 */
static bool is_outdated(const struct place *p, bool same_home)
{
	return p->is.place == END_GONE || (same_home && p->is.place == END_ELSEWHERE && !*p->is.app &&
					   p->used_ms + RECENT_MS <= loop_now());
}

/* This node's own knowledge takes precedence unless it is outdated. */
static void learn_peer(json_t *entry, const struct loopback_end *at)
{
	const char *home = field_string(entry, "home");
	const char *node = field_string(entry, "node");
	const bool same_home = field_true(entry, "same_home");
	struct place *p;

	if (!home || !node || strcmp(node, requests_node) == 0)
		return;
	place_forget_if_closed(home, at);
	p = place_find(home, at);
	if (p && !is_outdated(p, same_home))
		return;
	p = p ?: place_get(home, at);
	if (!p)
		return;
	p->is = (struct end){.place = END_ELSEWHERE};
	p->unconfirmed = !same_home;
	p->used_ms = loop_now();
	set(p->is.node, sizeof(p->is.node), node);
	place_settle(p);
}

struct peer_list {
	const char *home;
	json_t *list;
	size_t limit;
};

/* netd knows the sockets with fixed ports. */
static void list_peer(const struct peer_list *l, const struct loopback_end *at, const char *node,
		      bool same_home)
{
	if (reserve_is_ephemeral(ntohs(at->port)) && json_array_size(l->list) < l->limit)
		json_array_append_new(l->list,
				      json_pack("{so ss ss sb}", "peer", split_list_address(at), "home",
						l->home, "node", node, "same_home", same_home));
}

static void list_if_recent(struct place *p, void *arg)
{
	const struct peer_list *l = arg;

	if (p->is.place == END_ELSEWHERE && *p->is.node && p->used_ms + RECENT_MS > loop_now() &&
	    strcmp(p->home, l->home) == 0)
		list_peer(l, &p->at, p->is.node, !p->unconfirmed);
}

static void list_local(const struct loopback_end *at, uint64_t cgroup, void *arg)
{
	const struct peer_list *l = arg;
	const bool same_home = strcmp(away_app_home_of_cgroup(cgroup), l->home) == 0;
	struct place *p = place_find(requests_node, at);

	if (p && p->reserved) /* a reservation stands for a socket on another node */
		return;
	list_peer(l, at, requests_node, same_home);
	p = place_find(l->home, at);
	if (p && is_outdated(p, same_home)) /* the reply must not be forwarded from here */
		place_forget(p);
}

/* The sockets on the home node need no entry, because netd names that node for every unknown port. */
void datagrams_list_peers(const char *app, json_t *list)
{
	size_t limit = json_array_size(list) + PEERS_MAX, i;
	struct peer_list l = {away_app_home_of(app), list, limit < SPLIT_LIST_MAX ? limit : SPLIT_LIST_MAX};
	bool has_sockets = false;
	json_t *entry;

	json_array_foreach(list, i, entry)
		has_sockets |= json_object_get(entry, "own") && !json_object_get(entry, "other");
	if (!has_sockets)
		return;
	places_each(list_if_recent, &l); /* the target keeps the first entry for a port */
	if (strcmp(l.home, requests_node))
		local_udp_sockets(list_local, &l);
}

/* ---- the application's sockets ---- */

/*
 * The target node does not know the application's home node yet, so the source node adds it and its own
 * name to the entry.
 */
void datagrams_part(const char *app, enum streams_op op, json_t *entry)
{
	struct loopback_end at;
	struct place *p;

	if (op ==
	    STREAMS_PART) /* the datagrams that the socket sends after the migration must not overtake a copy */
		channels_out_close(nullptr);
	channels_out_catch_up();
	if (split_list_peer(entry, &at) == 0) {
		if (op == STREAMS_MEET)
			learn_peer(entry, &at);
		return;
	}
	if (op == STREAMS_PART) {
		json_object_set_new(entry, "home", json_string(away_app_home_of(app)));
		json_object_set_new(entry, "node", json_string(requests_node));
	}
	p = split_list_end(entry, &at) < 0 ? nullptr : place_get(field_text(entry, "home"), &at);
	if (!p)
		return;
	set(p->is.app, sizeof(p->is.app), app);
	p->unconfirmed = false;
	p->is.place = op == STREAMS_PART ? END_FROZEN : END_COMES;
	p->arrival.until_ms = 0;
	udp_arrival_release(p); /* of the previous migration; the datagrams are queued again */
	if (op == STREAMS_MEET) {
		set(p->is.node, sizeof(p->is.node), field_string(entry, "node"));
		set(p->arrival.source, sizeof(p->arrival.source), p->is.node);
	}
	place_settle(p);
}

struct outcome {
	const char *app, *node;
	enum streams_op op;
	int wait_ms; /* total wait budget for all sockets, since waiting blocks the event loop */
};

/*
 * Retry the reservation while the migrated process is still closing its socket. Mistaking that socket for
 * another program's would make senders get port unreachable errors.
 */
static void reserve(struct place *p, int *wait_ms)
{
	while (!p->reserved && !(p->reserved = reserve_datagrams(&p->at)) && errno == EADDRINUSE &&
	       *wait_ms > 0) {
		usleep(1000);
		--*wait_ms;
	}
}

static void announce_departure(const char *node, void *place)
{
	const struct place *p = place;

	if (strcmp(node, p->is.node))
		datagrams_send_probe(node, p->home, &(struct datagram_probe){PROBE_LEFT, p->at});
}

/* The entry may be freed when its datagrams are released. */
static void forward_queue(struct place *p)
{
	struct place was = *p;

	if (!reserve_is_ephemeral(ntohs(p->at.port)))
		p->left_cgroup = local_udp_receiver(&p->at);
	datagrams_release(p);
	datagrams_send_probe(was.is.node, was.home, &(struct datagram_probe){PROBE_FORWARDED, was.at});
	links_each_open(announce_departure, &was);
}

static void apply_outcome(struct place *p, void *arg)
{
	struct outcome *o = arg;
	enum end_place was = p->is.place;

	if (strcmp(p->is.app, o->app))
		return;
	if (o->op == STREAMS_UNDONE && was == END_COMES)
		udp_arrival_release(p);
	p->is.place = end_after(was, o->op);
	if (was == p->is.place) {
		if (o->op == STREAMS_RUNS) /* the application closed this socket while it was away */
			place_forget(p);
		return;
	}
	if (o->op == STREAMS_WENT)
		set(p->is.node, sizeof(p->is.node), o->node);
	if (p->is.place == END_ELSEWHERE && !*p->is.node) { /* the application has exited */
		place_forget(p);
		return;
	}
	if (place_reserves(p))
		reserve(p, &o->wait_ms);
	if (p->is.place == END_ELSEWHERE)
		forward_queue(p);
	else
		datagrams_release(p);
}

void datagrams_over(const char *app, enum streams_op op, const char *node)
{
	places_each(apply_outcome, &(struct outcome){app, node, op, CLOSE_WAIT_MS});
}

static void forget_if_owned(struct place *p, void *app)
{
	if (strcmp(p->is.app, app) == 0 && (!end_moves(p->is.place) || p->is.place == END_SOUGHT))
		place_forget(p);
}

void datagrams_ended(const char *app)
{
	char name[STREAMS_APP_MAX];

	set(name, sizeof(name), app);
	places_each(forget_if_owned, name);
}
