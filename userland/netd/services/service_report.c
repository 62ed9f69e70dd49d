// SPDX-License-Identifier: GPL-2.0
#include "service_report.h"

#include <stdio.h>
#include <string.h>

#include "userland/netd/services/files/undeclared.h"
#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/json_words.h"
#include "userland/lib/util/text/format.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/apps/commands/app_shadow.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/claims/claims_owner.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/vips/vips_publish.h"
#include "userland/netd/system/net/ipaddr.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/membership/state/member_shutdown.h"
#include "userland/netd/tables/records/kept_table.h"
#include "userland/netd/history/history.h"

char *service_describe_instance_exit(struct netd *n, const struct service_instance_exit_info *last)
{
	const char *node = member_node_name(n->member, last->node);

	switch (last->kind) {
	case END_STATUS:
		return must_format("exited with status %u on %s", last->code, node);
	case END_SIGNAL:
		if (*last->why)
			return must_format("was killed on %s, because %s", node, last->why);
		return must_format("was killed by signal %u (%s) on %s", last->code, strsignal(last->code),
				   node);
	case END_OOM:
		return must_format("was killed by the kernel's OOM killer on %s", node);
	case END_UNHEALTHY:
		return must_format("failed its health checks on %s: %s", node, last->why);
	case END_START:
		return must_format("could not start on %s: %s", node,
				   *last->why ? last->why : "ssi-run was killed");
	case END_NODE:
		return must_format("was lost with node %s", node);
	default:
		return must_format("ended on %s while its supervisor or netd was down", node);
	}
}

/* If the program has complained about a port, looks for its number in that line, and then in the command. */
static bool find_port_owner(struct netd *n, const struct service_instance_record *v,
			    char owner[PORT_OWNER_SIZE])
{
	_free_ char *output = must(strdup(v->last.output)),
		    *name = must(strndup(v->app, strcspn(v->app, "@")));
	const struct kddm_object *service = nullptr;
	json_auto_t *definition = nullptr;
	_free_ char *command = nullptr;

	for (char *rest = output, *line; (line = strsep(&rest, "\n"));) {
		if (!strcasestr(line, "already in use") && !strcasestr(line, "address in use"))
			continue;
		if (claims_find_mentioned_owner(n, v->app, v->last.node, line, owner))
			return true;
		service = service_find(&n->sets, name);
	}
	definition = service ? service_parse_definition(service) : nullptr;
	command = json_dumps(json_object_get(definition, "command"), 0);
	return command && claims_find_mentioned_owner(n, v->app, v->last.node, command, owner);
}

char *service_describe_instance_failure(struct netd *n, const struct service_instance_record *v)
{
	const char *line = strrchr(v->last.output, '\n') ? strrchr(v->last.output, '\n') + 1 : v->last.output;
	_free_ char *end = nullptr;
	char owner[PORT_OWNER_SIZE];

	if (!strncmp(v->waits, NOT_UPDATED, strlen(NOT_UPDATED)))
		return must(strdup(v->waits));
	if (*v->waits)
		return must_format(v->state == INSTANCE_RUNNING ? "keeps running and was not restarted: %s"
								: "is waiting: %s",
				   v->waits);
	end = service_describe_instance_exit(n, &v->last);
	if (find_port_owner(n, v, owner))
		return must_format("%s (Address already in use: %s)", end, owner);
	if (!*line || v->last.kind == END_UNHEALTHY ||
	    !strncmp(line, "ssi-run: warning: ", strlen("ssi-run: warning: ")))
		return take_ptr(end);
	return must_format("%s (last output: %s)", end, line);
}

bool service_has_instance_at_or_above_index(struct netd *n, const char *name, unsigned int first)
{
	const struct kddm_object *obj;
	size_t len = strlen(name);

	kddm_for_each(n->sets.services, obj)
	{
		const char *key = obj->key;

		if (obj->key_len > len && key[len] == '/' && !memcmp(key, name, len) &&
		    ((const struct service_instance_record *)obj->value)->index >= first)
			return true;
	}
	return false;
}

/* ---- instances that were killed at the end of their stop timeout ---- */

#define KILLS_MAX 1000

