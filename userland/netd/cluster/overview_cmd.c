// SPDX-License-Identifier: GPL-2.0
/* The commands that describe the cluster. Only the leader knows the leases and each node's applied log index. */
#include <arpa/inet.h>
#include <string.h>
#include <sys/utsname.h>

#include "cluster_cmd.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/version.h"
#include "userland/netd/apps/commands/app_shadow.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/membership/rules/member_no_vote.h"
#include "userland/netd/netd.h"
#include "userland/netd/report/ctl_status.h"
#include "userland/netd/tables/records/objects.h"
#include "userland/netd/history/history.h"
#include "userland/lib/proto/messages/cluster.h"

#define LEADER_MS 1000 /* after this timeout, `nodes` replies without the leader's data */

/* ---- nodes ---- */

static json_t *address_text(const struct node_info *info)
{
	static const unsigned char none[sizeof(info->ipv6)];
	char text[INET6_ADDRSTRLEN];

	if (info->ipv4)
		inet_ntop(AF_INET, &info->ipv4, text, sizeof(text));
	else if (memcmp(info->ipv6, none, sizeof(none)))
		inet_ntop(AF_INET6, info->ipv6, text, sizeof(text));
	else
		return json_null();
	return json_string(text);
}

struct node_list {
	struct netd *n;
	const char *transport;
	bool secure;
	json_t *list;
};

static void add_node(void *arg, const struct member_node_status *node)
{
	struct node_list *l = arg;
	const struct node_info *info = node->info;
	const struct kddm_object *obj = kddm_find_object(kddm_find_set_by_id(l->n->kddm, NODES_TYPE_ID),
							 &info->number, sizeof(info->number));
	char incarnation[24];
	json_t *o;

	snprintf(incarnation, sizeof(incarnation), "%016llx", (unsigned long long)info->incarnation);
	o = json_pack("{s:s, s:i, s:s, s:b, s:s, s:s, s:s, s:I, s:o, s:s}", "node", info->name, "id",
		      (int)info->number, "role", node->role, "leader", node->leader, "state",
		      node_state_to_string(info->state), "incarnation", incarnation, "transport",
		      l->transport, "epoch", (json_int_t)(obj ? obj->epoch : 0), "addr", address_text(info),
		      "peer_addr", info->address);
	json_object_set_new(o, "witness", json_boolean(info->flags & NODE_WITNESS));
	json_object_set_new(o, "no_vote", json_boolean(member_raft_id_is_permanent_nonvoter(info->raft_id)));
	json_object_set_new(o, "level", json_integer(member_node_feature_level(l->n->member, info->number)));
	json_object_set_new(o, "refused", json_boolean(node->refusal));
	json_object_set_new(o, "serving", json_boolean(info->flags & NODE_SERVES));
	json_object_set_new(o, "suspect", node->suspect < 0 ? json_null() : json_boolean(node->suspect));
	json_object_set_new(o, "away", json_boolean(info->flags & NODE_AWAY));
	json_object_set_new(o, "drained", json_boolean(member_node_is_drained(l->n->member, info->number)));
	json_object_set_new(o, "self", json_boolean(info->number == member_own_node_number(l->n->member)));
	json_object_set_new(o, "secure", json_boolean(l->secure));
	json_object_set_new(o, "lease_left_ms",
			    node->lease_left_ms ? json_integer(node->lease_left_ms) : json_null());
	json_object_set_new(o, "latency_us",
			    node->latency_us >= 0 ? json_integer(node->latency_us) : json_null());
	json_object_set_new(o, "applied", node->applied ? json_integer(node->applied) : json_null());
	ctl_json_set_time_field(o, "since", info->changed_ms);
	json_array_append_new(l->list, o);
}

static json_t *nodes_json(struct netd *n)
{
	struct node_list l = {.n = n, .list = json_array()};
	struct member_cluster_status c;

	member_get_cluster_status(n->member, &c);
	l.transport = c.transport ?: "";
	l.secure = !c.insecure;
	member_for_each_node(n->member, add_node, &l);
	return l.list;
}

/* Fill the null fields of the local rows from the leader's rows. */
static void fill_gaps(json_t *ours, json_t *theirs)
{
	size_t i, k;
	json_t *a, *b, *value;
	const char *key;

	json_array_foreach(ours, i, a)
	{
		json_array_foreach(theirs, k, b)
		{
			if (field_int(a, "id") != field_int(b, "id"))
				continue;
			json_object_foreach(a, key, value) if (json_is_null(value) && json_object_get(b, key))
				json_object_set(a, key, json_object_get(b, key));
		}
	}
}

