// SPDX-License-Identifier: GPL-2.0
#include "constraints.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/await_start.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/lib/proto/messages/apps.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/netd.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/netd/tables/records/suspended_table.h"
#include "userland/netd/tables/records/kept_table.h"
#include "userland/netd/tables/records/service_table.h"
#include "userland/netd/ctl/ctl_note.h"
#include "userland/netd/tables/engine/kddm_note.h"

#define WAIT_MS 2000 /* for the other nodes, and for a quorum */

const char *placement_rules_from_json(json_t *desc, struct app_rules *rules)
{
	/* The first pre-copy iteration sends the whole of a data directory, which can take long. */
	bool data = json_array_size(json_object_get(desc, "data")) >
		    (json_object_get(desc, "image") ? 1 : 0); /* its writable layer does not count */

	*rules = (struct app_rules){.move = data ? RULE_MOVE_MANUAL : RULE_MOVE_AUTO};
	return app_rules_parse(json_object_get(desc, "rules"), rules);
}

uint32_t placement_find_eligible_node_or_reply_error(struct netd *n, struct ctl_request *r, const char *name)
{
	uint32_t node = member_find_node_by_name(n->member, name);

	if (!node)
		ctl_fail(r, CTL_FAILED, "`netctl nodes` lists the nodes", "%s: no such node", name);
	else if (member_node_is_witness(n->member, node))
		ctl_fail(r, CTL_FAILED, "choose another node",
			 "%s is a witness and does not run applications", name);
	else
		return node;
	return 0;
}

bool placement_rules_validate_node_names(struct netd *n, struct ctl_request *r, const struct app_rules *rules)
{
	struct app_rules copy = *rules;
	char *list = *copy.nodes ? copy.nodes : nullptr;

	while (list)
		if (!placement_find_eligible_node_or_reply_error(n, r, strsep(&list, ",")))
			return false;
	return true;
}

/* ---- enforcement ---- */

/* Returns true if the application runs on the node or claimed it up to log entry `entry`. */
static bool occupies(struct netd *n, const struct kddm_object *obj, const struct app_record *v, uint32_t node,
		     uint64_t entry)
{
	const struct kddm_object *move = kddm_find_object(n->sets.moves, obj->key, obj->key_len);
	struct migration_record m;

	if (v->node == node)
		return v->state != APP_STARTING || obj->version <= entry;
	if (!move)
		return false;
	tables_copy_value_zero_padded(move, &m, sizeof(m));
	/* A record that shows progress was rewritten, so its version is not that of the claim. */
	return m.dst == node && m.step != MOVE_ABORTED && (move->version <= entry || m.round || m.still_ms);
}

enum rules_verdict placement_rules_check_node(struct netd *n, const char *app, const struct app_rules *rules,
					      enum rules_occasion occasion, uint32_t node, uint64_t entry)
{
	const struct kddm_object *obj = *rules->apart ? kddm_first_object(n->sets.apps) : nullptr,
				 *own = nullptr;
	struct app_record v;
	bool rival = false;

	tables_read_app_record(&n->sets, app, nullptr, &own);
	for (; obj && !rival; obj = kddm_next_object(n->sets.apps, obj)) {
		char name[APP_NAME_MAX];

		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (obj == own || strcmp(v.rules.apart, rules->apart) != 0)
			continue;
		tables_key_to_app_name(obj, name);
		/* One entry can have both claims. The lower name then wins. */
		rival = occupies(n, obj, &v, node, entry ? entry - (strcmp(name, app) > 0) : UINT64_MAX);
	}
	return app_rules_check(rules, occasion, member_node_name(n->member, node), rival);
}

bool placement_may_break_apart(struct netd *n, const char *app)
{
	json_auto_t *kept = service_state_table_get(&n->sets, app);

	return field_string(kept, "home"); /* the first start stores the home node */
}

/* The table of ports does not show a backend that is not listening yet. */
bool placement_node_has_sibling(struct netd *n, const char *app, uint32_t node, uint64_t entry)
{
	const size_t len = strcspn(app, "@");
	const struct kddm_object *obj, *running;
	struct app_record v;

	if (!app[len])
		return false;
	kddm_for_each(n->sets.services, obj)
	{
		const struct service_instance_record *other = obj->value;

		if (service_object_is_definition(obj) || strncmp(other->app, app, len + 1) ||
		    !strcmp(other->app, app))
			continue;
		if (tables_read_app_record(&n->sets, other->app, &v, &running)
			    ? v.node == node || occupies(n, running, &v, node, entry ?: UINT64_MAX)
			    : obj->owner == node)
			return true;
	}
	return false;
}

json_t *placement_verdict_to_error_reply(const char *app, enum rules_verdict verdict)
{
	char remedy[APP_NAME_MAX + 80];

	snprintf(remedy, sizeof(remedy), "%ssee `netctl rules%s%s`",
		 verdict >= RULES_OTHER_NODES ? "choose another node, or " : "", app ? " " : "", app ?: "");
	return verdict == RULES_ALLOW ? nullptr : answer_error(remedy, "%s", app_rules_text(verdict));
}

