// SPDX-License-Identifier: GPL-2.0
/*
 * The command `ports`. Each source from which netd writes the port slots and the flow exceptions has a function here:
 *
 *   table `ports`      add_claims()              table `flows`    add_connections()
 *   table `suspended`  add_suspended_ports()     table `blocks`   add_ephemeral_ports()
 *   expected_ports.h   add_restarting_port()
 *
 * A row has a note if its clients are not simply served.
 */
#include "port_rows.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/ports/ephemeral_ports.h"
#include "userland/netd/system/vip/source_reserved.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/services/expected_ports.h"
#include "userland/netd/tables/records/port_ring.h"
#include "userland/netd/tables/records/service_table.h"
#include "userland/netd/tables/records/shadow_table.h"
#include "userland/netd/tables/stamp_age.h"
#include "userland/netd/tables/records/suspended_table.h"
#include "userland/lib/proto/messages/report.h"

struct listing {
	struct netd *n;
	uint16_t port; /* 0: all */
	bool reserved;
	json_t *rows;
	json_t *taken; /* its keys are the port_name() of the ports that are claimed or suspended */
};

struct port_name {
	char text[16];
};

static struct port_name port_name(const struct port_claim_key *k)
{
	struct port_name name;

	snprintf(name.text, sizeof(name.text), "%u/%u/%u", k->vip, k->proto, k->port);
	return name;
}

static bool is_wanted(const struct listing *l, uint16_t port)
{
	return !l->port || l->port == port;
}

static void add_row(struct listing *l, json_t *row, json_t *note)
{
	if (note)
		json_object_set_new(row, "note", note);
	json_array_append_new(l->rows, row);
}

/* ---- claims ---- */

static int by_port(const void *a, const void *b)
{
	const struct port_claim_key *ka = (*(const struct kddm_object *const *)a)->key;
	const struct port_claim_key *kb = (*(const struct kddm_object *const *)b)->key;

	if (ka->vip != kb->vip)
		return ka->vip < kb->vip ? -1 : 1;
	if (ka->port != kb->port)
		return ka->port < kb->port ? -1 : 1;
	if (ka->proto != kb->proto)
		return ka->proto < kb->proto ? -1 : 1;
	return ka->node - kb->node;
}

static json_t *describe_hold(struct netd *n, const struct port_claim_record *v)
{
	const char *node = member_node_name(n->member, v->node);

	if (v->next != v->node)
		return json_sprintf("%s is migrating from %s to %s: its packets are queued", v->app, node,
				    member_node_name(n->member, v->next));
	return json_sprintf("%s is being %s on %s: its packets are queued", v->app,
			    app_successor(n, v->app) == SUCCESSOR_SHADOW ? "restored from its shadow"
									 : "checkpointed or restored",
			    node);
}

static json_t *describe_claim(struct netd *n, const struct kddm_object *obj)
{
	const struct port_claim_key *k = obj->key;
	struct port_claim_record v;
	struct app_record app;
	const char *node;

	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	node = member_node_name(n->member, v.node);
	if (k->vip == PORT_VIP_LOCAL)
		return nullptr;
	if (!obj->owner)
		return json_sprintf("%s is dead: a port that is pinned to it %s", node,
				    k->node ? "is left to its other backends" : "has no server");
	if (v.node == member_own_node_number(n->member) && member_get_own_status(n->member) == MEMBER_FENCED)
		return json_sprintf("%s is fenced: it drops all packets, and this list may be out of date",
				    node);
	if (v.state == PORT_HOLD)
		return describe_hold(n, &v);
	if (tables_read_app_record(&n->sets, v.app, &app, nullptr) && app.flags & APP_FROZEN)
		return json_sprintf("%s is frozen on %s: its clients get no reply until `netctl thaw %s`",
				    v.app, node, v.app);
	return nullptr;
}

static void add_claims(struct listing *l)
{
	struct kddm_set *ports = l->n->sets.ports;
	_free_ const struct kddm_object **all = must(calloc(kddm_count_objects(ports) + 1, sizeof(*all)));
	const struct kddm_object *obj;
	size_t count = 0;

	kddm_for_each(ports, obj)
	{
		/* The backends of a load-balanced port are listed instead of its ring. */
		if (is_wanted(l, ((const struct port_claim_key *)obj->key)->port) &&
		    !port_object_is_ring(obj))
			all[count++] = obj;
	}
	qsort(all, count, sizeof(*all), by_port);
	for (size_t i = 0; i < count; i++) {
		json_object_set(l->taken, port_name(all[i]->key).text, json_true());
		add_row(l, claims_port_claim_to_json(l->n, all[i]), describe_claim(l->n, all[i]));
	}
}

/* ---- ports without a claim ---- */

