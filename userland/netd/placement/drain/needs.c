// SPDX-License-Identifier: GPL-2.0
#include "needs.h"

#include <stdio.h>
#include <string.h>

#include "bpf/loopback/loopback_call.h"
#include "connections.h"
#include "userland/lib/proto/messages/placement.h"
#include "userland/lib/proto/relay/local_services.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/lib/util/text/format.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/placement/drain.h"
#include "userland/netd/streams/served.h"

#define ACCEPT ", or pass --accept connections"

static constexpr uint16_t CLIENT_PORTS = 32768; /* the lowest one by default */

struct query {
	struct netd *netd;
	char node[NODE_NAME_MAX];
	json_t *leaving, *needs;
	unsigned int pending;
	held_list_fn *done;
	void *arg;
};

struct end {
	const char *app, *program, *node;
};

static struct end end_of(const struct query *q, const char *app, const char *program, const char *node)
{
	return (struct end){app, program, field_string(q->leaving, app) ?: node};
}

/* Returns 0 unless the connection uses TCP. */
static uint16_t port_of(json_t *connection, const char *field)
{
	const char *port = strrchr(field_text(connection, field), ':');

	return port && field_equals(connection, "kind", "tcp") ? (uint16_t)atoi(port + 1) : 0;
}

static bool is_per_node(json_t *connection, const char *field)
{
	const char *address = field_text(connection, field);

	return loopback_is_node_service(port_of(connection, field), false) ||
	       node_names_has(strncmp(address, "/var/run/", 9) ? address : address + 4);
}

static const char *name_of(struct end e)
{
	return *e.app ? e.app : *e.program ? e.program : "a program";
}

static json_t *remedy_for(json_t *connection, struct end far, struct end near, bool is_on_node)
{
	if (field_equals(connection, "state", HELD_CLOSES))
		return json_sprintf("try again after %s has read the rest of the data" ACCEPT, name_of(far));
	if (!is_on_node)
		return json_sprintf("stop %s or %s" ACCEPT, name_of(far), name_of(near));
	if (*near.app)
		return json_sprintf("migrate or stop %s" ACCEPT, near.app);
	return json_sprintf(
		"close the connection, or run %s as an application so that it migrates too" ACCEPT,
		*near.program ? near.program : "that program");
}

static json_t *describe(const struct query *q, json_t *connection, struct end far, struct end near)
{
	const char *kind = field_text(connection, "kind"), *address = field_text(connection, "peer_address");
	const bool is_on_node = !strcmp(near.node, q->node);

	return json_pack("{ss ss ss ss ss ss so so}", "app", name_of(far), "node", far.node, "kind", kind,
			 "program", near.program, "address", address, "peer_app", near.app, "reason",
			 json_sprintf("%s on %s is connected to %s %s %s (%s)", name_of(far), far.node,
				      name_of(near), is_on_node ? "on" : "through", q->node,
				      *address		     ? address
				      : strcmp(kind, "pipe") ? "a socket pair"
							     : "a pipe"),
			 "remedy", remedy_for(connection, far, near, is_on_node));
}

static json_t *describe_silence(const struct query *q, const char *error)
{
	return json_pack("{ss ss ss so ss}", "app", q->node, "node", q->node, "kind", "unknown", "reason",
			 json_sprintf("the connections of %s cannot be listed: %s", q->node, error), "remedy",
			 "see `netctl status` on that node" ACCEPT);
}

/* Returns NULL if the connection does not need the node. */
static json_t *need_of(const struct query *q, json_t *c)
{
	const struct end a = end_of(q, field_text(c, "app"), "", field_text(c, "node")),
			 b = end_of(q, field_text(c, "peer_app"), field_text(c, "peer_program"),
				    field_text(c, "peer_node"));
	const bool has_a = !strcmp(a.node, q->node), has_b = !strcmp(b.node, q->node);

	if (field_string(c, "error"))
		return has_a ? describe_silence(q, field_text(c, "error")) : nullptr;
	if (field_equals(c, "kind", "listener") || is_per_node(c, "peer_address") ||
	    is_per_node(c, "address"))
		return nullptr;
	/* A connection that waits for accept() belongs to no process, and follows its listener. */
	if (field_equals(c, "kind", "tcp") && has_b && !*b.app && !*b.program &&
	    !field_equals(c, "state", HELD_CLOSES))
		return nullptr;
	if (has_a != has_b)
		return has_a ? describe(q, c, b, a) : describe(q, c, a, b);
	return !has_a && field_equals(c, "via", q->node) ? describe(q, c, a, b) : nullptr;
}

