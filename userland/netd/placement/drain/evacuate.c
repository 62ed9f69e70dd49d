// SPDX-License-Identifier: GPL-2.0
/*
 * A cycle handles the affected applications one at a time. Each is migrated if its rules allow automatic
 * migrations. Otherwise, or if no node takes it, it is terminated, provided that it is a service that can start
 * on a node that serves its VIPs. Nothing flaps: a cycle starts only after other nodes have been better off for a
 * while, they are the only targets, and no application returns after a repair.
 */
#include "evacuate.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "userland/netd/placement/place.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/options/constraints.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/datapath/serve/serve.h"
#include "userland/netd/system/loop/beat.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/migration/migration_int.h"
#include "userland/netd/tables/records/service_table.h"
#include "userland/netd/volumes/volumes.h"
#include "userland/netd/history/history.h"

#define CHECK_MS     500
#define HOLD_DOWN_MS 3000  /* a link that renegotiates is back by then */
#define REPEAT_MS    30000 /* the longest wait between cycles */
#define TARGETS	     4	   /* further refusals are unlikely to depend on the target */

static struct {
	struct beat check;
	uint64_t due_ms; /* uv_now() of the next cycle; 0 while no VIP is cut off */
	unsigned int wait_ms;
	json_t *handled; /* {APP: true} during a cycle, otherwise NULL */
	char app[APP_NAME_MAX];
	uint32_t tried[TARGETS];
	size_t n_tried;
	evacuate_holder_fn *find_holder;
} evacuation;

static void next_app(struct netd *n);

/* Returns why this node cannot serve one of the VIPs. The applications stay on a node that is recovering. */
static enum serve_fault cut_off(struct netd *n, uint32_t vips)
{
	enum serve_fault fault =
		serve_reason_for_giving_up(n->datapath, member_own_node_number(n->member), vips);

	return member_get_own_status(n->member) == MEMBER_LIVE && fault != FAULT_RECOVERING ? fault
											    : FAULT_NONE;
}

static enum serve_fault fault_of_app(struct netd *n, const char *app)
{
	return cut_off(n, vip_mask_used_by_app(n->datapath, app));
}

/* Every step checks this again, because the fault may have ended meanwhile. */
static bool is_affected(struct netd *n, const char *app, struct app_record *v)
{
	const struct app_status status = app_status(n, app);

	*v = status.record;
	return status.state == APP_IS_RUNNING && status.node == member_own_node_number(n->member) &&
	       (!status.migration_step || status.migration_step == MOVE_ABORTED) && fault_of_app(n, app);
}

static bool can_serve(struct netd *n, uint32_t node)
{
	return !(vip_mask_used_by_app(n->datapath, evacuation.app) &
		 ~vip_mask_served_by_node(n->datapath, node));
}

/* ---- failover ---- */

void evacuate_set_holder_query(evacuate_holder_fn *find_holder)
{
	evacuation.find_holder = find_holder;
}

/* The cluster starts a service on another node, unless its data or its undeclared files are here. */
static bool service_can_fail_over(struct netd *n, const struct app_record *v)
{
	const struct kddm_object *service = service_find(&n->sets, evacuation.app);
	const struct volume_table_record *volume =
		volume_record_of_object(volume_find_by_app(&n->sets, evacuation.app));
	const struct kddm_object *obj;

	if (member_failover_off_ms(n->member) || !(v->flags & APP_SERVICE) || !service ||
	    ((const struct service_record *)service->value)->flags & SERVICE_DATA ||
	    evacuation.find_holder(n, service))
		return false;
	kddm_for_each(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *node = obj->value;

		if (node_is_in_datapath(node) && !(node->flags & NODE_AWAY) && can_serve(n, node->number) &&
		    (!volume || volumes_is_available_on_node(n, volume, node->number)) &&
		    !member_node_is_drained(n->member, node->number) &&
		    app_rules_check(&v->rules, RULES_START, node->name, false) == RULES_ALLOW)
			return true;
	}
	return false;
}

static void fail_over(struct netd *n)
{
	struct supervisor *k = n->apps ? supervisors_find_by_app_name(
						 apps_get_supervisor_connections(n->apps), evacuation.app)
				       : nullptr;
	struct app_record v;
	char text[256];

	if (k && is_affected(n, evacuation.app, &v) && service_can_fail_over(n, &v)) {
		log_warn("terminating application %s, so that another node takes over", evacuation.app);
		history_record(&(struct event){
			.important = true,
			.type = v.flags & APP_SERVICE ? "service" : "app",
			.object = evacuation.app,
			.event = "failover",
			.node = member_own_node_name(n->member),
			.cause = serve_fault_text(fault_of_app(n, evacuation.app)),
			.detail = "no migration was possible; memory and connections were lost"});
		snprintf(text, sizeof(text), "%s on this node; another node takes over",
			 serve_fault_text(fault_of_app(n, evacuation.app)));
		supervisor_send_request(k, REQUEST(refuse_app, .text = text), -1, SUPERVISOR_MS,
					supervisor_ignore_reply, nullptr);
	}
	next_app(n);
}

