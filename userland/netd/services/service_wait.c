// SPDX-License-Identifier: GPL-2.0
/* Watches the local tables for the result of a command. The change remains if the client disconnects. */
#include "command.h"
#include "userland/netd/services/files/node_files.h"
#include "service_report.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/options/app_health.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/member.h"

static struct service_command *waiting;

static void end_wait(struct service_command *c)
{
	struct service_command **p = &waiting;

	while (*p && *p != c)
		p = &(*p)->next;
	if (*p)
		*p = c->next;
	service_command_free(c);
}

static void add_unless_empty(json_t *row, const char *key, json_t *list)
{
	if (json_array_size(list))
		json_object_set(row, key, list);
	json_decref(list);
}

static void send_note(struct service_command *c, const char *text)
{
	if (!strncmp(c->note, text, sizeof(c->note) - 1))
		return;
	snprintf(c->note, sizeof(c->note), "%s", text);
	ctl_send_event_to_client(c->request, json_pack("{ss}", "user_note", text));
}

static void note_failing_check(struct service_command *c)
{
	for (unsigned int i = 0; i < c->wanted.instances; i++) {
		const struct kddm_object *obj = service_find_instance(&c->netd->sets, c->name, i);
		const struct service_instance_record *v = obj ? obj->value : nullptr;
		json_auto_t *why = nullptr, *text = nullptr;
		struct app_record app;

		if (v && tables_read_app_record(&c->netd->sets, v->app, &app, nullptr))
			why = app_health_failure_reason_to_json(&app);
		if (!why)
			continue;
		text = json_sprintf("%s on %s %s its health check: %s", v->app,
				    member_node_name(c->netd->member, app.node),
				    v->state == INSTANCE_STARTING ? "is starting, and has not yet passed"
								  : "is failing",
				    json_string_value(why));
		send_note(c, json_string_value(text) ?: "");
		return;
	}
}

static void answer(void *arg)
{
	struct service_command *c = arg;
	const struct kddm_object *service = service_find(&c->netd->sets, c->name);
	json_t *row = service ? service_to_json(c->netd, service)
			      : json_pack("{ss ss}", "service", c->name, "state", "deleted");
	json_auto_t *affected = c->wanted.goal == SERVICE_RUN
					? json_object()
					: service_deps_list_dependents(c->netd, c->name);
	json_t *dependents = json_array(), *unused;
	const char *name;

	json_object_foreach(affected, name, unused)
	{
		if (service_has_instance_at_or_above_index(c->netd, name, 0))
			json_array_append_new(dependents, json_string(name));
	}
	json_object_set(affected, c->name, json_true());
	add_unless_empty(row, "dependents", dependents);
	add_unless_empty(row, "killed", service_stop_timeout_log_list_since(c->kills, affected));
	json_object_set_new(row, "changed", json_boolean(c->changed));
	if (c->args.no_wait)
		ctl_reply_ok(c->request, row);
	else
		service_reply_after_proxies(c->request, row);
	end_wait(c);
}

enum outcome { OUTCOME_OPEN, OUTCOME_DONE, OUTCOME_FAILED };

/* A failure ends the wait at once. An instance that cannot start or restart ends it when no other is on its way. */
static enum outcome start_outcome(struct service_command *c, const struct service_record *service,
				  const struct service_instance_record **failed)
{
	bool open = service_has_instance_at_or_above_index(c->netd, c->name, service->instances),
	     restarts = false, is_blocked = false;
	const enum order order = service_deps_check_can_start(c->netd, c->name, nullptr);

	for (unsigned int i = 0; i < service->instances; i++) {
		const struct kddm_object *obj = service_find_instance(&c->netd->sets, c->name, i);
		const struct service_instance_record *v = obj ? obj->value : nullptr;
		const bool current = v && v->serial >= c->wanted.serial;

		if (v && v->state == INSTANCE_RUNNING && order != ORDER_HALT &&
		    !(current && *v->waits && instance_is_outdated(service, v))) {
			restarts |= instance_is_outdated(service, v);
		} else if (current && *v->waits && (!v->ordered || order > ORDER_SOON)) {
			*failed = v;
			is_blocked |= !instance_is_outdated(service, v);
		} else if (current && v->failures && !*v->waits && v->state != INSTANCE_RUNNING) {
			*failed = v;
			return OUTCOME_FAILED;
		} else {
			open = true;
		}
	}
	if (open || (restarts && !is_blocked))
		return OUTCOME_OPEN;
	return *failed ? OUTCOME_FAILED : OUTCOME_DONE;
}

