// SPDX-License-Identifier: GPL-2.0
/*
 * Only a migration moves a --data directory. For a service that is not running, netctl therefore migrates a courier: an
 * idle application that has the service's name, directories, image file and rules.
 */
#include <unistd.h>

#include "services.h"
#include "userland/netd/services/files/undeclared.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/ask.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/system/loop/spawn.h"
#include "userland/netd/membership/state/member_shutdown.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/tables/records/kept_table.h"
#include "userland/netd/tables/stamp_age.h"
#include "userland/lib/proto/options/option_words.h"

#define START_MS     90000
#define POLL_MS	     500
#define COURIER_TIME "36500d"
#define HOLD_IMAGE   "exec sleep " COURIER_TIME " 3<$0"
#define IDLE_MS	     60000

static struct netd *netd;

static bool has_directories(const struct kddm_object *service)
{
	const struct service_record *v = service ? service->value : nullptr;

	return v && service_object_is_definition(service) && v->goal != SERVICE_DELETE &&
	       v->flags & SERVICE_DATA;
}

/* The target may be unable to import the service's image. A migration copies each open file of the file store. */
static json_t *courier_command(struct netd *n, const char *name)
{
	json_auto_t *kept = service_state_table_get(&n->sets, name);
	const char *image = field_text(json_object_get(kept, "image"), "file");

	return access(image, F_OK) == 0 ? json_pack("[ssss]", "sh", "-c", HOLD_IMAGE, image)
					: json_pack("[ss]", "sleep", COURIER_TIME);
}

static char *courier_definition(struct netd *n, const struct kddm_object *service, const char *name)
{
	const struct service_record v = service_state_get_record_with_saved_rules(n, service, name);
	json_auto_t *definition = service_parse_definition(service);
	json_auto_t *courier = json_pack("{s[] so sb s{so}}", "options", "command", courier_command(n, name),
					 SERVICE_COURIER, true, "kept", "rules", app_rules_json(&v.rules));
	json_t *dir;
	size_t i;

	json_array_foreach(json_object_get(definition, "data"), i, dir) json_array_append_new(
		json_object_get(courier, "options"), json_sprintf("--data=%s", json_string_value(dir) ?: ""));
	each_option_use(use, definition)
		if (!strcmp(use.name, "accept") && use.value)
			json_array_append_new(json_object_get(courier, "options"),
					      json_sprintf("--accept=%s", use.value));
	return json_dumps(courier, JSON_COMPACT);
}

static void on_started(void *call, const struct spawn_result *result)
{
	if (netd->apps)
		peer_call_send_reply(call, result->failure ? answer_error("see `netctl data`",
									  "cannot move the data: %s",
									  service_failure(result->output))
							   : ENCODE(courier_reply, .carried = true));
}

static void peer_carry(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const char *name = DECODE(courier_request, request).name ?: "";
	const struct kddm_object *service = service_find(&netd->sets, name);
	_free_ char *definition = has_directories(service) ? courier_definition(netd, service, name)
							   : nullptr;
	const struct spawn_options run = {.argv = (char *[]){"ssi-run", SERVICE_START_OPTION, (char *)name,
							     nullptr},
					  .input = definition,
					  .output = SPAWN_CAPTURE,
					  .limit_ms = START_MS,
					  .done = on_started,
					  .arg = call};

	if (!definition || spawn_child_process(netd->loop, &run, nullptr) < 0)
		peer_call_send_reply(call, answer_error_of(KIND_BUSY, "try again",
							   "cannot start moving the data of %s", name));
}

static bool is_courier(struct supervisor *k)
{
	return field_true(json_object_get(supervisor_get_status_json(k), "settings"), SERVICE_COURIER);
}

static void peer_end(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(netd->apps),
							    DECODE(courier_request, request).name ?: "");

	if (is_courier(k))
		supervisor_send_request(k, REQUEST(stop), -1, SUPERVISOR_MS, supervisor_ignore_reply,
					nullptr);
	peer_call_send_reply(call, json_object());
}