static json_t *kills; /* the last ones: [{"service","text"}] */
static size_t kills_total;

void service_stop_timeout_log_append(struct netd *n, const struct service_instance_record *v)
{
	_free_ char *text = service_describe_instance_exit(n, &v->last);

	kills = kills ?: json_array();
	if (json_array_size(kills) == KILLS_MAX)
		json_array_remove(kills, 0);
	kills_total += !json_array_append_new(kills, json_pack("{ss# so}", "service", v->app,
							       (int)strcspn(v->app, "@"), "text",
							       json_sprintf("%s %s", v->app, text)));
}

size_t service_stop_timeout_log_position(void)
{
	return kills_total;
}

json_t *service_stop_timeout_log_list_since(size_t mark, json_t *services)
{
	json_t *texts = json_array(), *kill;
	size_t i;

	json_array_foreach(kills, i, kill)
	{
		if (kills_total - json_array_size(kills) + i >= mark &&
		    (!services || json_object_get(services, field_text(kill, "service"))))
			json_array_append(texts, json_object_get(kill, "text"));
	}
	return texts;
}

/* ---- rows ---- */

static bool has_failed(const struct service_instance_record *v)
{
	return *v->waits || (v->state != INSTANCE_RUNNING && v->state != INSTANCE_STOPPING && v->failures);
}

static const char *instance_state_name(const struct service_instance_record *v)
{
	if (has_failed(v) && v->state != INSTANCE_RUNNING)
		return *v->waits ? "waiting" : "failing";
	return v->state == INSTANCE_RUNNING    ? "running"
	       : v->state == INSTANCE_STOPPING ? "stopping"
					       : "starting";
}

static json_t *exit_json(struct netd *n, const struct service_instance_exit_info *last)
{
	_free_ char *text = service_describe_instance_exit(n, last);
	json_t *o = json_pack("{ss ss ss}", "node", member_node_name(n->member, last->node), "text", text,
			      "output", last->output);

	if (last->time_ms)
		ctl_json_set_time_field(o, "time", last->time_ms);
	if (last->kind == END_STATUS || last->kind == END_START)
		json_object_set_new(o, "status", json_integer(last->code));
	if (last->kind == END_SIGNAL || last->kind == END_OOM)
		json_object_set_new(o, "signal", json_integer(last->code));
	return o;
}

static json_t *instance_json(struct netd *n, const struct service_record *service,
			     const struct kddm_object *obj)
{
	const struct service_instance_record *v = obj->value;
	/* After a rollback, the record still says for a moment why the instance was not restarted. */
	const bool is_current = v->state == INSTANCE_RUNNING && !instance_is_outdated(service, v);
	_free_ char *reason = has_failed(v) && !is_current ? service_describe_instance_failure(n, v)
							   : nullptr;
	const struct app_status app = app_status(n, v->app);
	const uint32_t node = app.holds_name && app.record.flags & APP_SERVICE ? app.node : obj->owner;
	json_t *o = json_pack("{ss? ss? ss sI ss* so*}", "app", *v->app ? v->app : nullptr, "node",
			      node ? member_node_name(n->member, node) : nullptr, "state",
			      instance_state_name(v), "restarts", (json_int_t)v->restarts, "reason", reason,
			      "last_exit", v->last.kind == END_NONE ? nullptr : exit_json(n, &v->last));

	ctl_json_set_time_field(o, "since", v->since_ms);
	if (app.state == APP_IS_SUSPENDED)
		json_object_set_new(o, "suspended", json_true());
	if (v->state == INSTANCE_RUNNING && instance_is_outdated(service, v))
		json_object_set_new(o, "outdated", json_true());
	return o;
}

struct tally {
	unsigned int running, outdated, restarts;
	json_t *instances, *nodes;
	json_t *worst; /* the first instance that has a reason */
};

static void count_instance(struct tally *t, json_t *row)
{
	json_array_append_new(t->instances, row);
	t->restarts += (unsigned int)field_int(row, "restarts");
	t->running += field_equals(row, "state", "running");
	t->outdated += field_true(row, "outdated");
	if (field_string(row, "node"))
		json_array_append(t->nodes, json_object_get(row, "node"));
	if (!t->worst && json_object_get(row, "reason"))
		t->worst = row;
}

