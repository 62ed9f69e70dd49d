// SPDX-License-Identifier: GPL-2.0
/* Checks a command against the current tables, before anything is written. */
#include "command.h"
#include "service_report.h"
#include "userland/netd/services/files/undeclared.h"
#include "userland/lib/proto/options/conversions.h"
#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/json_words.h"
#include "userland/netd/apps/apps_rules.h"
#include "userland/netd/apps/options/constraints.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/vips/vips_publish.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/tables/records/kept_table.h"
#include "userland/netd/volumes/volumes.h"

/* Returns NULL for a service that is being deleted. */
static const struct kddm_object *stored_service(const struct service_command *c)
{
	const struct kddm_object *obj = service_find(&c->netd->sets, c->name);

	return obj && ((const struct service_record *)obj->value)->goal != SERVICE_DELETE ? obj : nullptr;
}

/* ---- the definition ---- */

static const char *const rule_names[] = {"move", "checkpoint", "nodes", "apart"};

/*
 * COMPAT(0.6): its netctl sends abbreviations, and the rules of an export only in "resolved". A rule that is still stored
 * beside the definition is no change. The leader may fold it at any time, so each attempt decides again.
 */
static void convert_request(struct service_command *c)
{
	json_auto_t *kept = service_state_table_get(&c->netd->sets, c->name), *overrides = json_object();

	for (size_t i = 0; i < ARRAY_SIZE(rule_names); i++) {
		json_t *value = json_object_get(c->args.resolved, rule_names[i]);

		if (!json_equal(value, json_object_get(json_object_get(kept, "rules"), rule_names[i])))
			json_object_set(overrides, rule_names[i], value);
	}
	json_object_update(c->args.rules, overrides);
	json_object_set(c->args.definition, DEFINITION_OVERRIDES, overrides);
	definition_convert(c->args.definition);
}

/* Returns what is wrong with the request itself, or NULL. */
static const char *read_add(const struct service_change *args, struct service_record *v)
{
	json_t *definition = args->definition;

	v->instances = (uint16_t)args->instances;
	v->flags = (args->share ? SERVICE_SHARED : 0) |
		   (json_array_size(json_object_get(definition, "data")) ? SERVICE_DATA : 0) |
		   (field_string(definition, "volume") ? SERVICE_VOLUME : 0) |
		   (json_array_size(json_object_get(definition, "after")) ? SERVICE_AFTER : 0);
	if (!app_name_is_valid(args->name ?: ""))
		return "the name is not valid; use 1 to 63 letters, digits, '.', '_' and '-'";
	if (!json_is_object(definition))
		return "the definition is missing";
	if (json_dumpb(definition, nullptr, 0, JSON_COMPACT) > SERVICE_TEXT_MAX)
		return "the options, command and environment exceed 7.5 KiB; keep long values in a file on "
		       "each node";
	if (args->instances < 1 || args->instances > SERVICE_INSTANCES_MAX)
		return "--instances: use 1 to 1000";
	if (args->instances > 1 && !(v->flags & SERVICE_SHARED))
		return "--instances requires --share, which load-balances the instances' ports";
	return app_rules_parse(args->rules, &v->rules);
}

/* Returns the node on which a service without directories runs or has last run, or 0. */
static uint32_t last_node(struct netd *n, const char *name)
{
	const struct kddm_object *instance = service_find_instance(&n->sets, name, 0);
	const struct service_instance_record *v = instance ? instance->value : nullptr;
	json_auto_t *kept = service_state_table_get(&n->sets, name);
	struct app_record app;

	if (v && tables_read_app_record(&n->sets, v->app, &app, nullptr) && app.flags & APP_SERVICE)
		return app.node;
	if (json_object_get(kept, KEPT_MARK))
		return member_find_node_by_name(n->member,
						field_text(json_object_get(kept, KEPT_MARK), "node"));
	if (v && !v->ordered && v->last.kind != END_NONE && v->last.kind != END_START)
		return v->last.node;
	return member_find_node_by_name(n->member, field_text(kept, "node"));
}

/* A directory that an existing service gets is the one on its node, unless --node is changed too. Returns 0 if unknown. */
static uint32_t inherited_node(const struct service_command *c, json_t *old)
{
	const char *node = field_string(c->definition, "node");

	if (node && !field_equals(old, "node", node))
		return 0;
	if (!old)
		return undeclared_find_earlier_node(c->netd, c->name, c->definition, true);
	return json_array_size(json_object_get(old, "data"))
		       ? service_node_required_by_data(c->netd, stored_service(c))
		       : last_node(c->netd, c->name);
}

