// SPDX-License-Identifier: GPL-2.0
/* The leader may submit a membership operation repeatedly, so the ID of each event depends only on the incarnation. */
#include "events.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/tables/engine/kddm_op.h"

static void add(const struct table_change *c, const struct node_info *node, uint64_t incarnation,
		struct event e)
{
	e.id = event_id(e.event, node->name, incarnation ^ node->raft_id);
	e.type = "node";
	e.object = e.node = node->name;
	history_add_once(c->batch, &e);
}

/* A drained node may be rebooted on purpose. */
static void add_death(const struct table_change *c, const struct node_info *was, bool suspends,
		      const char *cause)
{
	const bool is_planned = member_node_refuses_apps(c->netd->member, was->number);

	add(c, was, was->incarnation,
	    (struct event){.event = "dead",
			   .important = !is_planned,
			   .value = is_planned && was->flags & NODE_AWAY,
			   .cause = cause,
			   .detail = is_planned ? "the node was drained or shut down" : nullptr});
	describe_app_losses(c, was->number, suspends, SENTENCE("node %s was declared dead", was->name));
}

bool node_was_shut_down(const char *name)
{
	const struct event *e = history_newest();

	while (e && ((strcmp(e->event, "dead") && strcmp(e->event, "left")) || strcmp(e->object, name)))
		e = history_older(e);
	return e && e->value;
}

static void add_return(const struct table_change *c, const struct node_info *was, const struct node_info *is)
{
	const struct event *death =
		history_find(event_id("dead", was->name, was->incarnation ^ was->raft_id));
	const uint64_t down_ms = is->changed_ms > was->changed_ms ? is->changed_ms - was->changed_ms : 0;

	if (was->state == NODE_UP)
		add_death(c, was, false, "the node has restarted before the cluster noticed its absence");
	add(c, was, is->incarnation,
	    (struct event){.event = "up",
			   .important = death && death->important,
			   .cause = "the node has rejoined",
			   .detail = was->state == NODE_DEAD ? SENTENCE("%.0f s after it was declared dead",
									(double)down_ms / 1000)
							     : nullptr});
}

void describe_node_change(const struct table_change *c)
{
	const struct node_info *is = c->obj->value;
	const struct node_info *was =
		nodes_find_by_number(kddm_find_set_by_id(c->netd->kddm, OBJECT_NODES), is->number);

	if (!was || was->state == NODE_LEFT)
		return;
	if (c->kind == KDDM_OP_NODE_DEAD) {
		add_death(c, was, is->flags & NODE_SUSPENDS,
			  was->flags & NODE_AWAY ? "netd was stopped and did not return in time"
						 : "the node did not renew its lease");
	} else if (c->kind == KDDM_OP_NODE_LEAVE) {
		add(c, was, was->incarnation,
		    (struct event){.event = "left",
				   .cause = was->state == NODE_JOINING ? "the node did not finish joining"
								       : "netctl leave or netctl recover"});
		describe_app_losses(c, was->number, false,
				    SENTENCE("node %s has left the cluster", was->name));
	} else if (c->kind == KDDM_OP_NODE_UP && was->state == NODE_JOINING) {
		add(c, was, is->incarnation,
		    (struct event){.event = "joined", .cause = "netctl init or netctl join"});
	} else if (c->kind == KDDM_OP_NODE_UP && was->incarnation != is->incarnation) {
		add_return(c, was, is);
	}
}

/* Commands record the other changes of settings. */
void describe_setting_change(const struct table_change *c)
{
	if (field_true(c->note, "failover_expired") && c->obj && c->obj->key_len == strlen("failover") &&
	    !memcmp(c->obj->key, "failover", c->obj->key_len))
		history_add(c->batch, &(struct event){.group = EVENTS_COMMAND,
						      .type = "setting",
						      .object = "failover",
						      .event = "expired",
						      .node = member_own_node_name(c->netd->member),
						      .cause = "failover_off_ms",
						      .detail = "from off to on"});
}