static const char *service_state_name(const struct service_record *v, const struct tally *t, bool halted)
{
	if (v->goal != SERVICE_RUN)
		return json_array_size(t->instances) ? "stopping" : "stopped";
	if (halted && json_array_size(t->nodes))
		return "stopping";
	if (t->worst)
		return t->running ? "degraded" : field_text(t->worst, "state");
	return t->running >= v->instances && !t->outdated ? "running" : "starting";
}

json_t *service_to_json(struct netd *n, const struct kddm_object *service)
{
	const struct service_record *v = service->value;
	struct tally t = {.instances = json_array(), .nodes = json_array()};
	char name[APP_NAME_MAX];

	service_name_from_key(service, name);
	/* Instances beyond the declared number are listed while they stop. */
	for (unsigned int i = 0; i < v->instances || service_find_instance(&n->sets, name, i); i++)
		if (service_find_instance(&n->sets, name, i))
			count_instance(&t, instance_json(n, v, service_find_instance(&n->sets, name, i)));
	return json_pack("{ss ss si si so si sO* so so* ss*}", "service", name, "state",
			 service_state_name(v, &t,
					    service_deps_check_can_start(n, name, nullptr) == ORDER_HALT),
			 "running", t.running, "wanted", v->goal == SERVICE_RUN ? v->instances : 0, "nodes",
			 t.nodes, "restarts", t.restarts, "reason",
			 v->goal == SERVICE_RUN ? json_object_get(t.worst, "reason") : nullptr, "instances",
			 t.instances, "stale",
			 member_are_tables_up_to_date(n->member) ? nullptr : json_true(), "data_node",
			 v->flags & SERVICE_DATA
				 ? member_node_name(n->member, service_node_required_by_data(n, service))
				 : nullptr);
}

static void warn_about_deleted_vip(struct netd *n, const struct kddm_object *service, json_t *problems)
{
	static const struct {
		const char *option, *verb;
	} uses[] = {{"listen", "listens on"}, {"source", "cannot connect from"}};
	json_auto_t *definition = service_parse_definition(service);
	char name[APP_NAME_MAX];
	struct ipaddr addr;

	if (!instance_should_be_running(service->value, 0))
		return;
	service_name_from_key(service, name);
	for (size_t i = 0; i < ARRAY_SIZE(uses); i++)
		if (claims_listen_lacks_vip(n, option_value(definition, uses[i].option), nullptr, &addr))
			json_array_append_new(
				problems, json_pack("{ss so ss+}", "severity", "warning", "problem",
						    json_sprintf("service %s %s %s, which is no longer a VIP",
								 name, uses[i].verb, ipaddr_text(&addr)),
						    "remedy", "add the VIP again, or change the service's --",
						    uses[i].option));
}

const struct kddm_object *service_instance_of_app(struct netd *n, const char *app)
{
	const struct kddm_object *obj;

	kddm_for_each(n->sets.services, obj)
	{
		if (!service_object_is_definition(obj) &&
		    !strcmp(((const struct service_instance_record *)obj->value)->app, app))
			return obj;
	}
	return nullptr;
}

json_t *service_remedy_for_undeclared_wait(const char *name, const struct service_instance_record *v)
{
	return v->state == INSTANCE_RUNNING || strncmp(v->waits, UNDECLARED_WAIT, strlen(UNDECLARED_WAIT))
		       ? nullptr
		       : json_sprintf("bring that node back, or start without those files: `netctl service "
				      "start %s "
				      "--accept undeclared-files`",
				      name);
}

static json_t *remedy_of(const char *name, const struct service_record *service,
			 const struct service_instance_record *v)
{
	const bool had_shadow = v->last.kind == END_NODE && *v->last.why;

	return had_shadow && *v->waits && service->flags & SERVICE_DATA
		       ? json_sprintf(
				 "wait, or start it from an old copy; see `netctl data revert %s --dry-run`",
				 name)
		       : json_sprintf("see `netctl service show %s`", name);
}

