// SPDX-License-Identifier: GPL-2.0
#include "serve.h"

#include "userland/netd/ctl/affected.h"
#include "userland/netd/datapath/datapath_int.h"
#include "userland/netd/datapath/director/director_entries.h"

enum serve_fault serve_fault_for_clients(const struct datapath *dp, const struct vip *v, uint32_t node)
{
	struct serve_state state = serve_state_of(dp, v, node);
	enum serve_fault fault = fault_entry_get(dp, v, node).fault;

	return fault || state.role != SERVE_NOTHING || state.fault == FAULT_RECOVERING ? fault : state.fault;
}

/* Returns a serving node whose packets do not reach `node`, preferably the director, or 0. */
static uint32_t find_missed(const struct datapath *dp, const struct vip *v, uint32_t node, uint32_t director)
{
	struct serve_entry e = serve_entry_get(dp, v, node);

	if (node_set_has(&e.misses, director))
		return director;
	for (uint32_t other = 1; other <= NODES_MAX; other++)
		if (node_set_has(&e.misses, other) && serve_state_of(dp, v, other).role != SERVE_NOTHING)
			return other;
	return 0;
}

/* Appends the applications that have ports of the VIP on one of the nodes. `other` may be 0. */
static json_t *with_apps(const struct datapath *dp, const struct vip *v, uint32_t node, uint32_t other,
			 json_t *text)
{
	json_auto_t *apps = json_object();
	const struct kddm_object *obj;
	struct port_claim_record claim;

	kddm_for_each(dp->netd->sets.ports, obj)
	{
		const struct port_claim_key *k = obj->key;

		if (k->vip != v->value.index || !obj->owner || (obj->owner != node && obj->owner != other))
			continue;
		tables_copy_value_zero_padded(obj, &claim, sizeof(claim));
		if (!(claim.flags & PORT_RING) && *claim.app)
			json_object_setn_new(apps, claim.app, strnlen(claim.app, sizeof(claim.app)),
					     json_null());
	}
	return problem_text_append_affected_apps(text, apps);
}

static json_t *problem(const char *severity, enum serve_fault fault, json_t *text)
{
	return json_pack("{ss,so,ss}", "severity", severity, "problem", text, "remedy",
			 serve_fault_remedy(fault));
}

/* Returns the node's gravest problem, or NULL. The director's failing hooks are reported from the first failure. */
static json_t *problem_of(const struct datapath *dp, const struct vip *v, const struct node_info *info)
{
	uint32_t director = director_is_used_by_vip(dp, v) ? director_entry_get(dp, v).node : 0;
	enum serve_fault fault = serve_fault_for_clients(dp, v, info->number);
	struct fault_entry entry = fault_entry_get(dp, v, info->number);
	struct serve_state state = serve_state_of(dp, v, info->number);
	uint32_t missed = find_missed(dp, v, info->number, director);
	struct ipaddr addr = vip_ip_address(v);
	const char *vip = ipaddr_text(&addr);

	if (fault)
		return problem("error", fault,
			       with_apps(dp, v, info->number, 0,
					 json_sprintf("clients %s reach %s on node %s: %s",
						      serve_fault_certainty(fault), vip, info->name,
						      entry.fault ? entry.text : serve_fault_text(fault))));
	if (state.role == SERVE_NOTHING && state.fault)
		return problem("warning", state.fault,
			       json_sprintf("node %s does not serve %s yet: %s", info->name, vip,
					    serve_fault_text(state.fault)));
	if (missed)
		return problem(missed == director ? "error" : "warning", FAULT_PEER,
			       with_apps(dp, v, info->number, missed,
					 json_sprintf("node %s gets no test packets for %s from %s %s",
						      info->name, vip,
						      missed == director ? "the director" : "node",
						      datapath_node_name(dp, missed))));
	if (state.role == SERVE_BACKEND && info->number != director)
		return problem("warning", state.fault,
			       json_sprintf("node %s cannot be the director of %s: %s", info->name, vip,
					    serve_fault_text(state.fault)));
	return nullptr;
}

/* Returns the number of problems. `list` may be NULL. */
static int list_problems(const struct datapath *dp, const struct vip *v, json_t *list)
{
	const struct kddm_object *obj;
	int n = 0;

	kddm_for_each(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		json_t *found = problem_of(dp, v, obj->value);

		n += found != nullptr;
		json_array_append_new(list, found);
	}
	return n;
}

bool serve_vip_has_problem(const struct datapath *dp, const struct vip *v)
{
	return list_problems(dp, v, nullptr) > 0;
}

void serve_append_status_problems(const struct datapath *dp, json_t *list)
{
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (dp->vips[i].used)
			list_problems(dp, &dp->vips[i], list);
}

void serve_add_fields_to_node_json(const struct datapath *dp, const struct vip *v, uint32_t node, json_t *o)
{
	struct serve_state state = serve_state_of(dp, v, node);

	json_object_set_new(o, "can_serve", json_boolean(state.role != SERVE_NOTHING));
	json_object_set_new(o, "can_direct", json_boolean(state.role < SERVE_BACKEND));
	json_object_set_new(o, "cause", json_string(serve_fault_name(state.fault)));
}