/* The first start uses the directories of `first_node`, and later ones those that the cluster has recorded. */
static bool check_data_node(struct service_command *c, json_t *old)
{
	struct netd *n = c->netd;
	const uint32_t recorded = service_recorded_data_node(n, c->name, c->definition),
		       inherited = inherited_node(c, old);
	const uint32_t node = recorded ?: inherited ?: c->wanted.first_node ?: member_own_node_number(n->member);
	const char *name = member_node_name(n->member, node);
	const struct app_rules rules = c->wanted.rules;
	json_t *conversion = c->args.takeover, *dir;
	size_t i;

	c->wanted.first_node = (uint16_t)node;
	if (old && inherited && node != inherited && !json_array_size(json_object_get(old, "data"))) {
		ctl_fail(c->request, CTL_FAILED,
			 "run `netctl data forget` to keep the directory in use, or name the other node with "
			 "--node",
			 "%s: it has run on node %s, but an earlier record has its data on %s", c->name,
			 member_node_name(n->member, inherited), name);
		return false;
	}
	if (!old && recorded && conversion && !field_contains(conversion, "nodes", name)) {
		ctl_fail(c->request, CTL_FAILED,
			 "run `netctl data forget` to keep the directory in use, or stop the unit to use the "
			 "recorded one",
			 "%s: an earlier record has its data on %s, where the unit is not running", c->name,
			 name);
		return false;
	}
	if (member_node_is_witness(n->member, node) ||
	    app_rules_check(&rules, RULES_START, name, false) != RULES_ALLOW) {
		ctl_fail(c->request, CTL_FAILED,
			 "change --nodes, migrate the service first, or name the node of a new directory "
			 "with --node",
			 "%s: its data is on node %s, where it may not run", c->name, name);
		return false;
	}
	json_array_foreach(json_object_get(c->definition, "data"), i, dir)
	{
		const char *path = json_string_value(dir) ?: "";
		const char *rival = data_dir_find_conflicting_service(n, c->name, path, name);

		if (rival) {
			ctl_fail(c->request, CTL_FAILED, DATA_RIVAL_REMEDY,
				 "%s: --data %s: the directory belongs to service %s", c->name, path, rival);
			return false;
		}
	}
	return true;
}

/* The takeover would replace the files that the unit is using with those on another node. */
static bool check_earlier_files(struct service_command *c)
{
	const uint32_t node = undeclared_find_earlier_node(c->netd, c->name, c->definition, false);
	const char *name = member_node_name(c->netd->member, node);

	if (!node || !c->args.takeover || field_contains(c->args.takeover, "nodes", name))
		return true;
	ctl_fail(c->request, CTL_FAILED,
		 "stop the unit to use those files, or give them up with --accept undeclared-files",
		 "%s: the deleted service has left undeclared files on %s, where the unit is not running",
		 c->name, name);
	return false;
}

static bool check_volume(struct service_command *c)
{
	const char *volume = field_text(c->definition, "volume");
	const struct volume_table_record *v = volume_record_of_object(volume_find(&c->netd->sets, volume));
	char rival[APP_NAME_MAX];

	if (v ? v->phase == VOLUME_DELETING : !c->args.volume_follows)
		ctl_fail(c->request, CTL_FAILED, "create it with `netctl volume create`",
			 "%s: there is no volume %s", c->name, volume);
	else if (!v && field_string(c->args.resolved, "home") && !c->args.stopped)
		ctl_fail(c->request, CTL_FAILED,
			 "first run the file's `volume create`, with --from DIR for the restored data",
			 "%s has run before this export, but would now start on the empty volume %s", c->name,
			 volume);
	else if (service_find_name_by_volume(&c->netd->sets, volume, rival) && strcmp(rival, c->name) != 0)
		ctl_fail(c->request, CTL_FAILED, "give each service its own volume",
			 "%s: volume %s belongs to service %s", c->name, volume, rival);
	else
		return true;
	return false;
}

/* `after` is NULL if the service is to be deleted. */
static bool check_order(struct service_command *c, json_t *after)
{
	json_auto_t *refusal = service_deps_why_change_is_refused(c->netd, c->name, after, c->args.earlier);

	if (refusal)
		ctl_fail(c->request, CTL_FAILED,
			 after ? "check the --after of each service, and add the other service first"
			       : "delete that service first, or remove its --after",
			 "%s: %s", c->name, json_string_value(refusal));
	return !refusal;
}

