// SPDX-License-Identifier: GPL-2.0
#include "serve.h"

#include <stdlib.h>
#include <string.h>

#include "userland/netd/datapath/datapath_int.h"
#include "userland/netd/datapath/reach/reach.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/datapath/director/director_entries.h"
#include "userland/netd/history/history.h"
#include "userland/netd/membership/state/member_drain.h"

#define TICK_MS 500

static_assert(SERVE_NODES == NODES_MAX + 1, "a node_set needs a bit for every node");

/* This node's state for one VIP. */
struct own {
	uint64_t since_ms; /* identifies the VIP */
	struct serve_memory memory;
	struct serve_entry entry; /* to be published */
	bool gave_up;		  /* as last published */
	bool had_link;
};

struct serve {
	struct datapath *dp;
	struct beat tick;
	struct own own[DATAPATH_VIPS];
	struct serve_node nodes[NODES_MAX]; /* space for a view */
};

static struct kddm_set *nodes_of(const struct datapath *dp)
{
	return kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID);
}

/* ---- queries ---- */

struct serve_state serve_state_of(const struct datapath *dp, const struct vip *v, uint32_t node)
{
	enum serve_fault fault = fault_entry_get(dp, v, node).fault;
	struct serve_state state = serve_entry_get(dp, v, node).state;
	struct link_entry link;

	if (!link_entry_get(dp, v, node, &link))
		return (struct serve_state){SERVE_NOTHING, fault == FAULT_LINK ? fault : FAULT_NONE};
	if (state.role <= SERVE_UNPROVEN && fault)
		return (struct serve_state){SERVE_UNPROVEN, fault};
	return state;
}

uint32_t vip_mask_served_by_node(const struct datapath *dp, uint32_t node)
{
	uint32_t vips = 0;

	for (int i = 0; dp && i < DATAPATH_VIPS; i++)
		if (dp->vips[i].used && serve_state_of(dp, &dp->vips[i], node).role != SERVE_NOTHING)
			vips |= 1u << i;
	return vips;
}

static bool has_given_up(const struct datapath *dp, const struct vip *v, uint32_t node)
{
	struct serve_state state = serve_state_of(dp, v, node);
	const struct kddm_object *obj;

	if (state.role != SERVE_NOTHING || !state.fault)
		return false;
	kddm_for_each(nodes_of(dp), obj)
	{
		const struct node_info *info = obj->value;

		if (serve_state_of(dp, v, info->number).role != SERVE_NOTHING)
			return true;
	}
	return false;
}

uint32_t vip_mask_given_up_by_node(const struct datapath *dp, uint32_t node)
{
	uint32_t vips = 0;

	for (int i = 0; dp && i < DATAPATH_VIPS; i++)
		if (dp->vips[i].used && has_given_up(dp, &dp->vips[i], node))
			vips |= 1u << i;
	return vips;
}

enum serve_fault serve_reason_for_giving_up(const struct datapath *dp, uint32_t node, uint32_t vips)
{
	enum serve_fault fault = FAULT_NONE;

	vips &= vip_mask_given_up_by_node(dp, node);
	for (int i = 0; i < DATAPATH_VIPS && (!fault || fault == FAULT_RECOVERING); i++)
		if (vips & 1u << i)
			fault = serve_state_of(dp, &dp->vips[i], node).fault;
	return fault;
}

uint32_t vip_mask_used_by_app(const struct datapath *dp, const char *app)
{
	const struct kddm_object *obj;
	struct port_claim_record port;
	uint32_t vips = 0;

	if (!dp)
		return 0;
	kddm_for_each(dp->netd->sets.ports, obj)
	{
		const struct port_claim_key *key = obj->key;

		tables_copy_value_zero_padded(obj, &port, sizeof(port));
		if (key->vip < DATAPATH_VIPS && !strcmp(port.app, app))
			vips |= 1u << key->vip;
	}
	return vips;
}

/* ---- this node's state ---- */

static struct serve_node published_node(const struct datapath *dp, const struct vip *v,
					const struct node_info *info)
{
	struct serve_entry e = serve_entry_get(dp, v, info->number);

	return (struct serve_node){
		.number = info->number,
		.role = e.state.role,
		.tests = {fault_entry_get(dp, v, info->number).fault, e.outside, e.misses, e.passed},
		.is_away = info->flags & NODE_AWAY,
	};
}

/* Sets *is_missed if another node misses this one. */
static struct serve_state judge(struct serve *s, const struct vip *v, const struct serve_node *self,
				bool *is_missed)
{
	struct datapath *dp = s->dp;
	struct serve_node *nodes = s->nodes;
	struct serve_view view = {nodes, 1,
				  director_is_used_by_vip(dp, v) ? director_entry_get(dp, v).node : 0};
	const struct kddm_object *obj;
	struct link_entry link;

	nodes[0] = *self;
	kddm_for_each(nodes_of(dp), obj)
	{
		const struct node_info *info = obj->value;

		if (info->number == self->number || view.n == NODES_MAX ||
		    !link_entry_get(dp, v, info->number, &link))
			continue;
		nodes[view.n] = published_node(dp, v, info);
		*is_missed |= node_set_has(&nodes[view.n++].tests.misses, self->number);
	}
	return serve_judge(&view, &nodes[0]);
}

