/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Builds the reply to `netctl status`: the overall health, a list of problems with remedies (worst first),
 * and the state of this node and the cluster. Runs on the event loop thread.
 */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "ctl_status.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/tested_criu.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/format.h"
#include "userland/lib/util/version.h"
#include "userland/netd/apps/options/app_health.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/apps/options/constraints.h"
#include "userland/netd/apps/failure/fence.h"
#include "userland/netd/apps/failure/suspension.h"
#include "userland/netd/apps/operations/freeze_watch.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/membership/state/member_space.h"
#include "userland/netd/migration/check/criu_version.h"
#include "userland/netd/migration/check/criu_trial.h"
#include "userland/netd/netd.h"
#include "userland/netd/placement/load/policy.h"
#include "userland/netd/tables/records/port_ring.h"
#include "userland/netd/services/service_report.h"
#include "userland/netd/shadows/report.h"
#include "userland/netd/streams/cut.h"
#include "userland/netd/streams/waiting.h"
#include "userland/netd/volumes/volumes.h"
#include "userland/netd/history/history.h"

#define FIVE_VOTERS_FROM 7 /* nodes */

/*
 * `severity` is "error", "warning" or "notice". A notice describes a planned or intended condition that
 * needs no urgent action.
 */
__attribute__((format(printf, 4, 5))) static void problem(json_t *list, const char *severity,
							  const char *remedy, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	json_array_append_new(list, json_pack("{s:s, s:o, s:s}", "severity", severity, "problem",
					      json_vsprintf(fmt, ap), "remedy", remedy));
	va_end(ap);
}

static void check_member(struct netd *n, const struct member_cluster_status *c, json_t *problems)
{
	enum member_status s = member_get_own_status(n->member);
	struct member_cluster_key_info key;

	if (c->failure)
		problem(problems, "error", c->failure_remedy, "%s", c->failure);
	member_get_cluster_key_info(n->member, &key);
	if (key.failure)
		problem(problems, "error", key.remedy, "%s", key.failure);
	if (member_awaits_tables(n->member) && !c->quorum) {
		if (!c->failure && !key.failure)
			problem(problems, "error",
				"start the other nodes, or check the network to them; if they are "
				"permanently lost, run `netctl recover`",
				"no quorum since netd started: this node has not loaded the cluster's state, "
				"so its nodes, VIPs and services are unknown");
		return;
	}
	if (s == MEMBER_JOINING && !c->failure && !key.failure)
		problem(problems, "notice", "wait; if this persists, check the network to the other nodes",
			"this node is still catching up with the cluster");
	if (s == MEMBER_FENCED && !c->failure && !key.failure) /* otherwise that failure is the cause */
		problem(problems, "error",
			"bring back the missing nodes or the network to them (`netctl nodes` shows their "
			"last known state); if they are permanently lost, run `netctl recover`",
			"no quorum as seen from this node: it holds no lease and does not respond on the "
			"VIPs, and its applications are frozen");
	else if (c->leaderless && !c->failure)
		problem(problems, "warning",
			"if this persists, bring back the missing nodes or the network to them",
			"no leader is reachable: no changes can be made, and this node stops responding on "
			"the VIPs when its lease expires");
	if (c->nodes_min > c->up && !member_awaits_tables(n->member))
		problem(problems, "warning", "start the missing nodes", "%u %s up, at least %u are expected",
			c->up, c->up == 1 ? "node is" : "nodes are", c->nodes_min);
}

static void check_node(void *arg, const struct member_node_status *node)
{
	json_t *problems = arg;
	char remedy[160];

	if (node->refusal) {
		snprintf(remedy, sizeof(remedy),
			 "upgrade netssi on that node, or remove it with `netctl leave %s`",
			 node->info->name);
		problem(problems, "warning", remedy, "node %s is refused, because its release is too old: %s",
			node->info->name, node->refusal);
		return;
	}
	if (node->info->state == NODE_UP && (node->info->flags & NODE_AWAY))
		problem(problems, "notice",
			"wait if it is restarting; otherwise run `systemctl start netd` on that node before "
			"it is declared dead",
			"netd on %s was stopped: the node keeps serving traffic for a limited time",
			node->info->name);
	else if (node->idle)
		problem(problems, "warning", "`netctl status` on that node shows the reason",
			"node %s takes no part in the data path", node->info->name);
	else if (node->suspect > 0)
		problem(problems, "warning",
			"check its power, network and netd; it is declared dead when its lease expires, "
			"unless failover is off",
			"node %s is unreachable", node->info->name);
	if (node->info->state != NODE_DEAD)
		return;
	snprintf(remedy, sizeof(remedy), "start it again, or remove it with `netctl leave %s`",
		 node->info->name);
	problem(problems, "warning", remedy, "node %s is dead", node->info->name);
}

