// SPDX-License-Identifier: GPL-2.0
/*
 * The `streams` command. Merges the lists of all nodes so that each connection appears once. For each
 * endpoint it prefers the report that names the application, then the one that names the program, which
 * comes from the endpoint's own node.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "held.h"
#include "userland/lib/proto/messages/streams.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"

#define ASK_MS 10000 /* ssi-streams may take half of this */

struct question {
	struct netd *netd;
	held_list_fn *done;
	void *arg;
	unsigned int pending;
	json_t *entries; /* indexed by "key" */
	json_t *silent;	 /* nodes that did not reply: {"node","error"} */
};

/* ---- merging two reports of one connection ---- */

static int endpoint_detail_rank(json_t *end)
{
	return !!*field_text(end, "app") * 2 + !!*field_text(end, "program");
}

/* A node counts bytes only from when it joined the connection, so the larger counter is the complete one. */
static void join_end(json_t *ends, size_t i, json_t *also)
{
	json_t *end = json_array_get(ends, i),
	       *best = endpoint_detail_rank(also) > endpoint_detail_rank(end) ? also : end;
	json_int_t sent = field_int(end, "sent"), there = field_int(also, "sent");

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
	return strcmp(field_text(entry, "way"), KERNEL) ? "ssi-streams" : KERNEL;
}

static void join(json_t *entry, json_t *also)
{
	json_t *ends = json_object_get(entry, "ends"), *others = json_object_get(also, "ends");

	join_end(ends, 0, json_array_get(others, 0));
	join_end(ends, 1, json_array_get(others, 1));
	if (field_int(also, "since") < field_int(entry, "since"))
		json_object_set(entry, "since", json_object_get(also, "since"));
	if (strcmp(field_text(entry, "state"), "flows") == 0)
		json_object_set(entry, "state", json_object_get(also, "state"));
	if (strcmp(way_of(entry), KERNEL) == 0)
		json_object_set_new(entry, "way", json_string(way_of(also)));
}

/* On the node that a TCP endpoint has left, ssi-streams holds a socket with its addresses to reserve them. */
static void drop_remote_programs(json_t *entry, const char *node)
{
	json_t *end;
	size_t i;

	json_array_foreach(json_object_get(entry, "ends"), i, end)
	{
		if (strcmp(field_text(end, "node"), node))
			json_object_del(end, "program");
	}
}

static void add(struct question *q, const char *node, json_t *list)
{
	json_t *entry, *had;
	size_t i;

	json_array_foreach(list, i, entry)
	{
		drop_remote_programs(entry, node);
		had = json_object_get(q->entries, field_text(entry, "key"));
		if (had)
			join(had, entry);
		else
			json_object_set(q->entries, field_text(entry, "key"), entry);
	}
}

/* ---- formatting ---- */

/* For an application, trust the `apps` table rather than the node that it last ran on. */
static const char *node_of(struct netd *n, json_t *end)
{
	struct app_record v;

	if (*field_text(end, "app") && tables_read_app_record(&n->sets, field_text(end, "app"), &v, nullptr))
		return member_node_name(n->member, v.node);
	return field_text(end, "node");
}

static int migrated_rank(json_t *end)
{
	if (!*field_text(end, "app"))
		return !*field_text(end, "program");
	return json_object_get(end, "stayed") ? 2 : 3;
}

/* The sockets of a TCP connection belong to no process before it is accepted. */
static bool is_anonymous(json_t *entry)
{
	json_t *ends = json_object_get(entry, "ends");

	return !endpoint_detail_rank(json_array_get(ends, 0)) &&
	       !endpoint_detail_rank(json_array_get(ends, 1));
}

/* Returns the node that relays a connection of which it has neither end, or "". */
static const char *third_node(struct netd *n, json_t *entry)
{
	json_t *ends = json_object_get(entry, "ends");
	const char *via = field_text(entry, "via");

	for (size_t i = 0; i < 2; i++)
		if (!strcmp(via, node_of(n, json_array_get(ends, i))))
			return "";
	return via;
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
	o = json_pack("{ss ss ss ss ss ss ss ss sI sI ss ss}", "kind", field_text(entry, "kind"), "app",
		      field_text(app, "app"), "node", node_of(n, app), "address", field_text(app, "address"),
		      "peer_app", field_text(peer, "app"), "peer_program", field_text(peer, "program"),
		      "peer_node", node_of(n, peer), "peer_address", field_text(peer, "address"), "sent",
		      field_int(app, "sent"), "received", field_int(peer, "sent"), "state",
		      field_text(entry, "state"), "way", way_of(entry));
	json_object_set_new(o, "via", json_string(third_node(n, entry)));
	ctl_json_set_time_field(o, "since", (uint64_t)field_int(entry, "since") * 1000);
	return o;
}

static json_t *show_all(struct question *q)
{
	json_t *list = json_array(), *entry;
	const char *key;

	json_object_foreach(q->entries, key, entry)
	{
		if (!is_anonymous(entry) || field_equals(entry, "state", HELD_CLOSES))
			json_array_append_new(list, show(q->netd, entry));
	}
	json_array_extend(list, q->silent);
	return list;
}

/* ---- querying the nodes ---- */

static void question_unref(struct question *q)
{
	if (--q->pending)
		return;
	q->done(q->arg, show_all(q));
	json_decref(q->entries);
	json_decref(q->silent);
	free(q);
}

static void on_nodes_replied(void *arg, json_t *answers);

/* A `node` of 0 queries all nodes. `rest` is zero, or continues a partial reply. */
static void ask(struct question *q, uint32_t node, struct list_position rest)
{
	json_t *request = ENCODE(list_position, rest.list, rest.at);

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
		const struct list_part part = DECODE(list_part, answer);

		error = json_object_get(answer, "error");
		if (error)
			json_array_append_new(q->silent, json_pack("{ss sO}", "node", node, "error", error));
		add(q, node, part.streams);
		if (part.rest.list)
			ask(q, member_find_node_by_name(q->netd->member, node), part.rest);
	}
	question_unref(q);
}

static void begin(const struct question *model, uint32_t node)
{
	struct question *q = must(malloc(sizeof(*q)));

	*q = *model;
	q->entries = json_object();
	q->silent = json_array();
	ask(q, node, (struct list_position){});
}

void relay_list_connections(struct netd *n, uint32_t node, held_list_fn *done, void *arg)
{
	if (n->datapath)
		begin(&(struct question){n, done, arg}, node);
	else
		done(arg, nullptr);
}

static void on_listed(void *ctl, json_t *list)
{
	if (list)
		ctl_reply_ok(ctl, list);
	else
		ctl_fail(ctl, CTL_FAILED, REMEDY_NETD_STOPS, "netd is shutting down");
}

static void cmd_streams(void *arg, struct ctl_request *ctl, json_t *args)
{
	relay_list_connections(arg, 0, on_listed, ctl);
}

void relay_list_command_register(struct netd *n)
{
	ctl_register_command(n->ctl, "streams", CTL_MEMBER, cmd_streams, n);
}