json_t *placement_rules_check_migration(struct netd *n, const char *app, uint32_t node, uint64_t entry)
{
	const struct supervisor *k =
		supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);
	enum rules_verdict verdict;
	struct app_record v;

	/* An application that is on the way to its --data directories was checked when it was started. */
	if (!tables_read_app_record(&n->sets, app, &v, nullptr) || *supervisor_get_status(k)->data_node)
		return nullptr;
	if (placement_node_has_sibling(n, app, node, entry))
		return answer_error("choose another node; `netctl services` shows those in use",
				    "%s already has an instance of the service",
				    member_node_name(n->member, node));
	verdict = placement_rules_check_node(n, app, &v.rules, RULES_MIGRATE, node, entry);
	if (verdict == RULES_NOT_APART && member_node_is_drained(n->member, v.node))
		return nullptr;
	return placement_verdict_to_error_reply(app, verdict);
}

static json_t *broken_rule_remedy(const char *app, const struct app_record *v)
{
	if (v->rules.move != RULE_MOVE_NEVER)
		return json_sprintf("run `netctl migrate %s auto`", app);
	if (v->flags & APP_SERVICE)
		return json_sprintf(
			"it has the rule --move never, so change its rules with `netctl service set %.*s`",
			(int)strcspn(app, "@"), app);
	return json_sprintf(
		"it has the rule --move never, so change its rules with `netctl rules %s`, or start "
		"it on another node",
		app);
}

static json_t *broken_rule(const char *app, const char *node, enum rules_verdict verdict,
			   const struct app_record *v)
{
	return json_pack("{ss so so}", "severity", "warning", "problem",
			 json_sprintf("application %s breaks its rule %s on %s", app,
				      verdict == RULES_NOT_APART ? "--apart" : "--nodes", node),
			 "remedy", broken_rule_remedy(app, v));
}

/* `groups` has the key "NODE GROUP" once a member has been seen there. */
static void add_problems(struct netd *n, bool movable, json_t *groups, json_t *problems)
{
	char app[APP_NAME_MAX], key[APP_NAME_MAX + 16];
	const struct kddm_object *obj;
	enum rules_verdict verdict;
	struct app_record v;
	const char *node;

	kddm_for_each(n->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (v.state == APP_STARTING || !app_rules_strict(&v.rules) ||
		    movable != (v.rules.move != RULE_MOVE_NEVER))
			continue;
		tables_key_to_app_name(obj, app);
		node = member_node_name(n->member, v.node);
		snprintf(key, sizeof(key), "%u %s", v.node, v.rules.apart);
		verdict = app_rules_check(&v.rules, RULES_START, node, json_object_get(groups, key));
		json_object_set_new(groups, key, json_true());
		if (verdict != RULES_ALLOW)
			json_array_append_new(problems, broken_rule(app, node, verdict, &v));
	}
}

/* The first member of a group on a node keeps it, so those that cannot migrate go first. */
void placement_rules_append_violation_warnings(struct netd *n, json_t *problems)
{
	json_t *groups = json_object();

	add_problems(n, false, groups, problems);
	add_problems(n, true, groups, problems);
	json_decref(groups);
}

/* ---- changing the record ---- */

struct change {
	struct netd *netd;
	struct ctl_request *request; /* NULL when lost rules are restored */
	char app[APP_NAME_MAX];
	json_t *rules;
};

static json_t *rules_row(struct netd *n, const char *app, const struct app_record *v)
{
	json_t *row = json_pack("{ss ss}", "app", app, "node", member_node_name(n->member, v->node));
	struct app_rules rules = v->rules;

	rules.job = false; /* `netctl jobs` shows reservations */
	json_object_update_new(row, app_rules_json(&rules));
	return row;
}

static int change_fill(void *arg, struct kddm_batch *b)
{
	const struct kddm_object *obj;
	struct change *c = arg;
	struct app_record v;
	struct app_rules was;

	if (!tables_read_app_record(&c->netd->sets, c->app, &v, &obj))
		return -ENOENT;
	if (v.state == APP_STARTING) /* the end of the start overwrites the record */
		return -EINPROGRESS;
	if (!c->request && v.rules.move != RULE_MOVE_UNSET)
		return KDDM_NO_CHANGE;
	if (!c->request) /* a migration usually caused the loss */
		v.moved_ms = (uint64_t)realtime_ms();
	was = v.rules;
	v.rules.move = v.rules.move ?: RULE_MOVE_MANUAL;
	app_rules_parse(c->rules, &v.rules);
	if (!memcmp(&was, &v.rules, sizeof(was)))
		return KDDM_NO_CHANGE;
	kddm_batch_set_note(b, ctl_request_note(c->request));
	return kddm_put(b, c->netd->sets.apps, obj->key, obj->key_len, &v, sizeof(v), obj->version);
}

