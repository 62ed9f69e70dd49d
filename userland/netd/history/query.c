// SPDX-License-Identifier: GPL-2.0
/* Selects events for `netctl history`, `service show` and `status`. */
#include <stdio.h>
#include <string.h>

#include "history_int.h"
#include "userland/lib/util/clock.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/lib/proto/messages/cluster.h"

#define LOSSES_SHOWN 3

struct query {
	const char *name; /* "" for all objects */
	uint64_t since_ms;
	struct event_position after;
	size_t count;
};

/* The name of a service also selects its instances NAME@NODE, and the name of a node selects the events on or because of that node. */
static bool concerns(const struct event *e, const char *name)
{
	const size_t len = strlen(name);
	char blame[NODE_NAME_MAX + 8];

	snprintf(blame, sizeof(blame), "node %s ", name);
	return !len || !strncmp(e->cause, blame, strlen(blame)) || !strcmp(e->node, name) ||
	       (!strncmp(e->object, name, len) && (!e->object[len] || e->object[len] == '@'));
}

static json_t *run_query(const struct query *q)
{
	json_auto_t *reversed = json_array();
	json_t *list = json_array();

	for (const struct event *e = history_newest();
	     e && json_array_size(reversed) < q->count && event_position_before(q->after, e->at);
	     e = history_older(e))
		if (e->time_ms >= q->since_ms && concerns(e, q->name))
			json_array_append_new(reversed, event_to_json(e));
	for (size_t i = json_array_size(reversed); i--;)
		json_array_append(list, json_array_get(reversed, i));
	return list;
}

json_t *history_list_of(const char *name, size_t count)
{
	return run_query(&(struct query){.name = name, .count = count});
}

static void ctl_history(void *arg, struct ctl_request *r, json_t *args)
{
	const struct history_arguments given = DECODE(history_arguments, args);
	const struct query q = {.name = given.name ?: "",
				.since_ms = (uint64_t)given.since_ms,
				.after = event_position_parse(given.after ?: ""),
				.count = (size_t)given_or(given.lines, INT32_MAX)};

	ctl_reply_ok(r, run_query(&q));
}

void history_add_to_status(json_t *status, json_t *problems)
{
	const uint64_t since_ms = (uint64_t)realtime_ms() - DAY_MS;
	json_t *newest = json_array();
	json_int_t count = 0;

	for (const struct event *e = history_newest(); e; e = history_older(e))
		if (e->important && e->time_ms >= since_ms &&
		    (!strcmp(e->event, "failover") || !strcmp(e->event, "lost") ||
		     !strcmp(e->event, "state-lost")) &&
		    count++ < LOSSES_SHOWN)
			json_array_append_new(newest, event_to_json(e));
	json_object_set_new(status, "recent_events", newest);
	json_object_set_new(status, "recent_event_count", json_integer(count));
	notify_append_problems(problems);
}

void history_query_start(struct netd *n)
{
	ctl_register_command(n->ctl, "history", CTL_MEMBER, ctl_history, nullptr);
}