/* A definition may still name a node that has left, so that an exported file remains valid. */
static bool find_node(struct service_command *c, const char *name, uint16_t *out)
{
	const struct node_info *info =
		nodes_find_by_name(kddm_find_set_by_id(c->netd->kddm, NODES_TYPE_ID), name);

	if (!info && json_object_size(c->args.resolved)) {
		ctl_fail(c->request, CTL_FAILED,
			 "add that node, or name another with `netctl apply --rename OLD=NEW`",
			 "%s: no such node", name);
		return false;
	}
	*out = (uint16_t)(info && info->state == NODE_LEFT
				  ? info->number
				  : placement_find_eligible_node_or_reply_error(c->netd, c->request, name));
	return *out;
}

static bool check_nodes(struct service_command *c, bool is_new)
{
	const char *exported =
		is_new && c->wanted.flags & SERVICE_DATA ? field_string(c->args.resolved, "node") : nullptr;
	const char *first = exported ?: field_string(c->definition, "node") ?: c->args.examined_on;
	struct app_rules copy = c->wanted.rules;
	uint16_t unused;

	for (char *list = *copy.nodes ? copy.nodes : nullptr; list;)
		if (!find_node(c, strsep(&list, ","), &unused))
			return false;
	return !first || find_node(c, first, &c->wanted.first_node);
}

static bool check_listen(struct service_command *c)
{
	const char *option = option_value(c->definition, "listen");

	return !option || claims_check_listen_option(c->netd, c->request, option, c->args.vips);
}

/* COMPAT(0.6): such a node publishes every service on every VIP. */
static bool check_exported_vips(struct service_command *c)
{
	json_auto_t *vips = json_words_split(field_string(c->args.resolved, "vips"));

	return !vips_find_unlisted(c->netd, vips) ||
	       member_require_feature_level(c->netd->member, c->request, LEVEL_0_7, "--resolved vips");
}

static bool check_source(struct service_command *c)
{
	return claims_check_source_option(c->netd, c->request, option_value(c->definition, "source"),
					  c->args.vips);
}

static bool check_drain_timeout(struct service_command *c)
{
	if (!json_object_get(c->definition, "drain_timeout_ms") || c->wanted.flags & SERVICE_SHARED)
		return true;
	ctl_fail(c->request, CTL_USAGE, "add --share, or use --stop-timeout",
		 "%s: --drain-timeout applies only to backends", c->name);
	return false;
}

/* Every node may have to start the service, or to apply an export that contains it. */
static bool check_release(struct service_command *c)
{
	const struct run_option *newest = options_find_newest(c->definition);
	char option[80];

	/* COMPAT(0.6): its ssi-run would start the unit without these filters. */
	if (json_array_size(json_object_get(json_object_get(c->definition, "unit"), "filters")) &&
	    !member_require_feature_level(c->netd->member, c->request, LEVEL_0_7,
					  "a unit with an address or device filter"))
		return false;
	if (!newest || !service_level_of_release(newest->since))
		return true;
	snprintf(option, sizeof(option), "--%s", newest->name);
	return member_require_feature_level(c->netd->member, c->request,
					    service_level_of_release(newest->since), option);
}

static bool check_definition(struct service_command *c)
{
	const struct kddm_object *service = stored_service(c);
	json_auto_t *old = service ? service_parse_definition(service) : nullptr;
	const uint8_t flags = c->wanted.flags;
	struct netd *n = c->netd;
	struct app_record app;

	if (json_equal(old, c->definition))
		return true;
	if (!service_find(&n->sets, c->name) && tables_read_app_record(&n->sets, c->name, &app, nullptr)) {
		ctl_fail(c->request, CTL_FAILED, "stop that application first, or choose another name",
			 "%s: an application with this name is already running on %s", c->name,
			 member_node_name(n->member, app.node));
		return false;
	}
	return check_release(c) && check_listen(c) && check_exported_vips(c) && check_source(c) &&
	       check_drain_timeout(c) &&
	       (!(flags & SERVICE_AFTER) || check_order(c, json_object_get(c->definition, "after"))) &&
	       check_nodes(c, !service) && (service || check_earlier_files(c)) &&
	       (!(flags & SERVICE_VOLUME) || check_volume(c)) &&
	       (!(flags & SERVICE_DATA) || check_data_node(c, old));
}

/* ---- the commands ---- */

static bool check_add(struct service_command *c)
{
	const char *wrong = read_add(&c->args, &c->wanted);

	if (wrong) {
		ctl_fail(c->request, CTL_USAGE, "see netctl-service(8)", "%.80s: %s", c->args.name ?: "",
			 wrong);
		return false;
	}
	c->definition = json_incref(c->args.definition);
	return check_definition(c);
}

