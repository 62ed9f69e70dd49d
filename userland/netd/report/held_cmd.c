// SPDX-License-Identifier: GPL-2.0
/*
 * The `streams` command. Merges the lists of all nodes so that each connection appears once. For each
 * endpoint it prefers the report that names the application, then the one that names the program, which
 * comes from the endpoint's own node.
 */
#include <stdlib.h>
#include <string.h>

#include "held.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/member/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/place/balance.h"

#define ASK_MS 10000 /* ssi-streams may take half of this */

struct question {
	struct netd *netd;
	void (*done)(void *arg, json_t *list);
	void *arg;
	unsigned int pending;
	json_t *entries; /* indexed by "key" */
	json_t *silent;	 /* nodes that did not reply: {"node","error"} */
};

/* ---- merging two reports of one connection ---- */

static json_int_t number_of(json_t *o, const char *field)
{
	return json_integer_value(json_object_get(o, field));
}

static int endpoint_detail_rank(json_t *end)
{
	return !!*held_text(end, "app") * 2 + !!*held_text(end, "program");
}

/* A node counts bytes only from when it joined the connection, so the larger counter is the complete one. */
static void join_end(json_t *ends, size_t i, json_t *also)
{
	json_t *end = json_array_get(ends, i),
	       *best = endpoint_detail_rank(also) > endpoint_detail_rank(end) ? also : end;
	json_int_t sent = number_of(end, "sent"), there = number_of(also, "sent");

	json_object_set_new(best, "sent", json_integer(there > sent ? there : sent));
	json_array_set(ends, i, best);
}

#define KERNEL "kernel"

/*
 * Returns the relay in use, the kernel or ssi-streams. Each node reports it for the direction that starts
 * there.
 */
static const char *way_of(json_t *entry)
{
	return strcmp(held_text(entry, "way"), KERNEL) ? "ssi-streams" : KERNEL;
}

static void join(json_t *entry, json_t *also)
{
	json_t *ends = json_object_get(entry, "ends"), *others = json_object_get(also, "ends");

	join_end(ends, 0, json_array_get(others, 0));
	join_end(ends, 1, json_array_get(others, 1));
	if (number_of(also, "since") < number_of(entry, "since"))
		json_object_set(entry, "since", json_object_get(also, "since"));
	if (strcmp(held_text(entry, "state"), "flows") == 0)
		json_object_set(entry, "state", json_object_get(also, "state"));
	if (strcmp(way_of(entry), KERNEL) == 0)
		json_object_set_new(entry, "way", json_string(way_of(also)));
}

static void add(struct question *q, json_t *list)
{
	json_t *entry, *had;
	size_t i;

	json_array_foreach(list, i, entry)
	{
		had = json_object_get(q->entries, held_text(entry, "key"));
		if (had)
			join(had, entry);
		else
			json_object_set(q->entries, held_text(entry, "key"), entry);
	}
}

/* ---- formatting ---- */

/* For an application, trust the `apps` table rather than the node that it last ran on. */
static const char *node_of(struct netd *n, json_t *end)
{
	struct app_value v;

	if (*held_text(end, "app") && objects_app(&n->sets, held_text(end, "app"), &v, NULL))
		return member_name(n->member, v.node);
	return held_text(end, "node");
}

static int migrated_rank(json_t *end)
{
	return !*held_text(end, "app") ? 0 : json_object_get(end, "stayed") ? 1 : 2;
}

/* Format one connection. The endpoint that migrated is shown as the application. */
static json_t *show(struct netd *n, json_t *entry)
{
	json_t *ends = json_object_get(entry, "ends"), *app = json_array_get(ends, 0),
	       *peer = json_array_get(ends, 1), *o;

	if (migrated_rank(peer) > migrated_rank(app)) {
		app = peer;
		peer = json_array_get(ends, 0);
	}
	o = json_pack("{ss ss ss ss ss ss ss ss sI sI ss ss}", "kind", held_text(entry, "kind"), "app",
		      held_text(app, "app"), "node", node_of(n, app), "address", held_text(app, "address"),
		      "peer_app", held_text(peer, "app"), "peer_program", held_text(peer, "program"),
		      "peer_node", node_of(n, peer), "peer_address", held_text(peer, "address"), "sent",
		      number_of(app, "sent"), "received", number_of(peer, "sent"), "state",
		      held_text(entry, "state"), "way", way_of(entry));
	ctl_time_set(o, "since", (uint64_t)number_of(entry, "since") * 1000);
	return o;
}

static void question_unref(struct question *q)
{
	json_t *list, *entry;
	const char *key;

	if (--q->pending)
		return;
	list = json_array();
	json_object_foreach(q->entries, key, entry) json_array_append_new(list, show(q->netd, entry));
	json_array_extend(list, q->silent);
	q->done(q->arg, list);
	json_decref(q->entries);
	json_decref(q->silent);
	free(q);
}

/* ---- querying the nodes ---- */

static void on_nodes_replied(void *arg, json_t *answers);

/* A `node` of 0 queries all nodes. `rest` is NULL, or a partial reply whose continuation is wanted. */
static void ask(struct question *q, uint32_t node, json_t *rest)
{
	json_t *request = json_pack("{sI sI}", "list", number_of(rest, "list"), "at", number_of(rest, "at"));

	q->pending++;
	datapath_ask(q->netd->datapath, node, "streams", request, ASK_MS, on_nodes_replied, q);
	json_decref(request);
}

static void on_nodes_replied(void *arg, json_t *answers)
{
	struct question *q = arg;
	json_t *answer, *error;
	const char *node;

	json_object_foreach(answers, node, answer)
	{
		error = json_object_get(answer, "error");
		if (error)
			json_array_append_new(q->silent, json_pack("{ss sO}", "node", node, "error", error));
		add(q, json_object_get(answer, "streams"));
		if (json_object_get(answer, "list"))
			ask(q, member_find(q->netd->member, node), answer);
	}
	question_unref(q);
}

/* `done` gets NULL if memory runs out. */
static void list_streams(struct netd *n, void (*done)(void *arg, json_t *list), void *arg)
{
	struct question *q = malloc(sizeof(*q));

	if (!q) {
		done(arg, NULL);
		return;
	}
	*q = (struct question){
		.netd = n, .done = done, .arg = arg, .entries = json_object(), .silent = json_array()};
	ask(q, 0, NULL);
}

static void on_listed(void *ctl, json_t *list)
{
	if (list)
		ctl_ok(ctl, list);
	else
		ctl_fail(ctl, CTL_FAILED, "free some memory", "out of memory");
}

static void cmd_streams(void *arg, struct ctl_request *ctl, json_t *args)
{
	(void)args;
	list_streams(arg, on_listed, ctl);
}

int held_cmd_start(struct netd *n)
{
	ctl_register(n->ctl, "streams", CTL_MEMBER, cmd_streams, n);
	balance_set_streams(list_streams);
	return 0;
}
