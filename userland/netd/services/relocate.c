// SPDX-License-Identifier: GPL-2.0
/*
 * Stops an instance that cannot migrate, for `netctl drain --allow-restart`. Its drained node does not start it again, so
 * the leader assigns another one. The instance is stopped only after a trial of its definition has passed on such a node.
 */
#include <stdio.h>

#include "userland/netd/services/files/undeclared.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/ctl/ctl_note.h"
#include "userland/netd/history/history.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/placement/place.h"
#include "userland/netd/tables/engine/kddm_note.h"

struct relocation {
	struct netd *netd;
	struct ctl_request *request;
	struct service_relocate_arguments args; /* holds a reference to its member `json` */
	const char *app;
	struct service_instance instance;
	const struct kddm_object *service; /* valid until control returns to the loop */
	uint32_t source, target;
	bool has_data;
	bool has_failed[NODES_MAX + 1]; /* the trial */
	char failure[2 * WHY_SIZE];	/* of the last trial */
};

static void choose(struct relocation *r);

static void finish(struct relocation *r)
{
	json_decref(r->args.json);
	free(r);
}

static void refuse(struct relocation *r, enum error_kind kind, const char *remedy, const char *why)
{
	ctl_fail(r->request, kind, remedy, "%s", why);
	finish(r);
}

static void succeed(struct relocation *r)
{
	ctl_reply_ok(r->request,
		     json_pack("[{ss ss sb}]", "service", r->instance.service, "node",
			       member_node_name(r->netd->member, r->target), "has_data", r->has_data));
	finish(r);
}

static bool find_instance(struct relocation *r)
{
	const struct kddm_object *obj;

	kddm_for_each(r->netd->sets.services, obj)
	{
		if (service_object_is_definition(obj) ||
		    strcmp(((const struct service_instance_record *)obj->value)->app, r->app))
			continue;
		service_name_from_key(obj, r->instance.service);
		r->instance.version = obj->version;
		r->instance.value = *(const struct service_instance_record *)obj->value;
		r->source = obj->owner;
		r->service = service_find(&r->netd->sets, r->instance.service);
		return r->service;
	}
	return false;
}

/* Each step reads the tables again. Returns false after ending the request. */
static bool may_continue(struct relocation *r)
{
	struct service_record v;
	struct app_status app;

	if (!r->netd->datapath) {
		refuse(r, KIND_FAILED, REMEDY_NETD_STOPS, "netd is shutting down");
		return false;
	}
	app = app_status(r->netd, r->app);
	if (!app.holds_name || !(app.record.flags & APP_SERVICE) || !find_instance(r)) {
		ctl_reply_ok(r->request, nullptr);
		finish(r);
		return false;
	}
	v = service_state_get_record_with_saved_rules(r->netd, r->service, r->app);
	r->has_data = v.flags & SERVICE_DATA;
	if (app.state == APP_IS_FROZEN)
		refuse(r, KIND_FAILED, "run `netctl thaw` first", "the application is frozen");
	else if (app.state != APP_IS_RUNNING || app.node != r->source ||
		 !instance_should_be_running(&v, r->instance.value.index))
		refuse(r, KIND_BUSY, "drain the node again",
		       "the service is starting, stopping or migrating");
	else if (v.flags & (SERVICE_DATA | SERVICE_VOLUME) && v.rules.move == RULE_MOVE_NEVER)
		refuse(r, KIND_FAILED, "change that rule with `netctl service set`",
		       "the rule --move never keeps its data on the node");
	else if (undeclared_find_node(r->netd, r->service))
		refuse(r, KIND_FAILED, "declare them as `netctl status` says",
		       "its undeclared files would stay behind");
	else if (!r->args.dry_run && !member_node_is_drained(r->netd->member, r->source))
		refuse(r, KIND_FAILED, "drain the node again", "the node is no longer drained");
	else
		return true;
	return false;
}

/* ---- the stop ---- */

static void on_written(void *arg, const struct kddm_batch_result *result)
{
	struct relocation *r = arg;

	if (!kddm_result_error(result)) {
		succeed(r);
		return;
	}
	ctl_reply_table_write_error(r->request, kddm_result_error(result), r->app);
	finish(r);
}