static void change_free(struct change *c)
{
	json_decref(c->rules);
	free(c);
}

static void change_answer(struct change *c, int status, bool changed)
{
	struct app_record v;
	json_t *row;

	if (status == -EINPROGRESS) {
		ctl_fail(c->request, KIND_BUSY, "try again when it is running", "%s is still starting",
			 c->app);
	} else if (status && status != -ENOENT) {
		ctl_reply_table_write_error(c->request, status, c->app);
	} else if (!tables_read_app_record(&c->netd->sets, c->app, &v, nullptr)) {
		apps_reply_unknown_app_error(c->netd, c->request, c->app);
	} else {
		row = rules_row(c->netd, c->app, &v);
		json_object_set_new(row, "changed", json_boolean(changed));
		ctl_reply_ok(c->request, json_pack("[o]", row));
	}
}

static void on_changed(void *arg, int status, uint64_t index)
{
	struct change *c = arg;

	if (c->request)
		change_answer(c, status, index);
	change_free(c);
}

static void change_submit(void *arg)
{
	static const struct kddm_write_retry_ops write = {
		.fill = change_fill, .done = on_changed, .limit_ms = WAIT_MS};
	struct change *c = arg;

	kddm_write_with_retry(c->netd->kddm, &write, c);
}

/* Steals `rules`. */
static void change_begin(struct netd *n, struct ctl_request *r, const char *app, json_t *rules)
{
	struct change *c = must(malloc(sizeof(*c)));

	*c = (struct change){.netd = n, .request = r, .rules = rules};
	snprintf(c->app, sizeof(c->app), "%s", app);
	app_await_start(n, c->app, change_submit, c);
}

void placement_rules_sync_with_supervisor(struct netd *n, const char *app)
{
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);
	json_t *hello = supervisor_get_status_json(k);
	struct app_rules copy;
	struct app_record v;

	if (!k || !tables_read_app_record(&n->sets, app, &v, nullptr) ||
	    v.node != member_own_node_number(n->member) || v.state == APP_STARTING ||
	    placement_rules_from_json(hello, &copy))
		return;
	if (v.rules.move == RULE_MOVE_UNSET) {
		if (json_object_get(hello, "rules"))
			change_begin(n, nullptr, app, app_rules_json(&copy));
	} else if (memcmp(&copy, &v.rules, sizeof(copy))) {
		json_object_set_new(hello, "rules", app_rules_json(&v.rules));
		supervisor_send_request(k, REQUEST(rules, .rules = json_object_get(hello, "rules")), -1,
					SUPERVISOR_MS, supervisor_ignore_reply, nullptr);
	}
}

/* ---- commands ---- */

static void ctl_rules(void *arg, struct ctl_request *r, json_t *args)
{
	const char *only = DECODE(app_arguments, args).app;
	const struct kddm_object *obj;
	char app[APP_NAME_MAX];
	struct netd *n = arg;
	struct app_record v;
	json_t *list;

	if (only && !tables_read_app_record(&n->sets, only, nullptr, nullptr)) {
		if (suspended_find_app(&n->sets, only, &v))
			ctl_reply_ok(r, json_pack("[o]", rules_row(n, only, &v)));
		else
			apps_reply_unknown_app_error(n, r, only);
		return;
	}
	list = json_array();
	kddm_for_each(n->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		tables_key_to_app_name(obj, app);
		if (!only || !strcmp(only, app))
			json_array_append_new(list, rules_row(n, app, &v));
	}
	ctl_reply_ok(r, list);
}

static void ctl_rules_set(void *arg, struct ctl_request *r, json_t *args)
{
	const struct rules_arguments asked = DECODE(rules_arguments, args);
	const char *app = asked.app ?: "";
	json_t *given = asked.rules;
	struct app_rules rules = {0};
	const char *wrong = app_rules_parse(given, &rules);
	struct netd *n = arg;
	struct app_record v;
	const bool runs = tables_read_app_record(&n->sets, app, &v, nullptr);

	if (wrong)
		ctl_fail(r, CTL_USAGE, "see `netctl rules --help`", "%s", wrong);
	else if (runs ? v.flags & APP_SERVICE : service_find(&n->sets, app) != nullptr)
		ctl_fail(r, CTL_FAILED,
			 "give the options to `netctl service set`, which removes a rule with --unset",
			 "%s gets its rules from the definition of its service", app);
	else if (!runs)
		apps_reply_unknown_app_error(n, r, app);
	else if (placement_rules_validate_node_names(n, r, &rules))
		change_begin(n, r, app, json_deep_copy(given));
}

void placement_rules_register_command(struct netd *n)
{
	ctl_register_command(n->ctl, "rules", CTL_MEMBER, ctl_rules, n);
	ctl_register_command(n->ctl, "rules-set", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_rules_set, n);
}