static void log_change(const struct vip *v, enum serve_role was, struct serve_state is)
{
	struct ipaddr addr = vip_ip_address(v);

	if (is.role == was || (is.role < SERVE_BACKEND && was < SERVE_BACKEND))
		return;
	if (is.role == SERVE_NOTHING)
		log_warn("this node cannot serve %s: %s", ipaddr_text(&addr), serve_fault_text(is.fault));
	else if (is.role == SERVE_BACKEND)
		log_warn("this node cannot be the director of %s: %s", ipaddr_text(&addr),
			 serve_fault_text(is.fault));
	else
		log_notice("this node may serve %s and be its director again", ipaddr_text(&addr));
}

void serve_update(struct serve *s, const struct vip *v, enum serve_hooks hooks)
{
	struct datapath *dp = s->dp;
	struct own *own = &s->own[v->value.index];
	struct serve_input in = {.hooks = hooks, .now_ms = uv_now(dp->netd->loop)};
	struct serve_node self = {.number = datapath_own_node_number(dp)};
	struct reach_results results = reach_results_of(dp, v);
	bool is_missed = false;

	if (own->since_ms != v->value.since_ms) {
		*own = (struct own){v->value.since_ms, .entry = serve_entry_get(dp, v, self.number)};
		own->memory = serve_resume(own->entry.state, in.now_ms);
	}
	if (own->gave_up != has_given_up(dp, v, self.number)) {
		own->gave_up = !own->gave_up;
		datapath_schedule_vip_check(dp); /* the node is a default responder only while it serves */
	}
	/* A link that is slow to come up for a new VIP has not failed, so the node may become the first director. */
	own->had_link |= v->exposed && v->link.running;
	if (!own->had_link && v->link_lost && own->entry.state.role == SERVE_ALL)
		return;
	self.role = own->entry.state.role;
	self.tests = results.tests;
	in.passes = results.passes;
	in.found = v->link_lost ? (struct serve_state){SERVE_NOTHING, FAULT_LINK}
				: judge(s, v, &self, &is_missed);
	own->entry = (struct serve_entry){serve_settle(&own->memory, &in), .misses = self.tests.misses,
					  .passed = self.tests.passed};
	if (is_missed || !node_set_is_empty(&self.tests.misses))
		own->entry.outside = self.tests.outside;
	log_change(v, self.role, own->entry.state);
}

static bool is_cut_off(struct serve_state state)
{
	return state.role == SERVE_NOTHING && state.fault && state.fault != FAULT_RECOVERING;
}

/* A node that has also lost its lease publishes nothing, so the history has that outage only once. */
static void add_event(struct datapath *dp, struct kddm_batch *b, const struct vip *v, struct serve_state is)
{
	const uint32_t self = datapath_own_node_number(dp);
	const struct serve_state was = serve_entry_get(dp, v, self).state;
	const struct ipaddr addr = vip_ip_address(v);

	if (is_cut_off(is) != is_cut_off(was))
		history_add(b, &(struct event){.important = !member_node_refuses_apps(dp->netd->member, self),
					       .type = "vip",
					       .object = ipaddr_text(&addr),
					       .event = is_cut_off(is) ? "unreachable" : "reachable",
					       .node = datapath_node_name(dp, self),
					       .cause = is_cut_off(is) ? serve_fault_text(is.fault)
								       : "the fault has ended"});
}

bool serve_publish(const struct serve *s, struct kddm_batch *b, const struct vip *v)
{
	struct datapath *dp = s->dp;
	const struct serve_entry *e = &s->own[v->value.index].entry;
	struct fault_entry fault = reach_results_of(dp, v).fault;

	add_event(dp, b, v, e->state);
	if (v->link_lost)
		fault = (struct fault_entry){FAULT_LINK, "the interface has no link"};
	return (fault_entry_put(dp, b, v, fault.fault ? &fault : nullptr) > 0) |
	       (serve_entry_put(dp, b, v, e) > 0);
}

/* Every other state ends, or is confirmed, after some time. */
static void on_tick(void *arg)
{
	struct serve *s = arg;

	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (s->dp->vips[i].used && s->own[i].entry.state.role != SERVE_ALL)
			director_schedule_selection(s->dp);
}

struct serve *serve_new(struct datapath *dp)
{
	struct serve *s = must(calloc(1, sizeof(*s)));

	s->dp = dp;
	s->tick = (struct beat){.every_ms = TICK_MS, .due = on_tick, .arg = s};
	beat_start(&s->tick);
	return s;
}

void serve_free(struct serve *s)
{
	if (s)
		beat_stop(&s->tick);
	free(s);
}