static bool check_rollback(struct service_command *c)
{
	const struct kddm_object *previous = service_state_get_prev_definition(&c->netd->sets, c->name);

	if (!previous) {
		ctl_fail(c->request, CTL_FAILED, "define it again with `netctl service add`",
			 "service %s has no previous definition", c->name);
		return false;
	}
	c->definition = service_parse_definition(previous);
	c->wanted = *(const struct service_record *)previous->value;
	c->wanted.first_node = 0;
	return check_definition(c);
}

/* `known` is the definition that netctl has read. */
static bool check_unchanged(struct service_command *c, const struct kddm_object *service, json_t *known)
{
	json_auto_t *stored = service_parse_definition(service);

	/* COMPAT(0.6): its netctl awaits a definition without the rules that convert_request() has added. */
	for (size_t i = 0; c->verb == VERB_AWAIT && i < ARRAY_SIZE(rule_names); i++) {
		option_remove(stored, rule_names[i]);
		option_remove(known, rule_names[i]);
	}
	if (json_equal(stored, known))
		return true;
	ctl_fail(c->request, CTL_FAILED, "see `netctl services`",
		 "service %s was changed by another command meanwhile", c->name);
	return false;
}

/* `service set` must not undo a change that it has not read. A repeated write may find its own result. */
static bool check_base(struct service_command *c, const struct kddm_object *service)
{
	json_auto_t *stored = service ? service_parse_definition(service) : nullptr;
	const int instances = service ? ((const struct service_record *)service->value)->instances : 0;
	json_t *base = c->args.base;

	if (!base || (json_equal(stored, c->definition) && instances == c->wanted.instances))
		return true;
	json_object_set_new(stored, "instances", json_integer(instances));
	if (json_equal(stored, base))
		return true;
	ctl_fail(c->request, CTL_FAILED, "repeat the command",
		 "service %s was changed by another command meanwhile", c->name);
	return false;
}

static bool check_await(struct service_command *c, const struct kddm_object *service)
{
	c->definition = service_parse_definition(service);
	return check_unchanged(c, service, c->args.definition);
}

/* A restart that has to wait would take the only instance down at some unexpected time. */
static bool check_restart(struct service_command *c, const struct kddm_object *service)
{
	const struct kddm_object *obj = service_find_instance(&c->netd->sets, c->name, 0);
	const struct service_record *v = service->value;
	struct service_instance i = {0};
	char why[WHY_SIZE];

	if (!obj || v->instances > 1 || v->goal != SERVICE_RUN)
		return true;
	strcpy(i.service, c->name);
	i.value = *(const struct service_instance_record *)obj->value;
	if (i.value.state != INSTANCE_RUNNING ||
	    (service_deps_check_can_start(c->netd, c->name, why) <= ORDER_SOON &&
	     instance_choose_restart_node(c->netd, &i, service, obj->owner, why)))
		return true;
	ctl_fail(c->request, CTL_FAILED, "remove the cause, and repeat the command",
		 "service %s keeps running and was not restarted: %s", c->name, why);
	return false;
}

bool service_command_validate(struct service_command *c)
{
	const struct kddm_object *service = stored_service(c);

	json_decref(c->definition);
	c->definition = nullptr;
	c->wanted = (struct service_record){0};
	convert_request(c);
	if (c->verb == VERB_ADD)
		return check_add(c) && check_base(c, service);
	/* As with `vip del`, a command file may delete a service that no longer exists. */
	if (!(c->verb == VERB_DEL && c->args.missing_ok) &&
	    !service_find_for_request(c->netd, c->request, c->args.name ?: ""))
		return false;
	if (c->verb == VERB_DEL)
		return check_order(c, nullptr);
	if (!service) {
		ctl_fail(c->request, CTL_FAILED, "add it again with `netctl service add`",
			 "service %s is being deleted", c->name);
		return false;
	}
	if (c->verb == VERB_ROLLBACK)
		return check_rollback(c);
	/* COMPAT(0.6): its netctl sends a new translation of the service's unit with a restart. */
	if (c->verb == VERB_RESTART && c->args.definition)
		return check_unchanged(c, service, c->args.replaces) && check_restart(c, service) &&
		       check_add(c);
	return c->verb == VERB_AWAIT ? check_await(c, service)
				     : c->verb != VERB_RESTART || check_restart(c, service);
}