static void query_unref(struct query *q)
{
	json_t *list, *need;
	const char *key;

	if (--q->pending)
		return;
	list = q->netd->datapath ? json_array() : nullptr;
	json_object_foreach(q->needs, key, need) json_array_append(list, need);
	json_decref(q->needs);
	json_decref(q->leaving);
	q->done(q->arg, list);
	free(q);
}

struct declared_check {
	struct query *query;
	char *key;
};

static void on_declared(void *check, int status, json_t *answer)
{
	_free_ struct declared_check *c = check;

	if (DECODE(localhost_reply, answer).per_node)
		json_object_del(c->query->needs, c->key);
	free(c->key);
	query_unref(c->query);
}

/* Only the application's node knows its option --per-node. */
static void drop_if_declared(struct query *q, const char *key, json_t *need)
{
	const char *app = field_text(need, "app"), *address = field_text(need, "address");
	json_auto_t *request = nullptr;
	struct declared_check *c;
	struct app_record v;

	if (field_equals(need, "kind", "pipe") || (*address != '/' && !port_of(need, "address")) ||
	    !tables_read_app_record(&q->netd->sets, app, &v, nullptr))
		return;
	request = ENCODE(localhost_request, .home = q->node, .app = app, .port = port_of(need, "address"),
			 .path = *address == '/' ? address : nullptr);
	c = must(malloc(sizeof(*c)));
	*c = (struct declared_check){q, must(strdup(key))};
	q->pending++;
	peer_call(q->netd->peers, v.node, SERVED_REQUEST, request, SERVED_MS, on_declared, c);
}

/* A pool of connections gets one entry, although each client has its own port. */
static void add_need(struct query *q, json_t *need)
{
	_free_ char *key =
		must_format("%s %s %s %s %s", field_text(need, "app"), field_text(need, "peer_app"),
			    field_text(need, "program"), field_text(need, "kind"),
			    port_of(need, "address") < CLIENT_PORTS ? field_text(need, "address") : "");

	if (json_object_get(q->needs, key))
		return;
	json_object_set(q->needs, key, need);
	drop_if_declared(q, key, need);
}

static void on_listed(void *query, json_t *connections)
{
	struct query *q = query;

	for (size_t i = 0; q->netd->datapath && i < json_array_size(connections); i++) {
		json_auto_t *need = need_of(q, json_array_get(connections, i));

		if (need)
			add_need(q, need);
	}
	json_decref(connections);
	query_unref(q);
}

void needs_list(struct netd *n, uint32_t node, json_t *leaving, held_list_fn *done, void *arg)
{
	struct query *q = must(malloc(sizeof(*q)));

	*q = (struct query){.netd = n,
			    .leaving = json_incref(leaving),
			    .needs = json_object(),
			    .pending = 1,
			    .done = done,
			    .arg = arg};
	snprintf(q->node, sizeof(q->node), "%s", member_node_name(n->member, node));
	if (!member_node_is_alive(n->member, node))
		on_listed(q, json_array());
	else if (json_object_size(leaving))
		connections_list(n, node, on_listed, q);
	else
		relay_list_connections(n, node, on_listed, q);
}

static void reply(void *request, json_t *needs)
{
	if (needs)
		ctl_reply_ok(request, needs);
	else
		ctl_fail(request, CTL_FAILED, REMEDY_NETD_STOPS, "netd is shutting down");
}

static void ctl_needs(void *n, struct ctl_request *r, json_t *args)
{
	const uint32_t node = drain_node_arg(n, r, args);

	if (node)
		needs_list(n, node, DECODE(needs_arguments, args).leaving, reply, r);
}

void needs_start(struct netd *n)
{
	ctl_register_command(n->ctl, "drain-needs", CTL_ROOT | CTL_MEMBER | CTL_OFTEN, ctl_needs, n);
}
