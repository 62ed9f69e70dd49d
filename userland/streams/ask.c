// SPDX-License-Identifier: GPL-2.0
/* Sends queries to netd and retries them with exponential backoff. */
#include "userland/lib/proto/messages/streams.h"
#include "userland/lib/util/cleanup.h"
#include "userland/streams/ask.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/proto/netdclient.h"
#include "userland/lib/util/json/json_fields.h"

#define FIRST_MS 5 /* initial retry interval; doubles up to LAST_MS */
#define LAST_MS	 500

struct ask *asks;

static bool same(const struct ask_for *a, const struct ask_for *b)
{
	if (a->kind != b->kind || a->port != b->port || a->datagrams != b->datagrams ||
	    strcmp(a->app, b->app) || memcmp(a->address, b->address, sizeof(a->address)))
		return false;
	return strcmp(a->node, b->node) == 0;
}

static struct ask *find(const struct ask_for *is)
{
	struct ask *a = asks;

	while (a && !same(&a->is, is))
		a = a->next;
	return a;
}

struct ask *ask_begin(const struct ask_for *is, ask_reply_fn *heard)
{
	struct ask *a = find(is) ? nullptr : must(calloc(1, sizeof(*a)));

	if (!a)
		return nullptr;
	a->is = *is;
	a->line.fd = a->file = -1;
	a->watch = (struct watch){.ready = heard, .of = a};
	a->wait_ms = FIRST_MS;
	a->again_ms = a->silent_ms = loop_now();
	a->next = asks;
	asks = a;
	return a;
}

static void hang_up(struct ask *a)
{
	loop_unwatch(&a->watch);
	if (a->line.fd >= 0)
		jsonline_close(&a->line);
	a->line.fd = -1;
}

void ask_free(struct ask *a)
{
	struct ask **p = &asks;

	while (*p != a)
		p = &(*p)->next;
	*p = a->next;
	hang_up(a);
	free(a);
}

void ask_cancel_query(const struct ask_for *is)
{
	struct ask *a = find(is);

	if (a)
		ask_free(a);
}

void ask_cancel(enum ask_kind kind, const char *app)
{
	struct ask_for is = {.kind = kind};

	snprintf(is.app, sizeof(is.app), "%s", app);
	ask_cancel_query(&is);
}

static void schedule_retry(struct ask *a, int64_t now_ms)
{
	hang_up(a);
	a->again_ms = now_ms + a->wait_ms;
	a->wait_ms = a->wait_ms * 2 < LAST_MS ? a->wait_ms * 2 : LAST_MS;
}

/* Return the command name and store its arguments in *args. */
static const char *build_query(const struct ask_for *is, json_t **args)
{
	char address[INET6_ADDRSTRLEN];

	switch (is->kind) {
	case ASK_APP:
		*args = ENCODE(app_request, .app = is->app);
		return "stream-peer";
	case ASK_PLACE:
		*args = ENCODE(app_request, .app = is->app);
		return "stream-place";
	case ASK_CARRIER:
		*args = ENCODE(link_query, .node = is->node);
		return "stream-carrier";
	case ASK_PORT:
		*args = ENCODE(port_query, .home = is->node, .port = is->port, .udp = is->datagrams,
			       .app = is->app,
			       .address = inet_ntop(AF_INET6, is->address, address, sizeof(address)));
		return "stream-port";
	default:
		*args = ENCODE(link_query, .node = is->node);
		return "stream-node";
	}
}

static void ask_send(struct ask *a, int64_t now_ms)
{
	json_t *args, *request;
	const char *name = build_query(&a->is, &args);

	request = netdclient_request(name, args);
	if (netdclient_open(&a->line) < 0)
		a->line.fd = -1;
	a->watch.fd = a->line.fd;
	if (a->line.fd < 0 || jsonline_send_now(&a->line, request, &a->file, a->file >= 0) < 0 ||
	    loop_watch(&a->watch, EPOLLIN) < 0)
		schedule_retry(a, now_ms);
	json_decref(request);
	json_decref(args);
}

int64_t asks_turn(int64_t now_ms)
{
	int64_t until = INT64_MAX;

	for (struct ask *a = asks; a; a = a->next) {
		if (a->line.fd < 0 && a->again_ms <= now_ms)
			ask_send(a, now_ms);
		if (a->line.fd < 0 && a->again_ms < until)
			until = a->again_ms;
	}
	return until;
}

/* The answer is in the first object of the result array. */
static enum ask_answer parse_reply(struct ask *a, json_t *line)
{
	json_t *first = json_array_get(json_object_get(line, "result"), 0);
	const char *state = field_string(first, "state");
	const char *node = field_string(first, "node");

	snprintf(a->node, sizeof(a->node), "%s", node ?: "");
	a->is_suspended = field_true(first, "suspended");
	a->lease_ms = (int)json_integer_value(json_object_get(first, "lease_ms"));
	if (!state)
		return ASK_WAITS;
	if (strcmp(state, "ended") == 0)
		return ASK_NO_SUCH;
	return strcmp(state, "later") == 0 ? ASK_WAITS : ASK_GOT;
}

enum ask_answer ask_ready(struct ask *a, int64_t now_ms, int *fd)
{
	enum ask_answer is = ASK_WAITS;
	ssize_t n = jsonline_fill(&a->line);
	json_t *line = nullptr;
	int r = jsonline_next(&a->line, &line);

	*fd = -1;
	if (r == 0 && n > 0)
		return ASK_WAITS; /* the line is incomplete */
	if (r > 0) {
		a->silent_ms = now_ms;
		is = parse_reply(a, line);
	}
	json_decref(line);
	if (is == ASK_GOT && a->is.kind == ASK_NODE && (*fd = jsonline_take_fd(&a->line)) < 0)
		is = ASK_WAITS;
	if (is == ASK_WAITS)
		schedule_retry(a, now_ms);
	return is;
}