static void ctl_end(void *arg, struct ctl_request *r, json_t *args)
{
	struct app_record app;

	if (tables_read_app_record(&netd->sets, DECODE(courier_request, args).name ?: "", &app, nullptr) &&
	    !(app.flags & APP_SERVICE))
		ask_node(netd, r, app.node, "service-carry-end", json_incref(args), ASK_MS);
	else
		ctl_reply_ok(r, nullptr);
}

/* The result is empty unless the name is that of a service with directories that is not running. */
static void ctl_carry(void *arg, struct ctl_request *r, json_t *args)
{
	const char *name = DECODE(courier_request, args).name ?: "";
	const struct kddm_object *service = service_find(&netd->sets, name);
	const uint32_t node = has_directories(service) &&
					      !tables_read_app_record(&netd->sets, name, nullptr, nullptr)
				      ? service_node_required_by_data(netd, service)
				      : 0;

	if (!node)
		ctl_reply_ok(r, nullptr);
	else if (member_cluster_is_shut_down(netd->member))
		ctl_fail(r, CTL_FAILED, "run `netctl shutdown --cancel` first",
			 "%s: its data cannot move while the cluster is shut down", name);
	else if (!member_node_is_alive(netd->member, node))
		ctl_fail(r, CTL_FAILED, "start that node, or see `netctl data revert --help`",
			 "%s: its data is on node %s, which is not up", name,
			 member_node_name(netd->member, node));
	else if (undeclared_find_node(netd, service))
		ctl_fail(r, CTL_FAILED, "declare them as `netctl status` says",
			 "%s: its undeclared files would stay behind", name);
	else
		ask_node(netd, r, node, "service-carry", json_incref(args), START_MS + ASK_MS);
}

bool app_may_be_data_move_placeholder(const struct app_record *app)
{
	return !strcmp(app->cmd, "sleep " COURIER_TIME) || strstr(app->cmd, HOLD_IMAGE);
}

bool data_move_placeholder_is_done_or_idle(struct netd *n, const char *name, const struct app_record *app)
{
	const uint64_t used_ms = app->moved_ms ?: app->since_ms;

	if (!is_courier(supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), name)))
		return false;
	services_schedule_reconcile(POLL_MS);
	return !tables_read_migration_record(&n->sets, name, nullptr, nullptr) &&
	       (app->node != app->origin || stamp_age_ms(used_ms) >= IDLE_MS);
}

bool services_refuse_leave_if_node_has_data(struct netd *n, struct ctl_request *r, uint32_t node)
{
	const struct kddm_object *obj;

	kddm_for_each(n->sets.services, obj)
	{
		if (!node || !service_object_is_definition(obj) ||
		    (undeclared_find_node(n, obj) != node &&
		     (!has_directories(obj) || service_node_required_by_data(n, obj) != node)))
			continue;
		ctl_fail(
			r, CTL_FAILED,
			member_node_is_alive(n->member, node)
				? "run `netctl drain` first and follow its notes, or use --force to give the "
				  "data up"
				: "start the node, return to an old copy with `netctl data revert`, or use "
				  "--force",
			"node %s has the only current data of service %.*s",
			member_node_name(n->member, node), (int)obj->key_len, (const char *)obj->key);
		return true;
	}
	return false;
}

int data_move_placeholder_commands_register(struct netd *n)
{
	netd = n;
	ctl_register_command(n->ctl, "service-carry", CTL_ROOT | CTL_MEMBER | CTL_OFTEN, ctl_carry, n);
	ctl_register_command(n->ctl, "service-carry-end", CTL_ROOT | CTL_MEMBER | CTL_OFTEN, ctl_end, n);
	return peer_register_call_handler(n->peers, "service-carry", peer_carry, n)
		       ?: peer_register_call_handler(n->peers, "service-carry-end", peer_end, n);
}