static void add_reservation(struct listing *l, struct port_claim_key k, const struct port_claim_record *v,
			    const char *state, json_t *note)
{
	const struct kddm_object obj = {.key = &k, .key_len = sizeof(k), .value = v, .value_len = sizeof(*v)};
	json_t *row;

	k.node = 0;
	row = claims_port_claim_to_json(l->n, &obj);
	json_object_set_new(row, "state", json_string(state));
	if (!v->node)
		json_object_set_new(row, "node", json_string(""));
	add_row(l, row, note);
}

static json_t *describe_suspension(struct netd *n, const struct suspended_record *v)
{
	const int64_t left_ms =
		member_get_setting_uint(n->member, "suspend_ms") - (int64_t)stamp_age_ms(v->since_ms);
	const struct shadow_record *shadow = shadow_record_of(&n->sets, v->app);
	const char *node = member_node_name(n->member, v->node);

	if (shadow && shadow->usable.node)
		return json_sprintf(
			"%s is suspended on the dead node %s: its packets are dropped until its shadow "
			"on %s takes over",
			v->app, node, member_node_name(n->member, shadow->usable.node));
	return json_sprintf(
		"%s is suspended on the dead node %s: its packets are dropped for up to %lld s, until "
		"%s returns or the application is replaced; `netctl signal %s KILL` gives it up",
		v->app, node, left_ms > 0 ? (long long)left_ms / 1000 + 1 : 1, node, v->app);
}

static void add_suspended_ports(struct listing *l)
{
	const struct kddm_object *obj;

	kddm_for_each(l->n->sets.suspended, obj)
	{
		const struct kddm_object original = suspended_original(obj);
		const struct suspended_record *head = obj->value;
		struct port_claim_record v;
		struct port_claim_key k;

		if (!suspended_port(obj, &k) || !is_wanted(l, k.port))
			continue;
		tables_copy_value_zero_padded(&original, &v, sizeof(v));
		v.since_ms = head->since_ms;
		json_object_set(l->taken, port_name(&k).text, json_true());
		add_reservation(l, k, &v, "suspended", describe_suspension(l->n, head));
	}
}

/* Returns the instance that runs as `app`, or else the first one, or NULL. */
static const struct kddm_object *find_instance(struct netd *n, const char *service, const char *app)
{
	const struct kddm_object *obj;

	for (unsigned int i = 0; (obj = service_find_instance(&n->sets, service, i)); i++)
		if (!strcmp(((const struct service_instance_record *)obj->value)->app, app))
			return obj;
	return service_find_instance(&n->sets, service, 0);
}

static void add_restarting_port(void *arg, const struct port_claim_key *k, const char *service,
				const char *app)
{
	struct listing *l = arg;
	const struct service_instance_record *record;
	const struct kddm_object *instance;
	struct port_claim_record v = {};

	if (!is_wanted(l, k->port) || json_object_get(l->taken, port_name(k).text))
		return;
	instance = find_instance(l->n, service, app);
	record = instance ? instance->value : nullptr;
	v.node = instance ? instance->owner : 0;
	v.since_ms = record ? record->since_ms : 0;
	snprintf(v.app, sizeof(v.app), "%s", record && *record->app ? record->app : app);
	add_reservation(
		l, *k, &v, "restarting",
		json_sprintf("the service %s %s%s: new TCP connections wait instead of being refused; see "
			     "`netctl service show %s`",
			     service, v.node ? "is restarting on " : "is waiting for a node",
			     v.node ? member_node_name(l->n->member, v.node) : "", service));
}

json_t *port_rows_describe_connection(struct netd *n, const struct tcp_flow_exception_record *v)
{
	if (!v->node)
		return json_sprintf("connections of %s are kept for a restore: their packets are dropped",
				    v->app);
	return json_sprintf("connections of %s stay on %s until they end", v->app,
			    member_node_name(n->member, v->node));
}

/* Adds one row for each application and node. `netctl flows` lists the connections, also those of claimed ports. */
static void add_connections(struct listing *l)
{
	json_auto_t *seen = json_object();
	const struct kddm_object *obj;

	kddm_for_each(l->n->sets.flows, obj)
	{
		const struct tcp_flow_exception_key *f = obj->key;
		const struct port_claim_key k = {.vip = f->vip, .proto = IPPROTO_TCP, .port = f->lport};
		struct tcp_flow_exception_record flow;
		struct port_claim_record v;
		char name[APP_NAME_MAX + 32];

		if (!is_wanted(l, k.port) || json_object_get(l->taken, port_name(&k).text))
			continue;
		tables_copy_value_zero_padded(obj, &flow, sizeof(flow));
		snprintf(name, sizeof(name), "%s %u %s", port_name(&k).text, flow.node, flow.app);
		if (json_object_get(seen, name))
			continue;
		json_object_set(seen, name, json_true());
		v = (struct port_claim_record){.node = flow.node, .since_ms = flow.since_ms};
		memcpy(v.app, flow.app, sizeof(v.app));
		add_reservation(l, k, &v, flow.node ? "closing" : "kept",
				port_rows_describe_connection(l->n, &flow));
	}
}

