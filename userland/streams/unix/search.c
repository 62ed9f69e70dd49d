// SPDX-License-Identifier: GPL-2.0
/* Locates the peers of proxy endpoints and opens carriers to them. */
#include "userland/streams/unix/search.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "userland/streams/ask.h"
#include "userland/streams/unix/carrier.h"
#include "userland/streams/unix/listener.h"
#include "userland/streams/names.h"
#include "userland/streams/requests.h"

#define LONG_MS 60000

static void on_netd_reply(void *of, uint32_t events);

static void query_netd(struct ask_for is, const char *app, const char *node)
{
	snprintf(is.app, sizeof(is.app), "%s", app);
	snprintf(is.node, sizeof(is.node), "%s", node);
	ask_begin(&is, on_netd_reply);
}

/* ---- locating the application ---- */

/*
 * Connect two local endpoints. This is needed if the application is on its home node but could not get its
 * original socket back.
 */
static void join_here(const char *app)
{
	struct carrier *c;
	int pair[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
		return;
	c = carrier_new(app, pair[0], 0);
	if (c)
		memcpy(c->node, requests_node, sizeof(c->node));
	carrier_new(app, pair[1], requests_home);
}

/* A new carrier lists all connections, so wait until the outcome of a migration is known. */
static void search_app(struct endpoint *home)
{
	const struct app *app = home->app;
	struct carrier *c = carrier_from_home(app, requests_home);

	if (app->undecided)
		return;
	if (c)
		carrier_join(c, home);
	else if ((home->caller && app->here) ||
		 endpoint_find(app, home->home, home->number, 1U << ENDPOINT_APP))
		join_here(app->name);
	else
		query_netd((struct ask_for){.kind = ASK_APP}, app->name, home->node);
}

static void note_place(const struct app *app, const char *node)
{
	struct endpoint *h;

	LIST_FOREACH(h, &app->endpoints, of_app)
		if (h->state == ENDPOINT_HOME)
			snprintf(h->node, sizeof(h->node), "%s", node);
}

/* The application has exited, so close its connections with local programs. */
static void app_ended(const struct app *app)
{
	for (struct endpoint *h = LIST_FIRST(&app->endpoints), *next; h; h = next) {
		next = LIST_NEXT(h, of_app);
		if (h->state == ENDPOINT_HOME)
			endpoint_free(h);
	}
}

/* ---- connections from the application to its home node ---- */

/*
 * Find a carrier for a connection that the home node does not know yet. A new carrier picks up all waiting
 * connections.
 */
static void search_called(struct endpoint *app)
{
	struct carrier *c = carrier_to_home(app->app, app->node);

	if (c && c->home)
		carrier_join(c, app);
	else if (!c && strcmp(app->node, requests_node) == 0)
		join_here(app->app->name);
	else if (!c)
		query_netd((struct ask_for){.kind = ASK_CALL}, app->app->name, app->node);
}

static bool is_called_from(const struct endpoint *h, const char *node)
{
	return h->state == ENDPOINT_APP && h->caller && !h->by && strcmp(h->node, node) == 0;
}

/* The home node is gone, so close the connections as if the programs there had been killed. */
static void close_unanswered_calls(const struct app *app, const char *node)
{
	for (struct endpoint *h = LIST_FIRST(&app->endpoints), *next; h; h = next) {
		next = LIST_NEXT(h, of_app);
		if (is_called_from(h, node))
			endpoint_free(h);
	}
}

static bool any_called(const struct app *app, const char *node)
{
	const struct endpoint *h = app ? LIST_FIRST(&app->endpoints) : nullptr;

	while (h && !is_called_from(h, node))
		h = LIST_NEXT(h, of_app);
	return h;
}

/* ---- checking that the home instance exists ---- */

static bool is_over(const struct endpoint *h)
{
	return flow_out_over(&h->out) && flow_in_over(&h->in);
}

/*
 * The home side normally reconnects. If it does not, ask netd whether it still exists, or the application
 * would wait forever. A finished endpoint also waits for it; otherwise a home node that missed the accept
 * would repeat the call, and the application would receive the data twice.
 */
static bool search_home(struct endpoint *app)
{
	if (app->caller) {
		search_called(app);
		return true;
	}
	if (!app->orphan && app->home != requests_home)
		query_netd((struct ask_for){.kind = ASK_HOME, .home = app->home}, "", app->node);
	else if (!app->orphan && !endpoint_find(app->app, app->home, app->number, 1U << ENDPOINT_HOME))
		endpoint_orphan(app);
	if (!app->orphan || !is_over(app))
		return true;
	endpoint_free(app);
	return false;
}

static bool lacks_home(const struct endpoint *h, uint64_t home)
{
	return h->state == ENDPOINT_APP && !h->by && h->home == home;
}

/* Is any endpoint still waiting for this home instance to reconnect? */
static bool is_home_awaited(uint64_t home)
{
	const struct app *a;
	const struct endpoint *h;

	LIST_FOREACH(a, &apps, entry)
		LIST_FOREACH(h, &a->endpoints, of_app)
			if (lacks_home(h, home))
				return true;
	return false;
}

/* Does the application still have a HOME endpoint without a carrier? */
static bool needs_carrier(const char *name)
{
	const struct app *app = app_find(name);
	const struct endpoint *h = app ? LIST_FIRST(&app->endpoints) : nullptr;

	while (h && (h->state != ENDPOINT_HOME || h->by))
		h = LIST_NEXT(h, of_app);
	return h;
}

/* Is the answer to this query no longer needed? */
static bool is_obsolete(const struct ask *a)
{
	return (a->is.kind == ASK_HOME && !is_home_awaited(a->is.home)) ||
	       (a->is.kind == ASK_APP && !needs_carrier(a->is.app)) ||
	       (a->is.kind == ASK_CALL && !any_called(app_find(a->is.app), a->is.node) &&
		!names_need_carrier(a->is.app, a->is.node));
}

static void home_ended(uint64_t home)
{
	const struct app *a;
	struct endpoint *h;

	LIST_FOREACH(a, &apps, entry)
		LIST_FOREACH(h, &a->endpoints, of_app)
			if (lacks_home(h, home)) {
				endpoint_orphan(h);
				endpoint_due(h);
			}
}

/* ---- replies from netd ---- */

static void use_stream(const struct ask *a, int carrier)
{
	struct app *app = app_find(a->is.app);
	struct carrier *c;

	if (app && a->is.kind == ASK_APP)
		note_place(app, a->node);
	/* If the application has left meanwhile, this node would report its connections as closed. */
	if ((app && app->undecided) || (a->is.kind == ASK_CALL ? is_obsolete(a) : !app)) {
		close(carrier);
		return;
	}
	c = carrier_new(a->is.app, carrier, a->is.kind == ASK_APP ? requests_home : 0);
	if (c && a->is.kind == ASK_CALL)
		memcpy(c->node, a->is.node, sizeof(c->node));
}

static void handle_gone(const struct ask *a, const struct app *app)
{
	const struct ask_for *is = &a->is;

	if (is->kind == ASK_HOME) {
		home_ended(is->home);
	} else if (is->kind == ASK_CALL) {
		names_none(is->app, is->node);
		if (app)
			close_unanswered_calls(app, is->node);
	} else if (is->kind == ASK_APP) {
		if (!a->is_suspended)
			listeners_ended(is->app);
		if (app)
			app_ended(app);
	}
}

static void on_netd_reply(void *of, uint32_t events)
{
	struct ask *a = of;
	const struct app *app = app_find(a->is.app);
	int fd = -1;

	switch (ask_ready(a, loop_now(), &fd)) {
	case ASK_WAITS:
		return;
	case ASK_GOT:
		use_stream(a, fd);
		break;
	case ASK_NO_SUCH:
		handle_gone(a, app);
		break;
	}
	ask_free(a);
}

void search_home_of(const char *app, const char *home)
{
	query_netd((struct ask_for){.kind = ASK_CALL}, app, home);
}

/* ---- entry points ---- */

bool search_peer(struct endpoint *h)
{
	if (h->state != ENDPOINT_HOME)
		return search_home(h);
	search_app(h);
	return true;
}

int64_t search_turn(int64_t now_ms)
{
	int64_t until = now_ms + LONG_MS;

	for (struct ask *a = asks, *next; a; a = next) {
		next = a->next;
		if (a->line.fd < 0 && a->again_ms <= now_ms) {
			if (is_obsolete(a)) {
				ask_free(a);
				continue;
			}
			ask_send(a, now_ms);
		}
		if (a->line.fd < 0 && a->again_ms < until)
			until = a->again_ms;
	}
	return until;
}
