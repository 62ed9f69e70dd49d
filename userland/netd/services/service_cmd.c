// SPDX-License-Identifier: GPL-2.0
/*
 * The commands service-add, -start, -stop, -restart, -del and -reload. All but the last change the service's
 * object, and then watch the local tables for the result. The change remains if the client disconnects.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "service_report.h"
#include "services_int.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json_fields.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/apps_rules.h"
#include "userland/netd/apps/ask.h"
#include "userland/netd/apps/constraints.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/apps/supervisors.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/member/member.h"
#include "userland/netd/member/member_level.h"
#include "userland/netd/sets/kddm_write.h"
#include "userland/netd/volumes/volumes.h"

#define WRITE_MS     15000
#define NO_QUORUM_MS 10000 /* how long a command waits without a quorum */
#define RELOAD_MS    120000

enum verb { VERB_ADD, VERB_START, VERB_STOP, VERB_RESTART, VERB_DEL };

struct command {
	struct command *next;
	struct netd *netd;
	struct ctl_request *request;
	enum verb verb;
	char name[APP_NAME_MAX];
	json_t *args;
	struct service_value wanted; /* VERB_ADD: the request; after the write, the value that was stored */
	uint64_t written;	     /* the serial of the last attempt, or 0 */
	uint64_t live_ms;	     /* uv_now() when this node last had a lease */
};

static struct command *waiting;

static void command_free(struct command *c)
{
	struct command **p = &waiting;

	while (*p && *p != c)
		p = &(*p)->next;
	if (*p)
		*p = c->next;
	json_decref(c->args);
	free(c);
}

static void command_ok(struct command *c)
{
	const struct kddm_object *service = service_find(&c->netd->sets, c->name);
	json_t *row = service ? service_json(c->netd, service)
			      : json_pack("{ss ss}", "service", c->name, "state", "deleted");

	json_object_set_new(row, "changed", json_boolean(c->written));
	ctl_ok(c->request, json_pack("[o]", row));
	command_free(c);
}

/* ---- waiting for the result ---- */

enum outcome { OUTCOME_OPEN, OUTCOME_DONE, OUTCOME_FAILED };

/* A failure ends the wait at once. An instance without a node ends it when no other is on its way. */
static enum outcome start_outcome(struct command *c, const struct service_value *service,
				  const struct instance_value **failed)
{
	bool open = service_has_instances(c->netd, c->name, service->instances), restarts = false;
	const struct instance_value *blocker = NULL;

	for (unsigned int i = 0; i < service->instances; i++) {
		const struct kddm_object *obj = instance_find(&c->netd->sets, c->name, i);
		const struct instance_value *v = obj ? obj->value : NULL;
		bool current = v && v->serial >= c->wanted.serial;

		if (v && v->state == INSTANCE_RUNNING) {
			restarts |= instance_outdated(service, v);
		} else if (current && *v->waits) {
			*failed = v;
			blocker = instance_outdated(service, v) ? blocker : v;
		} else if (current && v->failures) {
			*failed = v;
			return OUTCOME_FAILED;
		} else {
			open = true;
		}
	}
	if (open || (restarts && !blocker))
		return OUTCOME_OPEN;
	return *failed ? OUTCOME_FAILED : OUTCOME_DONE;
}

static void fail_start(struct command *c, const struct instance_value *v)
{
	_free_ char *why = service_failure_text(c->netd, v);
	char remedy[2 * APP_NAME_MAX + 128];

	snprintf(remedy, sizeof(remedy),
		 "the cluster keeps trying until `netctl service stop %s`; see `netctl service show %s`",
		 c->name, c->name);
	ctl_fail(c->request, CTL_FAILED, remedy, "service %s %s", *v->app ? v->app : c->name,
		 why ?: "failed");
	command_free(c);
}

