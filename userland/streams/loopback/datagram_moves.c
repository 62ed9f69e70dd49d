// SPDX-License-Identifier: GPL-2.0
/* Updates the locations of an application's loopback UDP sockets during a migration. */
#include "userland/streams/loopback/datagram_moves.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/streams/loopback/datagrams.h"
#include "userland/streams/loopback/away_apps.h"
#include "userland/streams/loopback/split_list.h"
#include "userland/streams/loopback/reserve.h"
#include "userland/streams/requests.h"

#define CLOSE_WAIT_MS 50 /* time allowed for a killed process to close its sockets */

static void set(char *to, size_t size, const char *name)
{
	snprintf(to, size, "%s", name ?: "");
}

/*
 * The target node does not know the application's home node yet, so the source node adds it and its own
 * name to the entry.
 */
void datagrams_part(const char *app, enum streams_op op, json_t *entry)
{
	struct loopback_end at;
	struct place *p;

	if (op == STREAMS_PART) {
		json_object_set_new(entry, "home", json_string(away_app_home_of(app)));
		json_object_set_new(entry, "node", json_string(requests_node));
	}
	p = split_list_end(entry, &at) < 0
		    ? NULL
		    : place_get(json_string_value(json_object_get(entry, "home")) ?: "", &at);
	if (!p)
		return;
	set(p->is.app, sizeof(p->is.app), app);
	p->is.place = op == STREAMS_PART ? END_FROZEN : END_COMES;
	if (op == STREAMS_MEET)
		set(p->is.node, sizeof(p->is.node), json_string_value(json_object_get(entry, "node")));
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

static void apply_outcome(struct place *p, void *arg)
{
	struct outcome *o = arg;
	enum end_place was = p->is.place;

	if (strcmp(p->is.app, o->app))
		return;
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