static void stop_instance(struct relocation *r)
{
	struct netd *n = r->netd;
	struct kddm_batch *b = kddm_batch_new(n->kddm, true);
	struct service_instance_record v = r->instance.value;
	json_auto_t *note = json_pack("{sb}", "relocation", true);
	char key[INSTANCE_KEY_SIZE], detail[EVENT_TEXT_SIZE];

	kddm_batch_set_note(b, note);
	instance_mark_stopping(&v, (uint64_t)realtime_ms());
	for (uint32_t node = 1; node <= NODES_MAX; node++)
		v.failed_on |= r->has_failed[node] ? instance_failed_node_mask_bit(node) : 0;
	service_format_instance_key(r->instance.service, v.index, key);
	kddm_require(b, kddm_put(b, n->sets.services, key, strlen(key), &v, sizeof(v), r->instance.version));
	rolling_restart_batch_add_backend_drain(n, b, &r->instance, r->service->value);
	snprintf(detail, sizeof(detail), "on another node, because it cannot migrate: %s",
		 r->args.reason ?: "");
	history_add(b, &(struct event){.group = EVENTS_COMMAND,
				       .type = "service",
				       .object = r->app,
				       .event = "restart",
				       .node = member_node_name(n->member, r->source),
				       .actor = ctl_request_actor(r->request),
				       .cause = "netctl drain",
				       .detail = detail});
	kddm_batch_submit(b, on_written, r);
}

/* ---- the search for a node ---- */

static void on_tried(void *arg, int status, json_t *answer)
{
	const char *failure = status < 0 ? "the node does not respond"
					 : DECODE(service_try_reply, answer).failure;
	struct relocation *r = arg;

	if (!may_continue(r))
		return;
	if (failure) {
		snprintf(r->failure, sizeof(r->failure), "on %s, %s",
			 member_node_name(r->netd->member, r->target), failure);
		r->has_failed[r->target] = true;
		choose(r);
	} else if (r->args.dry_run) {
		succeed(r);
	} else {
		stop_instance(r);
	}
}

static char *trial_input(const struct relocation *r)
{
	_free_ char *text = service_state_build_launch_input(r->netd, r->service, r->app);
	json_auto_t *input = json_loads(text, 0, nullptr);

	json_object_set_new(input, SERVICE_DATA_FOLLOWS, json_true());
	return must(json_dumps(input, JSON_COMPACT));
}

static void on_chosen(void *arg, uint32_t node, enum plan_outcome outcome, const char *reason)
{
	struct relocation *r = arg;
	_free_ char *definition = nullptr;
	json_auto_t *request = nullptr;

	if (!may_continue(r))
		return;
	r->target = node;
	if (!node) {
		refuse(r, KIND_FAILED, "prepare another node that its rules permit",
		       *r->failure ? r->failure : "no other node can start it");
	} else if (r->args.dry_run && r->args.no_trial) {
		succeed(r);
	} else {
		definition = trial_input(r);
		request = ENCODE(service_try_request, .app = r->app, .definition = definition);
		peer_call(r->netd->peers, node, "service-try", request, TRIAL_MS, on_tried, r);
	}
}

static void close_unsuitable(void *arg, struct placement_snapshot *p)
{
	struct relocation *r = arg;
	const bool exists = find_instance(r);

	for (struct placement_node *node = p->nodes; node < p->nodes + p->n_nodes; node++)
		node->closed =
			node->closed || !exists || node->number == r->source || r->has_failed[node->number] ||
			!instance_may_relocate_to_node(r->netd, &r->instance, r->service, node->number);
}

static void choose(struct relocation *r)
{
	struct app_rules rules = service_state_get_record_with_saved_rules(r->netd, r->service, r->app).rules;

	*rules.apart = '\0'; /* close_unsuitable() knows when this rule may be broken */
	placement_choose_node_by_policy_or_planner(r->netd,
						   &(struct placement_query){.app = r->instance.service,
									     .rules = &rules,
									     .occasion = RULES_START,
									     .age_ms = PLACE_START_AGE_MS,
									     .adjust = close_unsuitable,
									     .done = on_chosen,
									     .arg = r});
}

static void ctl_relocate(void *arg, struct ctl_request *request, json_t *args)
{
	struct relocation *r = must(malloc(sizeof(*r)));

	*r = (struct relocation){.netd = arg,
				 .request = request,
				 .args = DECODE(service_relocate_arguments, json_incref(args))};
	r->app = r->args.app ?: "";
	if (may_continue(r))
		choose(r);
}

void service_relocate_command_register(struct netd *n)
{
	ctl_register_command(n->ctl, "service-relocate", CTL_ROOT | CTL_MEMBER | CTL_QUORUM | CTL_OFTEN,
			     ctl_relocate, n);
}