/* ---- migration ---- */

static void try_target(struct netd *n);

static void on_migrated(void *arg, int status, json_t *answer)
{
	const char *error = field_string(answer, "error");
	struct netd *n = arg;

	if (field_true(answer, "busy") || (!status && !error)) {
		next_app(n);
		return;
	}
	log_warn("cannot migrate application %s to %s: %s", evacuation.app,
		 member_node_name(n->member, evacuation.tried[evacuation.n_tried - 1]),
		 error ?: rpc_reply_describe_failure(status, nullptr));
	try_target(n);
}

static void on_chosen(void *arg, uint32_t node, enum plan_outcome outcome, const char *reason)
{
	struct netd *n = arg;
	struct app_record v;
	json_t *request;

	if (!is_affected(n, evacuation.app, &v)) {
		next_app(n);
		return;
	}
	if (!node) {
		fail_over(n);
		return;
	}
	log_notice("migrating application %s to %s, which can serve its VIPs", evacuation.app,
		   member_node_name(n->member, node));
	evacuation.tried[evacuation.n_tried++] = node;
	request = ENCODE(move_run_request, .app = evacuation.app, .node = node,
			 .accept = service_can_fail_over(n, &v) ? ALL_LOSSES
								: 0, /* a failover would lose more */
			 .cause = serve_fault_text(fault_of_app(n, evacuation.app)));
	peer_call(n->peers, v.node, "move-run", request, MOVE_ROUND_MS, on_migrated, n);
	json_decref(request);
}

static void close_useless(void *arg, struct placement_snapshot *p)
{
	for (size_t i = 0; i < p->n_nodes; i++) {
		p->nodes[i].closed |= !can_serve(arg, p->nodes[i].number);
		for (size_t t = 0; t < evacuation.n_tried; t++)
			p->nodes[i].closed |= p->nodes[i].number == evacuation.tried[t];
	}
}

static void try_target(struct netd *n)
{
	const struct placement_query query = {.app = evacuation.app,
					      .occasion = RULES_DRAIN,
					      .adjust = close_useless,
					      .done = on_chosen,
					      .arg = n};
	struct app_record v;

	if (!is_affected(n, evacuation.app, &v))
		next_app(n);
	else if (evacuation.n_tried < TARGETS &&
		 app_rules_check(&v.rules, RULES_BALANCE, nullptr, false) == RULES_ALLOW)
		placement_choose_node_by_policy_or_planner(n, &query);
	else
		fail_over(n);
}

/* ---- cycles ---- */

static void next_app(struct netd *n)
{
	const struct kddm_object *obj;
	struct app_record v;

	kddm_for_each(n->sets.apps, obj)
	{
		tables_key_to_app_name(obj, evacuation.app);
		if (json_object_get(evacuation.handled, evacuation.app) ||
		    !is_affected(n, evacuation.app, &v))
			continue;
		json_object_set_new(evacuation.handled, evacuation.app, json_true());
		evacuation.n_tried = 0;
		try_target(n);
		return;
	}
	evacuation.wait_ms = json_object_size(evacuation.handled) ? MIN(2 * evacuation.wait_ms, REPEAT_MS)
								  : HOLD_DOWN_MS;
	evacuation.due_ms = uv_now(n->loop) + evacuation.wait_ms;
	json_decref(evacuation.handled);
	evacuation.handled = nullptr;
}

static void on_check(void *arg)
{
	struct netd *n = arg;

	if (evacuation.handled)
		return;
	if (!cut_off(n, UINT32_MAX)) {
		evacuation.due_ms = 0;
	} else if (!evacuation.due_ms) {
		evacuation.wait_ms = HOLD_DOWN_MS;
		evacuation.due_ms = uv_now(n->loop) + evacuation.wait_ms;
	} else if (uv_now(n->loop) >= evacuation.due_ms && (evacuation.handled = json_object())) {
		next_app(n);
	}
}

void evacuate_init(struct netd *n)
{
	evacuation.check = (struct beat){.every_ms = CHECK_MS, .due = on_check, .arg = n};
	beat_start(&evacuation.check);
}