static void fail_start(struct service_command *c, const struct service_instance_record *v)
{
	_free_ char *why = service_describe_instance_failure(c->netd, v);
	json_auto_t *own = json_pack("{sb}", c->name, true),
		    *kills = service_stop_timeout_log_list_since(c->kills, own);
	const char *kill = json_string_value(json_array_get(kills, 0));
	json_auto_t *for_files = service_remedy_for_undeclared_wait(c->name, v);
	const bool may_return = c->verb == VERB_ADD && c->has_previous;
	char remedy[2 * APP_NAME_MAX + 128];

	snprintf(remedy, sizeof(remedy),
		 "the cluster keeps trying until `netctl service %s %s`; see `netctl service show %s`",
		 may_return ? "rollback" : "stop", c->name, c->name);
	if (c->args.takeover) /* netctl undoes the change */
		snprintf(remedy, sizeof(remedy), "see `journalctl -t %s` on that node", c->name);
	ctl_fail(c->request, CTL_FAILED, json_string_value(for_files) ?: remedy, "service %s %s%s%s",
		 *v->app ? v->app : c->name, why ?: "failed", kill ? "; before that, " : "", kill ?: "");
	end_wait(c);
}

/* Returns what another command has done to the service that makes this one pointless, or NULL. */
static const char *interference(struct service_command *c, const struct kddm_object *obj)
{
	const struct service_record *now = obj ? obj->value : nullptr;
	const enum service_goal goal = now ? now->goal : SERVICE_DELETE;
	json_auto_t *definition = nullptr;

	if (goal != c->wanted.goal)
		return goal == SERVICE_RUN ? "started" : goal == SERVICE_STOP ? "stopped" : "deleted";
	if (!now || now->serial == c->wanted.serial)
		return nullptr;
	if (!c->definition)
		return c->verb == VERB_RESTART && generation_of_process(now->generation) <
							  generation_of_process(c->wanted.generation)
			       ? "rolled back"
			       : nullptr;
	definition = service_parse_definition(obj);
	return json_equal(definition, c->definition) && now->instances == c->wanted.instances ? nullptr
											      : "changed";
}

/* With "patience_ms", which may be 0 for no limit, the caller evaluates the state of the service itself. */
static void settle(struct service_command *c)
{
	const struct kddm_object *obj = service_find(&c->netd->sets, c->name);
	const bool patience = c->args.patience_ms.given;
	const uint64_t limit_ms = (uint64_t)c->args.patience_ms.value;
	const struct service_instance_record *failed = nullptr;
	const char *other = interference(c, obj);
	enum outcome outcome;

	if (other) {
		ctl_fail(c->request, CTL_FAILED, "see `netctl services`",
			 "service %s was %s by another command meanwhile", c->name, other);
		end_wait(c);
		return;
	}
	if (c->wanted.goal == SERVICE_RUN)
		outcome = start_outcome(c, obj->value, &failed);
	else if (c->wanted.goal == SERVICE_DELETE
			 ? obj != nullptr
			 : service_has_instance_at_or_above_index(c->netd, c->name, 0) ||
				   service_deps_has_running_dependents(c->netd, c->name))
		outcome = OUTCOME_OPEN;
	else
		outcome = OUTCOME_DONE;
	if (outcome == OUTCOME_DONE && c->verb == VERB_ADD && c->changed && !c->has_previous && !patience &&
	    !kddm_count_objects(c->netd->sets.vips))
		send_note(c, "the cluster has no VIP, so clients cannot follow a service to another node; "
			     "add one with `netctl vip add ADDR/LEN`");
	if (outcome == OUTCOME_FAILED && !patience)
		fail_start(c, failed);
	else if (outcome != OUTCOME_OPEN || (limit_ms && uv_now(c->netd->loop) - c->begun_ms >= limit_ms))
		answer(c);
	else if (c->wanted.goal == SERVICE_RUN)
		note_failing_check(c);
}

void service_reply_to_finished_commands(struct netd *n)
{
	for (struct service_command *c = waiting, *next; c; c = next) {
		next = c->next;
		services_schedule_reconcile(NO_QUORUM_MS / 10);
		if (member_get_own_status(n->member) == MEMBER_LIVE) {
			c->live_ms = uv_now(n->loop);
			settle(c);
		} else if (uv_now(n->loop) - c->live_ms >= NO_QUORUM_MS) {
			ctl_fail(c->request, CTL_NO_QUORUM, "see `netctl status`",
				 "service %s: the change is stored, but this node has lost its quorum",
				 c->name);
			end_wait(c);
		}
	}
}

void service_command_reply_when_finished(struct service_command *c)
{
	if (c->args.no_wait) {
		answer(c);
		return;
	}
	c->live_ms = uv_now(c->netd->loop);
	c->next = waiting;
	waiting = c;
	services_schedule_reconcile(0);
	ctl_set_disconnect_callback(c->request, answer, c);
}

void service_fail_waiting_commands(void)
{
	while (waiting) {
		ctl_fail(waiting->request, CTL_NO_NETD, "see `netctl services`",
			 "service %s: the change is stored, but netd is shutting down", waiting->name);
		end_wait(waiting);
	}
}