static unsigned int count_apps_on(struct netd *n, uint32_t node)
{
	const struct kddm_object *obj;
	unsigned int count = 0;
	struct app_record v;

	kddm_for_each(n->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		count += v.node == node;
	}
	return count;
}

static void check_criu(json_t *problems)
{
	const char *version = move_criu_refused_version();
	_free_ char *remedy = version ? must_format(CRIU_UNTESTED_REMEDY, version) : nullptr;

	if (version)
		problem(problems, "warning", remedy,
			CRIU_UNTESTED_REASON ", so this node refuses migrations, checkpoints and shadows",
			version);
	else if (criu_trial_lacks_hooks())
		problem(problems, "warning", CRIU_HOOKLESS_REMEDY,
			CRIU_HOOKLESS_REASON ", so this node refuses migrations, checkpoints and shadows");
}

static void check_drained(struct netd *n, json_t *problems)
{
	const struct kddm_object *obj;
	char remedy[NODES_NAME_SIZE + 64], apps[APPS_WAITING_SIZE];

	kddm_for_each(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;
		char remaining[32] = "";
		unsigned int count;

		if (info->state == NODE_LEFT || !member_node_is_drained(n->member, info->number))
			continue;
		snprintf(remedy, sizeof(remedy), "run `netctl resume %s` when its maintenance is finished",
			 info->name);
		count = count_apps_on(n, info->number);
		if (count)
			snprintf(remaining, sizeof(remaining), ", but still has %u", count);
		problem(problems, "notice", remedy, "node %s is drained: it accepts no applications%s",
			info->name, remaining);
		if (!apps_list_restarts_awaiting_node_resume(n, info->number, apps))
			continue;
		snprintf(remedy, sizeof(remedy), "run `netctl resume %s`, or use ssi-run on another node",
			 info->name);
		problem(problems, "warning", remedy,
			"the restart of %s is waiting because node %s is drained", apps, info->name);
	}
}

static void check_policy(struct netd *n, json_t *problems)
{
	const struct kddm_object *obj;
	char text[POLICY_PROBLEM_SIZE];

	kddm_for_each(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		if (info->state == NODE_UP && placement_policy_last_error(n, info->number, text))
			problem(problems, "warning",
				"repair or remove it; `journalctl -u netd` on that node has its messages",
				POLICY_PATH " on %s %s", info->name, text);
	}
}

static void check_disks(struct netd *n, json_t *problems)
{
	const struct kddm_object *obj;

	kddm_for_each(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;
		json_auto_t *apps = data_dirs_list_apps_without_space(n, info->number);

		if (info->state == NODE_UP && member_node_disk_is_full(n->member, info->number))
			problem(problems, "warning",
				"free space there, or the node cannot store the cluster's state",
				NETD_STATE_DIR " on %s is full", info->name);
		if (info->state == NODE_UP && apps)
			problem(problems, "warning",
				"free space there, or migrate the application; `netctl data` lists the "
				"directories",
				"the file system with the data of %s on %s is full", json_string_value(apps),
				info->name);
	}
}

static void check_safety(struct netd *n, const struct member_cluster_status *c, json_t *problems)
{
	if (c->voters == 1 && c->nodes > 1)
		problem(problems, "notice",
			c->nodes > 2 ? "three nodes must be able to vote: add nodes without --no-vote, and "
				       "check `netctl set voters`"
				     : "add a third node, which may be a witness: `netctl join --witness`",
			"%s is the only voter: if it fails, the cluster loses its quorum",
			member_node_name(n->member, c->leader));
	else if (c->voters == 1)
		problem(problems, "notice",
			"add nodes: run `netctl token` here and `netctl join` on the new node",
			"the cluster has only this node and no redundancy");
	else if (c->one_death_from_loss)
		problem(problems, "warning",
			"start the dead nodes, or add nodes: run `netctl token` here and `netctl join` on "
			"the new node (with --witness if it should only vote)",
			"one more node failure would lose the quorum: %u of %u voters are up", c->voters_up,
			c->voters);
	if (c->insecure)
		problem(problems, "warning", "start netd without --insecure on all nodes",
			"the cluster's traffic is neither authenticated nor encrypted");
}