static void settle(struct command *c)
{
	const struct kddm_object *obj = service_find(&c->netd->sets, c->name);
	const struct service_value *service = obj ? obj->value : NULL;
	enum service_goal goal = service ? service->goal : SERVICE_DELETE;
	const struct instance_value *failed = NULL;

	if (goal != c->wanted.goal) {
		ctl_fail(c->request, CTL_FAILED, "see `netctl services`",
			 "service %s was %s by another command meanwhile", c->name,
			 goal == SERVICE_RUN	? "started"
			 : goal == SERVICE_STOP ? "stopped"
						: "deleted");
		command_free(c);
	} else if (goal != SERVICE_RUN) {
		if (goal == SERVICE_DELETE ? !service : !service_has_instances(c->netd, c->name, 0))
			command_ok(c);
	} else {
		enum outcome outcome = start_outcome(c, service, &failed);

		if (outcome == OUTCOME_DONE)
			command_ok(c);
		else if (outcome == OUTCOME_FAILED)
			fail_start(c, failed);
	}
}

void service_cmd_settle(struct netd *n)
{
	for (struct command *c = waiting, *next; c; c = next) {
		next = c->next;
		services_wake(NO_QUORUM_MS / 10);
		if (member_status(n->member) == MEMBER_LIVE) {
			c->live_ms = uv_now(n->loop);
			settle(c);
		} else if (uv_now(n->loop) - c->live_ms >= NO_QUORUM_MS) {
			ctl_fail(c->request, CTL_NO_QUORUM, "see `netctl status`",
				 "service %s: the change is stored, but this node has lost its quorum",
				 c->name);
			command_free(c);
		}
	}
}

static void on_client_closed(void *arg)
{
	command_ok(arg);
}

/* ---- changing the service ---- */

static bool all_running(struct command *c, const struct service_value *service)
{
	for (unsigned int i = 0; i < service->instances; i++) {
		const struct kddm_object *obj = instance_find(&c->netd->sets, c->name, i);

		if (!obj || ((const struct instance_value *)obj->value)->state != INSTANCE_RUNNING)
			return false;
	}
	return true;
}

/* Applies `add` to *v, which is zero for a new service. Returns true if the instances must restart. */
static bool apply_add(struct command *c, struct service_value *v, json_t *old)
{
	json_t *definition = json_object_get(c->args, "definition");
	bool same = json_equal(old, definition), exists = v->goal && v->goal != SERVICE_DELETE;

	if (field_true(c->args, "stopped"))
		v->goal = SERVICE_STOP;
	else if (!exists)
		v->goal = SERVICE_RUN;
	/* The data stays where it is, from whichever node the definition is changed. */
	if (!exists || field_string(definition, "node") ||
	    !json_equal(json_object_get(old, "data"), json_object_get(definition, "data")) ||
	    !(c->wanted.flags & SERVICE_DATA))
		v->first_node = c->wanted.first_node;
	v->text_at = sizeof(*v);
	v->instances = c->wanted.instances;
	v->flags = c->wanted.flags;
	v->rules = c->wanted.rules;
	return !same || !exists;
}

/* Returns true if the command changes *v. */
static bool apply_verb(struct command *c, struct service_value *v, json_t *old)
{
	const struct service_value was = *v;
	bool restart = c->verb == VERB_RESTART, retry = false;

	if (c->verb == VERB_ADD)
		restart = apply_add(c, v, old);
	else
		v->goal = c->verb == VERB_STOP	? SERVICE_STOP
			  : c->verb == VERB_DEL ? SERVICE_DELETE
						: SERVICE_RUN;
	restart |= was.goal != SERVICE_RUN && v->goal == SERVICE_RUN;
	retry = c->verb == VERB_START && !all_running(c, v);
	if (!restart && !retry && !memcmp(&was, v, sizeof(was)))
		return false;
	v->serial++;
	if (restart)
		v->generation = v->serial;
	return true;
}