/* A start is no failure, but the clients are not served yet, as during a database's recovery after a power cut. */
static void note_if_unready(struct netd *n, const struct kddm_object *service, json_t *problems)
{
	const struct service_record *v = service->value;
	char name[APP_NAME_MAX];

	service_name_from_key(service, name);
	for (unsigned int i = 0; i < v->instances; i++) {
		const struct kddm_object *obj = service_find_instance(&n->sets, name, i);
		const struct service_instance_record *instance = obj ? obj->value : nullptr;

		if (instance && (instance->state == INSTANCE_RUNNING || has_failed(instance)))
			return;
	}
	if (instance_should_be_running(v, 0))
		json_array_append_new(
			problems,
			json_pack("{ss so so}", "severity", "notice", "problem",
				  json_sprintf("service %s has no instance that is ready yet", name),
				  "remedy", json_sprintf("wait, or see `netctl service show %s`", name)));
}

void service_append_status_warnings(struct netd *n, json_t *problems, json_t *advice)
{
	const struct kddm_object *obj, *service;
	char name[APP_NAME_MAX];

	if (member_cluster_is_shut_down(n->member)) {
		json_array_append_new(
			problems, json_pack("{ss ss ss}", "severity", "warning", "problem",
					    "the cluster is shut down: it starts no applications", "remedy",
					    "boot the nodes again, or run `netctl shutdown --cancel`"));
		return;
	}
	kddm_for_each(n->sets.services, obj)
	{
		const struct service_instance_record *v = obj->value;
		_free_ char *why = nullptr;

		if (service_object_is_definition(obj)) {
			warn_about_deleted_vip(n, obj, problems);
			note_if_unready(n, obj, problems);
			undeclared_add_to_status(n, obj, problems, advice);
		}
		if (service_object_is_definition(obj) || !has_failed(v))
			continue;
		service_name_from_key(obj, name);
		service = service_find(&n->sets, name);
		if (!service || !instance_should_be_running(service->value, v->index))
			continue;
		why = service_describe_instance_failure(n, v);
		json_array_append_new(problems,
				      json_pack("{ss so so}", "severity", "warning", "problem",
						json_sprintf("service %s %s", *v->app ? v->app : name, why),
						"remedy",
						service_remedy_for_undeclared_wait(name, v)
							?: remedy_of(name, service->value, v)));
	}
}

/* ---- commands ---- */

const struct kddm_object *service_find_for_request(struct netd *n, struct ctl_request *r, const char *name)
{
	const struct kddm_object *service = service_find(&n->sets, name);
	const struct app_status app = app_status(n, name);

	if (!service && app_status_has_record(&app))
		ctl_fail(r, CTL_FAILED, "use `netctl signal`, or name one of `netctl services`",
			 "%s is an application and not a service", name);
	else if (!service)
		ctl_fail(r, CTL_FAILED, "`netctl services` lists the services", "%.80s: no such service",
			 name);
	return service;
}

/* Replaces the values of the environment with null. */
static void hide_secrets(json_t *layer)
{
	json_t *env = json_object_get(layer, "env");

	for (void *it = json_object_iter(env); it; it = json_object_iter_next(env, it))
		json_object_iter_set_new(env, it, json_null());
}

/* Returns true if `netctl rules` or `netctl weight` has changed a backend of the service. */
static bool has_adjusted_backend(struct netd *n, json_t *row)
{
	const struct kddm_object *obj;
	char name[APP_NAME_MAX];

	kddm_for_each(n->sets.kept, obj)
	{
		json_auto_t *kept = nullptr;

		service_state_key_to_service_name(obj, name);
		if (!field_equals(row, "service", name) || !memchr(obj->key, '@', obj->key_len))
			continue;
		tables_key_to_app_name(obj, name);
		kept = service_state_table_get(&n->sets, name);
		if (json_object_get(kept, "rules") || json_object_get(kept, "weight"))
			return true;
	}
	return false;
}

/* An export lists the VIPs before the services, which would otherwise get all of them. */
static void add_limited_vips(struct netd *n, json_t *row)
{
	json_auto_t *vips = vips_of_app(n, field_text(row, "service"));
	_free_ char *text = vips_find_unlisted(n, vips) ? json_words_join(vips, "none") : nullptr;

	if (text)
		json_object_set_new(json_object_get(row, "resolved"), "vips", json_string(text));
}