/* Advice does not affect the verdict. */
static json_t *list_advice(struct netd *n, const struct member_cluster_status *c)
{
	if (c->nodes < FIVE_VOTERS_FROM || member_get_setting_uint(n->member, "voters") >= 5)
		return json_array();
	return json_pack("[o]", json_sprintf("the loss of a majority of the %u voters freezes all %u nodes; "
					     "`netctl set voters 5` tolerates two failures at once",
					     c->voters, c->nodes));
}

/* Translate the field "for" of a pause into the term that the manual uses. */
static const char *operation_text(json_t *pause)
{
	const char *name = field_string(pause, "for") ?: "move";

	return !strcmp(name, "move") ? "migration" : !strcmp(name, "restart") ? "restore" : name;
}

/* Report applications that have been frozen for long enough that users notice. */
static void check_pauses(json_t *pauses, json_t *problems)
{
	json_t *p;
	size_t i;

	json_array_foreach(pauses, i, p)
		problem(problems, "notice", field_string(p, "remedy"),
			"%s on %s has been frozen for %lld s during a %s, waiting until %s",
			field_string(p, "app"), field_string(p, "node"), field_int(p, "ms") / 1000,
			operation_text(p), field_string(p, "until"));
}

static bool is_starting_service(struct netd *n, const struct kddm_object *app)
{
	const struct kddm_object *instance;
	char name[APP_NAME_MAX];

	tables_key_to_app_name(app, name);
	instance = service_instance_of_app(n, name);
	return instance &&
	       ((const struct service_instance_record *)instance->value)->state == INSTANCE_STARTING;
}

static void check_apps(struct netd *n, json_t *problems)
{
	const struct kddm_object *obj;
	char remedy[APP_NAME_MAX + 128];
	struct app_record v;
	bool is_starting;
	json_t *why;

	kddm_for_each(n->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (!(v.flags & APP_FAILING) || !(v.flags & APP_CHECKED))
			continue;
		why = app_health_failure_reason_to_json(&v);
		snprintf(remedy, sizeof(remedy), "see `netctl logs %.*s`; %s", (int)obj->key_len,
			 (const char *)obj->key,
			 !(v.modes & APP_MODE_WITHHOLDS) ? "it is terminated if the failures continue"
			 : v.share ? "it is not restarted, and gets new clients only if no backend is ready"
				   : "it is not restarted, and keeps its clients");
		is_starting = is_starting_service(n, obj);
		problem(problems, is_starting ? "notice" : "warning", remedy,
			"application %.*s on %s %s its health check%s%s", (int)obj->key_len,
			(const char *)obj->key, member_node_name(n->member, v.node),
			is_starting ? "is starting, and has not yet passed" : "is failing", why ? ": " : "",
			json_string_value(why) ?: "");
		json_decref(why);
	}
}

/*
 * Copy the problems that the data path reports, either a single "problem" or a "problems" list with
 * remedies.
 */
static void check_datapath(struct netd *n, json_t *datapath, json_t *problems)
{
	json_t *p = json_object_get(datapath, "problem");
	const char *remedy = field_string(datapath, "remedy");

	if (json_is_string(p) && json_string_length(p))
		problem(problems, "error", remedy ?: "see `netctl vips` and `journalctl -u netd`",
			"data path: %s", json_string_value(p));
	json_array_extend(problems, json_object_get(datapath, "problems"));
	json_object_del(datapath, "problems");
}

/* A load-balanced port counts once. */
static json_int_t count_ports(const struct netd *n)
{
	const struct kddm_object *obj;
	json_int_t count = 0;

	kddm_for_each(n->sets.ports, obj) count += !port_object_is_backend_claim(obj);
	return count;
}

static void add_counts(struct netd *n, json_t *o)
{
	json_object_set_new(o, "vips", json_integer(kddm_count_objects(n->sets.vips)));
	json_object_set_new(o, "ports", json_integer(count_ports(n)));
	json_object_set_new(o, "apps", json_integer(kddm_count_objects(n->sets.apps)));
	json_object_set_new(o, "moves", json_integer(kddm_count_objects(n->sets.moves)));
}