static int put_service(struct command *c, struct kddm_batch *b, const struct service_value *v,
		       json_t *definition, uint64_t version)
{
	union {
		struct service_value head;
		char bytes[KDDM_VALUE_MAX];
	} value = {.head = *v};
	size_t len = json_dumpb(definition, value.bytes + sizeof(*v), SERVICE_TEXT_MAX, JSON_COMPACT);
	int err = -E2BIG;

	value.head.text_at = sizeof(*v);
	if (len && len <= SERVICE_TEXT_MAX) {
		value.bytes[sizeof(*v) + len] = '\0';
		err = kddm_put(b, c->netd->sets.services, c->name, strlen(c->name), &value,
			       sizeof(*v) + len + 1, version);
	}
	explicit_bzero(&value, sizeof(value));
	return err;
}

static int fill(void *arg, struct kddm_batch *b)
{
	struct command *c = arg;
	const struct kddm_object *obj = service_find(&c->netd->sets, c->name);
	bool repeats = c->verb == VERB_START || c->verb == VERB_RESTART;
	struct service_value v = {0};
	json_t *old;
	int r = KDDM_NO_CHANGE;

	if (obj)
		object_read(obj, &v, sizeof(v));
	if (c->verb != VERB_ADD && (!obj || v.goal == SERVICE_DELETE))
		return c->verb == VERB_DEL ? KDDM_NO_CHANGE : -ESRCH;
	/* These commands would change the service again, so recognize that the last attempt has succeeded. */
	if (repeats && c->written && v.serial >= c->written && v.goal == SERVICE_RUN &&
	    (c->verb == VERB_START || v.generation >= c->written))
		return KDDM_NO_CHANGE;
	old = obj ? service_definition(obj) : NULL;
	if (apply_verb(c, &v, old)) {
		c->written = v.serial;
		r = put_service(c, b, &v, json_object_get(c->args, "definition") ?: old,
				obj ? obj->version : KDDM_ABSENT);
	}
	json_decref(old);
	return r;
}

static void on_written(void *arg, int status, uint64_t index)
{
	struct command *c = arg;
	const struct kddm_object *obj = c->netd->ctl ? service_find(&c->netd->sets, c->name) : NULL;

	if (status == -ESRCH) {
		ctl_fail(c->request, CTL_FAILED, "add it again with `netctl service add`",
			 "service %s is being deleted", c->name);
	} else if (status < 0 || !c->netd->ctl) {
		ctl_fail_status(c->request, status ?: -ENOTCONN, c->name);
	} else if (field_true(c->args, "no_wait")) {
		command_ok(c);
		return;
	} else {
		c->wanted = obj ? *(const struct service_value *)obj->value
				: (struct service_value){.goal = SERVICE_DELETE};
		c->live_ms = uv_now(c->netd->loop);
		c->next = waiting;
		waiting = c;
		services_wake(0);
		ctl_on_close(c->request, on_client_closed, c);
		return;
	}
	command_free(c);
}

static void change(struct netd *n, struct ctl_request *r, json_t *args, enum verb verb,
		   const struct service_value *wanted)
{
	static const struct kddm_write write = {.fill = fill, .done = on_written, .limit_ms = WRITE_MS};
	struct command *c;

	if (verb != VERB_ADD && !service_of_request(n, r, args))
		return;
	c = calloc(1, sizeof(*c));
	if (!c) {
		ctl_fail(r, CTL_FAILED, NULL, "out of memory");
		return;
	}
	*c = (struct command){.netd = n, .request = r, .verb = verb, .args = json_copy(args)};
	field_copy(args, "name", c->name, sizeof(c->name));
	if (wanted)
		c->wanted = *wanted;
	else
		json_object_del(c->args, "definition");
	kddm_write_begin(n->kddm, &write, c);
}

/* ---- service-add ---- */