static void hide_private_output(struct netd *n, json_t *row)
{
	json_t *instance;
	size_t i;

	if (service_has_private_output(service_find(&n->sets, field_text(row, "service"))))
		json_array_foreach(json_object_get(row, "instances"), i, instance) json_object_set_new(
			json_object_get(instance, "last_exit"), "output", json_string(""));
}

static json_t *row_with_definition(struct netd *n, const struct kddm_object *service, bool secrets)
{
	const struct service_record *v = service->value;
	json_t *row = service_to_json(n, service), *definition = service_parse_definition(service);
	json_auto_t *kept = service_state_table_get(&n->sets, field_text(row, "service"));

	json_object_set_new(row, "resolved",
			    json_pack("{ss* ss* sO*}", "home", field_string(kept, "home"), "digest",
				      field_string(json_object_get(kept, "image"), "digest"), "node",
				      json_object_get(row, "data_node")));
	add_limited_vips(n, row);
	json_object_set_new(row, "undeclared", undeclared_list_dirs(n, service));
	/* COMPAT(0.6): its netctl would reject the export. */
	if (!(v->flags & SERVICE_SHARED) && member_all_have_feature_level(n->member, LEVEL_0_7))
		json_object_set(json_object_get(row, "resolved"), "hostname",
				json_object_get(kept, "hostname"));
	/* COMPAT(0.6): an export must have the overrides that convert.c has not folded into the definition yet. */
	json_object_update(json_object_get(row, "resolved"), json_object_get(kept, "rules"));
	if (v->flags & SERVICE_SHARED && has_adjusted_backend(n, row))
		json_object_set_new(row, "adjusted", json_true());
	if (v->flags & SERVICE_UNPROVEN && field_int(row, "wanted") && !field_equals(row, "state", "running"))
		json_object_set_new(
			row, "unproven",
			json_string(service_state_get_prev_definition(&n->sets, field_text(row, "service"))
					    ? "changed"
					    : "new"));
	if (!secrets) {
		hide_secrets(definition);
		hide_secrets(json_object_get(definition, "unit"));
	}
	json_object_set_new(definition, "instances", json_integer(v->instances));
	json_object_set_new(row, "definition", definition);
	return row;
}

static int by_name(const void *a, const void *b)
{
	return strcmp(field_text(*(json_t *const *)a, "service"), field_text(*(json_t *const *)b, "service"));
}

static void ctl_services(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const struct services_arguments asked = DECODE(services_arguments, args);
	_free_ json_t **rows = must(calloc(kddm_count_objects(n->sets.services) + 1, sizeof(*rows)));
	const struct kddm_object *obj, *only = nullptr;
	json_t *list;
	size_t count = 0;

	if (asked.secrets && ctl_caller_uid(r)) {
		ctl_fail(r, CTL_FAILED, "run netctl as root",
			 "only root may read the environment of a service");
		return;
	}
	if (asked.missing_ok && !service_find(&n->sets, asked.name ?: "")) {
		ctl_reply_ok(r, nullptr);
		return;
	}
	if (asked.name && !(only = service_find_for_request(n, r, asked.name)))
		return;
	kddm_for_each(n->sets.services, obj)
	{
		if (only ? obj == only
			 : service_object_is_definition(obj) &&
				    !(asked.definitions &&
				      ((const struct service_record *)obj->value)->goal == SERVICE_DELETE))
			rows[count++] = asked.definitions ? row_with_definition(n, obj, asked.secrets)
							  : service_to_json(n, obj);
	}
	if (only && asked.events)
		json_object_set_new(rows[0], "events", history_list_of(asked.name, (size_t)asked.events));
	qsort(rows, count, sizeof(*rows), by_name);
	list = json_array();
	for (size_t i = 0; i < count; i++) {
		if (ctl_caller_uid(r))
			hide_private_output(n, rows[i]);
		json_array_append_new(list, rows[i]);
	}
	app_shadow_reply(n, r, list);
}

void service_list_command_register(struct netd *n)
{
	ctl_register_command(n->ctl, "services", CTL_MEMBER, ctl_services, n);
}