/* ---- ephemeral ports, with one row for each node ---- */

static json_t *ranges_row(const char *node, const char *state, const char *ranges)
{
	return json_pack("{ss,sn,ss,si,ss,ss,si,ss,ss,si,si,sn,ss}", "proto", "any", "vip", "addr", "",
			 "port", 0, "node", node, "app", "", "pid", 0, "comm", "", "state", state, "share", 0,
			 "epoch", 0, "since", "ranges", ranges);
}

static void add_suspended_blocks(struct listing *l, const struct node_info *node)
{
	_free_ char *ranges = nullptr;
	const struct kddm_object *obj;
	struct port_map ports = {};
	const char *app = nullptr;
	unsigned int apps = 0;

	kddm_for_each(l->n->sets.suspended, obj)
	{
		const struct suspended_record *v = obj->value;
		struct ephemeral_port_block_key block;

		if (v->node != node->number)
			continue;
		if (suspended_origin(obj) == OBJECT_APPS && !apps++)
			app = v->app;
		if (suspended_origin(obj) != OBJECT_BLOCKS || obj->key_len != 1 + sizeof(block))
			continue;
		memcpy(&block, suspended_original(obj).key, sizeof(block));
		ports.word[block.number % BLOCKS] = ~0ull;
	}
	ranges = app && (!l->port || port_map_has(&ports, l->port)) ? port_map_text(&ports) : nullptr;
	if (ranges && *ranges)
		add_row(l, ranges_row(node->name, "suspended", ranges),
			json_sprintf(
				"the ephemeral ports of the dead node %s are reserved while %s%s suspended: "
				"their packets are dropped",
				node->name, app, apps > 1 ? " and others are" : " is"));
}

static void add_ephemeral_ports(void *arg, const struct member_node_status *node)
{
	struct listing *l = arg;
	_free_ char *ranges =
		ephemeral_ports_format_leased_ranges(l->n->datapath, node->info->number, l->port);

	if (ranges && kddm_count_objects(l->n->sets.vips))
		add_row(l, ranges_row(node->info->name, "leased", ranges), nullptr);
	if (l->reserved)
		add_suspended_blocks(l, node->info);
}

json_t *port_rows_list(struct netd *n, uint16_t port, bool reserved)
{
	json_auto_t *taken = json_object();
	struct listing l = {n, port, reserved, json_array(), taken};

	add_claims(&l);
	if (reserved) {
		add_suspended_ports(&l);
		expected_ports_for_each(add_restarting_port, &l);
		add_connections(&l);
	}
	member_for_each_node(n->member, add_ephemeral_ports, &l);
	return l.rows;
}

/* ---- the command ---- */

static json_t *select_rows(json_t *all, const char *node, const char *app)
{
	json_t *rows = json_array(), *row;
	size_t i;

	json_array_foreach(all, i, row)
	{
		if ((!node || !strcmp(field_text(row, "node"), node)) &&
		    (!app || (*app && !strcmp(field_text(row, "app"), app))))
			json_array_append(rows, row);
	}
	return rows;
}

static void cmd_ports(void *arg, struct ctl_request *ctl, json_t *args)
{
	struct netd *n = arg;
	const struct ports_arguments given = DECODE(ports_arguments, args);
	const char *node = given.node, *app = given.app;
	const uint32_t number = node ? member_find_node_by_name(n->member, node) : 0;
	json_auto_t *all = port_rows_list(n, (uint16_t)given.port, given.reserved);
	json_auto_t *rows = select_rows(all, number ? member_node_name(n->member, number) : nullptr, app);

	if (app && !app_status(n, app).holds_name && !(given.reserved && json_array_size(rows)))
		ctl_fail(ctl, CTL_FAILED, "`netctl apps` lists the applications",
			 app_status(n, app).state == APP_IS_SUSPENDED ? "%s is suspended on a dead node"
								      : "there is no application %s",
			 app);
	else if (node && !number)
		ctl_fail(ctl, CTL_FAILED, "`netctl nodes` lists the nodes", "there is no node %s", node);
	else
		ctl_reply_ok(ctl, json_incref(rows));
}

int port_rows_start(struct netd *n)
{
	ctl_register_command(n->ctl, "ports", CTL_MEMBER, cmd_ports, n);
	return 0;
}