/* Returns what is wrong with the request itself, or NULL. */
static const char *read_add(json_t *args, struct service_value *v)
{
	json_t *definition = json_object_get(args, "definition");
	json_int_t instances = field_int(args, "instances");

	v->instances = (uint16_t)instances;
	v->flags = (field_true(args, "share") ? SERVICE_SHARED : 0) |
		   (json_array_size(json_object_get(definition, "data")) ? SERVICE_DATA : 0) |
		   (field_string(definition, "volume") ? SERVICE_VOLUME : 0);
	if (!app_name_usable(field_text(args, "name")))
		return "the name is not valid; use 1 to 63 letters, digits, '.', '_' and '-'";
	if (!json_is_object(definition))
		return "the definition is missing";
	if (json_dumpb(definition, NULL, 0, JSON_COMPACT) > SERVICE_TEXT_MAX)
		return "the options, command and environment exceed 7.5 KiB; keep long values in a file on "
		       "each node";
	if (instances < 1 || instances > SERVICE_INSTANCES_MAX)
		return "--instances: use 1 to 1000";
	if (instances > 1 && !(v->flags & SERVICE_SHARED))
		return "--instances requires --share, which load-balances the instances' ports";
	return app_rules_parse(json_object_get(args, "rules"), &v->rules);
}

/* The first start uses the directories of `first_node`, and later ones those that the cluster has recorded. */
static bool check_data_node(struct netd *n, struct ctl_request *r, json_t *args, struct service_value *v)
{
	const char *name = field_text(args, "name");
	json_t *definition = json_object_get(args, "definition");
	uint32_t node = assign_recorded_node(n, name, definition);
	json_t *dir;
	size_t i;

	v->first_node = v->first_node ?: (uint16_t)(node ?: member_self(n->member));
	node = node ?: v->first_node;
	if (member_witness(n->member, node) ||
	    app_rules_check(&v->rules, RULES_START, member_name(n->member, node), false) != RULES_ALLOW) {
		ctl_fail(r, CTL_FAILED,
			 "change --nodes, migrate the service first, or name the node of a new directory "
			 "with --node",
			 "%s: its data is on node %s, where it may not run", name,
			 member_name(n->member, node));
		return false;
	}
	json_array_foreach(json_object_get(definition, "data"), i, dir)
	{
		const char *path = json_string_value(dir) ?: "";
		const char *rival = data_rival_service(n, name, path, member_name(n->member, node));

		if (rival) {
			ctl_fail(r, CTL_FAILED, DATA_RIVAL_REMEDY,
				 "%s: --data %s: the directory belongs to service %s", name, path, rival);
			return false;
		}
	}
	return true;
}

/* A command file may create the volume in an earlier line, which sets "volume_follows". */
static bool check_volume(struct netd *n, struct ctl_request *r, json_t *args)
{
	const char *name = field_text(args, "name"),
		   *volume = field_text(json_object_get(args, "definition"), "volume");
	const struct volume_value *v = volume_of(volume_find(&n->sets, volume));
	char rival[APP_NAME_MAX];

	if (v ? v->phase == VOLUME_DELETING : !field_true(args, "volume_follows"))
		ctl_fail(r, CTL_FAILED, "create it with `netctl volume create`", "%s: there is no volume %s",
			 name, volume);
	else if (service_of_volume(&n->sets, volume, rival) && strcmp(rival, name) != 0)
		ctl_fail(r, CTL_FAILED, "give each service its own volume",
			 "%s: volume %s belongs to service %s", name, volume, rival);
	else
		return true;
	return false;
}

/* Returns false after failing the request. */
static bool check_add(struct netd *n, struct ctl_request *r, json_t *args, struct service_value *v)
{
	const char *name = field_text(args, "name"), *wrong = read_add(args, v);
	const char *node = field_string(json_object_get(args, "definition"), "node");
	struct app_value app;

	if (wrong) {
		ctl_fail(r, CTL_USAGE, "see netctl-service(8)", "%.80s: %s", name, wrong);
		return false;
	}
	if (!service_find(&n->sets, name) && objects_app(&n->sets, name, &app, NULL)) {
		ctl_fail(r, CTL_FAILED, "stop that application first, or choose another name",
			 "%s: an application with this name is already running on %s", name,
			 member_name(n->member, app.node));
		return false;
	}
	return member_require_level(n->member, r, LEVEL_0_3, "services") &&
	       constraints_nodes_exist(n, r, &v->rules) &&
	       (!node || (v->first_node = (uint16_t)constraints_find_node(n, r, node))) &&
	       (!(v->flags & SERVICE_VOLUME) || check_volume(n, r, args)) &&
	       (!(v->flags & SERVICE_DATA) || check_data_node(n, r, args, v));
}