struct nodes_request {
	struct netd *n;
	struct ctl_request *r;
};

static void on_leader_reply(void *arg, int status, json_t *answer)
{
	struct nodes_request *pending = arg;
	json_t *ours = nodes_json(pending->n);

	if (status == 0)
		fill_gaps(ours, DECODE(node_rows_reply, answer).nodes);
	ctl_reply_ok(pending->r, ours);
	free(pending);
}

static void cmd_nodes(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	struct member_cluster_status c;
	struct nodes_request *pending;
	json_t *request;

	member_get_cluster_status(n->member, &c);
	if (!c.leader || member_is_leader(n->member)) {
		ctl_reply_ok(r, nodes_json(n));
		return;
	}
	pending = must(malloc(sizeof(*pending)));
	*pending = (struct nodes_request){n, r};
	request = json_object();
	peer_call(n->peers, c.leader, node_rows_call.name, request, LEADER_MS, on_leader_reply, pending);
	json_decref(request);
}

static void peer_nodes(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	json_auto_t *rows = nodes_json(arg);

	peer_call_send_reply(call, ENCODE(node_rows_reply, .nodes = rows));
}

/* ---- sets, status, version ---- */

/* The history is stored in the table `conf`, but has a row of its own. */
static json_t *set_row(struct kddm_set *set, bool is_history)
{
	const struct kddm_set_descriptor *type = kddm_get_set_descriptor(set);
	uint64_t count = 0, bytes = 0, version = 0;
	const struct kddm_object *obj;

	kddm_for_each(set, obj)
	{
		if (type->id == OBJECT_CONF && history_owns(obj) != is_history)
			continue;
		count++;
		bytes += obj->key_len + obj->value_len;
		version = obj->version > version ? obj->version : version;
	}
	return json_pack("{s:s, s:i, s:I, s:I, s:I}", "set", is_history ? "history" : type->name, "id",
			 (int)type->id, "objects", (json_int_t)count, "bytes", (json_int_t)bytes, "version",
			 (json_int_t)version);
}

static void cmd_sets(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	json_t *list = json_array();
	struct kddm_set *set;
	uint16_t id = 0;

	while ((set = kddm_next_set(n->kddm, &id)))
		json_array_append_new(list, set_row(set, false));
	json_array_append_new(list, set_row(kddm_find_set_by_id(n->kddm, OBJECT_CONF), true));
	ctl_reply_ok(r, list);
}

static void cmd_status(void *arg, struct ctl_request *r, json_t *args)
{
	app_shadow_reply(arg, r, json_pack("[o]", ctl_status_object(arg)));
}

static void cmd_version(void *arg, struct ctl_request *r, json_t *args)
{
	struct utsname u;

	uname(&u);
	ctl_reply_ok(r, json_pack("{s:s, s:s, s:i, s:s}", "program", "netd", "version", SSI_VERSION,
				  "protocol", SSI_CTL_PROTOCOL, "kernel", u.release));
}

/* ---- live events ---- */

static void node_event(struct netd *n, const struct kddm_object *obj)
{
	const struct node_info *info = nodes_find_by_number(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID),
							    *(const uint32_t *)obj->key);

	if (info && n->ctl)
		ctl_publish_event_to_watchers(n->ctl, "node",
					      json_pack("{s:s, s:i, s:s}", "node", info->name, "id",
							(int)info->number, "state",
							node_state_to_string(info->state)));
}

static void node_inserted(void *arg, const struct kddm_object *obj)
{
	node_event(arg, obj);
}

static void node_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	const struct node_info *was = old->value, *is = obj->value;

	if (was->state != is->state || was->incarnation != is->incarnation)
		node_event(arg, obj);
}

static const struct kddm_observer_ops node_linker = {
	.insert = node_inserted,
	.update = node_updated,
};

int cluster_status_commands_register(struct netd *n)
{
	ctl_register_command(n->ctl, "nodes", CTL_MEMBER, cmd_nodes, n);
	ctl_register_command(n->ctl, "sets", CTL_MEMBER, cmd_sets, n);
	ctl_register_command(n->ctl, "status", CTL_EARLY, cmd_status, n);
	ctl_register_command(n->ctl, "version", CTL_EARLY, cmd_version, n);
	return peer_register_call_handler(n->peers, node_rows_call.name, peer_nodes, n)
		       ?: kddm_add_observer(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), &node_linker, n);
}