static void add_cluster(struct netd *n, const struct member_cluster_status *c, json_t *o)
{
	json_t *cluster = json_pack("{s:s, s:s, s:b, s:b, s:s, s:I, s:i, s:i, s:i, s:i, s:i, s:I, s:I, s:I}",
				    "cluster", c->id, "transport", c->transport ?: "", "secure", !c->insecure,
				    "quorum", c->quorum, "leader", member_node_name(n->member, c->leader),
				    "term", (json_int_t)c->term, "nodes", (int)c->nodes, "nodes_up",
				    (int)c->up, "voters", (int)c->voters, "voters_up", (int)c->voters_up,
				    "lease_ms", (int)c->lease_ms, "lease_left_ms",
				    (json_int_t)c->lease_left_ms, "log_index", (json_int_t)c->commit_index,
				    "applied_index", (json_int_t)c->applied_index);

	json_object_set_new(o, "generation", json_integer(c->generation));

	json_object_update_new(o, cluster);
}

static void mark_counts_unknown(json_t *o)
{
	static const char *const fields[] = {"nodes", "nodes_up", "voters_up", "vips",
					     "ports", "apps",	  "moves"};

	for (size_t i = 0; i < ARRAY_SIZE(fields); i++)
		json_object_set_new(o, fields[i], json_null());
}

/* Set the overall condition ("healthy", "degraded" or "failed") and attach the problems. */
static void set_condition(json_t *o, json_t *problems)
{
	bool errors = false;
	json_t *p;
	size_t i;

	json_array_foreach(problems, i, p) errors |= !strcmp(field_text(p, "severity"), "error");
	json_object_set_new(o, "healthy", json_boolean(json_array_size(problems) == 0));
	json_object_set_new(o, "condition",
			    json_string(errors			    ? "failed"
					: json_array_size(problems) ? "degraded"
								    : "healthy"));
	json_object_set_new(o, "problems", problems);
}

json_t *ctl_status_object(struct netd *n)
{
	enum member_status s = member_get_own_status(n->member);
	json_t *o = json_pack("{s:b, s:s, s:[]}", "healthy", 1, "condition", "healthy", "problems");
	json_t *problems = json_array(), *datapath, *pauses;
	const bool is_loaded = !member_awaits_tables(n->member);
	struct member_cluster_status c;

	json_object_set_new(o, "node",
			    s == MEMBER_IDLE ? json_null() : json_string(member_own_node_name(n->member)));
	json_object_set_new(o, "state", json_string(member_status_name(s)));
	json_object_set_new(o, "version", json_string(SSI_VERSION));
	if (s == MEMBER_IDLE) {
		problem(problems, "error",
			"create a cluster with `netctl init` or join one with `netctl join ADDR`",
			"this node is not a member of a cluster");
		set_condition(o, problems);
		return o;
	}
	member_get_cluster_status(n->member, &c);
	add_cluster(n, &c, o);
	add_counts(n, o);
	json_object_set_new(o, "loaded", json_boolean(is_loaded));
	if (!is_loaded)
		mark_counts_unknown(o);
	check_member(n, &c, problems);
	fence_append_status_problems(n, problems);
	check_criu(problems);
	history_add_to_status(o, problems);
	pauses = pause_watchdog_list_long_pauses(n);
	check_pauses(pauses, problems);
	json_object_set_new(o, "pauses", pauses);
	json_object_set_new(o, "advice", list_advice(n, &c));
	json_object_set_new(o, "unprotected", volumes_list_unprotected(n));
	json_object_set_new(o, "untested_drbd", volumes_list_untested_drivers(n));
	datapath = n->datapath ? datapath_status_json(n->datapath) : nullptr;
	if (datapath) {
		check_datapath(n, datapath, problems);
		json_object_set_new(o, "datapath", datapath);
	}
	if (is_loaded && s != MEMBER_FENCED && c.voters) { /* a fenced node's view of the cluster is stale */
		member_for_each_node(n->member, check_node, problems);
		check_safety(n, &c, problems);
		check_disks(n, problems);
		relay_cuts_append_problems(n, problems);
		localhost_waits_append_problems(n, problems);
		check_drained(n, problems);
		suspension_append_problems(n, problems);
		volumes_append_status_warnings(n, problems);
		service_append_status_warnings(n, problems, json_object_get(o, "advice"));
		shadow_add_to_status(n, o, problems);
		check_apps(n, problems);
		placement_rules_append_violation_warnings(n, problems);
		check_policy(n, problems);
	}
	set_condition(o, problems);
	return o;
}