static void ctl_add(void *arg, struct ctl_request *r, json_t *args)
{
	struct service_value v = {0};

	if (check_add(arg, r, args, &v))
		change(arg, r, args, VERB_ADD, &v);
}

static void ctl_add_check(void *arg, struct ctl_request *r, json_t *args)
{
	struct service_value v = {0};

	if (check_add(arg, r, args, &v))
		ctl_ok(r, NULL);
}

static void ctl_start_service(void *arg, struct ctl_request *r, json_t *args)
{
	change(arg, r, args, VERB_START, NULL);
}

static void ctl_stop_service(void *arg, struct ctl_request *r, json_t *args)
{
	change(arg, r, args, VERB_STOP, NULL);
}

static void ctl_restart(void *arg, struct ctl_request *r, json_t *args)
{
	change(arg, r, args, VERB_RESTART, NULL);
}

/* As with `vip del`, a command file may delete a service that no longer exists. */
static void ctl_del(void *arg, struct ctl_request *r, json_t *args)
{
	const char *name = field_text(args, "name");
	struct netd *n = arg;

	if (field_true(args, "missing_ok") && !service_find(&n->sets, name))
		ctl_ok(r, json_pack("[{ss ss sb}]", "service", name, "state", "deleted", "changed", 0));
	else
		change(n, r, args, VERB_DEL, NULL);
}

/* ---- service-reload: one instance, on the node that runs it ---- */

static void on_reloaded(void *arg, int status, json_t *ok, json_t *error)
{
	peer_call_answer(arg, status < 0 ? answer_error("see `netctl logs`", "%s", answer_why(status, NULL))
					 : json_incref(ok ?: error));
}

static void peer_reload(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	struct supervisor *k =
		n->apps ? supervisors_find(apps_supervisors(n->apps), field_text(request, "app")) : NULL;

	if (k)
		supervisor_call(k, json_pack("{ss}", "op", "reload"), -1, RELOAD_MS, on_reloaded, call);
	else
		peer_call_answer(call,
				 answer_error("try again", "the application is not running on this node"));
}

static void ctl_reload(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	struct app_value app;

	if (objects_app(&n->sets, field_text(args, "app"), &app, NULL))
		ask_node(n, r, app.node, "service-reload", json_incref(args), RELOAD_MS + ASK_MS);
	else
		apps_fail_unknown(n, r, field_text(args, "app"));
}

int service_cmd_start(struct netd *n)
{
	const unsigned int changes = CTL_ROOT | CTL_MEMBER | CTL_QUORUM;

	ctl_register(n->ctl, "service-add", changes, ctl_add, n);
	ctl_register(n->ctl, "service-add-check", changes | CTL_OFTEN, ctl_add_check, n);
	ctl_register(n->ctl, "service-start", changes, ctl_start_service, n);
	ctl_register(n->ctl, "service-stop", changes, ctl_stop_service, n);
	ctl_register(n->ctl, "service-restart", changes, ctl_restart, n);
	ctl_register(n->ctl, "service-del", changes, ctl_del, n);
	ctl_register(n->ctl, "service-reload", CTL_ROOT | CTL_MEMBER, ctl_reload, n);
	return peer_handle(n->peers, "service-reload", peer_reload, n);
}

void service_cmd_stop(void)
{
	while (waiting) {
		ctl_fail(waiting->request, CTL_NO_NETD, "see `netctl services`",
			 "service %s: the change is stored, but netd is shutting down", waiting->name);
		command_free(waiting);
	}
}
