// SPDX-License-Identifier: GPL-2.0
/*
 * Gives new options to an outdated instance that needs no new process. `ssi-run --try` parses them, and the supervisor
 * applies them together with their generation. The instance's record then follows the supervisor, so a migration or a
 * restart of netd at any point only repeats a step.
 */
#include "services_int.h"
#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/apps/options/app_health.h"
#include "userland/netd/apps/options/constraints.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/system/loop/spawn.h"
#include "userland/netd/tables/records/kept_table.h"

constexpr uint64_t POLL_MS = 100;
constexpr uint64_t RETRY_MS = 5000;
constexpr uint64_t PARSE_MS = 60000;

struct update {
	struct update *next;
	struct netd *netd;
	char app[APP_NAME_MAX];
	uint64_t serial; /* of the service */
	bool is_seen;	 /* in this examination */
	bool is_pending; /* a callback will use this structure */
	bool has_turn, needs_turn;
	bool has_claimed;	/* the table `data` has the directories that the instance adopts */
	json_t *options;	/* NULL until ssi-run has parsed them */
	uint64_t due_ms;	/* uv_now() of the next attempt */
	char failure[WHY_SIZE]; /* of the last attempt, or "" */
};

static struct update *updates;

static struct update *update_of(struct netd *n, const char *app, const struct service_record *service)
{
	struct update *u = updates;

	while (u && (strcmp(u->app, app) || u->serial != service->serial))
		u = u->next;
	if (!u) {
		u = must(malloc(sizeof(*u)));
		*u = (struct update){.next = updates, .netd = n, .serial = service->serial};
		snprintf(u->app, sizeof(u->app), "%s", app);
		updates = u;
	}
	u->is_seen = true;
	return u;
}

void update_prune_stale_state(void)
{
	for (struct update **link = &updates, *u; (u = *link);) {
		if (u->is_seen || u->is_pending) {
			u->is_seen = false;
			link = &u->next;
			continue;
		}
		*link = u->next;
		json_decref(u->options);
		free(u);
	}
}

static struct supervisor *supervisor_of(struct netd *n, const char *app)
{
	return supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);
}

/* ---- the facts ---- */

bool update_rules_displace(struct netd *n, const char *name, const struct app_record *app,
			   const struct service_record *service)
{
	struct app_rules changed = service->rules;

	if (!strcmp(changed.nodes, app->rules.nodes))
		*changed.nodes = '\0';
	if (!strcmp(changed.apart, app->rules.apart) || service->flags & (SERVICE_DATA | SERVICE_VOLUME))
		*changed.apart = '\0';
	return placement_rules_check_node(n, name, &changed, RULES_START, app->node, 0) != RULES_ALLOW;
}

/* A supervisor outlasts an upgrade, and would ignore an option of a later release. Returns such an option, or NULL. */
static const struct run_option *option_unknown_to_supervisor(const struct kddm_object *service, json_t *hello)
{
	json_auto_t *definition = service_parse_definition(service);
	const struct run_option *newest = options_find_newest(definition);

	return hello && newest && newest->since > DECODE(supervisor_hello, hello).can.options ? newest
											      : nullptr;
}

void update_fill_decision_inputs(struct netd *n, const struct service_instance *i,
				 const struct kddm_object *service, const struct app_record *app,
				 struct instance_decision_inputs *f)
{
	const struct service_instance_record *v = &i->value;
	json_t *hello = supervisor_get_status_json(supervisor_of(n, v->app));
	const uint64_t applied = (uint64_t)field_int(hello, "generation");
	const uint32_t process = generation_of_process(v->generation);
	const struct run_option *unknown;
	struct service_record wanted;
	struct update *u;

	if (applied != v->generation && generation_of_process(applied) == process)
		f->applied = applied;
	if (!instance_is_outdated(f->service, v) || generation_of_process(f->service->generation) != process)
		return;
	wanted = service_state_get_record_with_saved_rules(n, service, v->app);
	if (update_rules_displace(n, v->app, app, &wanted))
		return;
	u = update_of(n, v->app, f->service);
	u->has_turn = f->turn == TURN_NOW || f->turn == TURN_NEVER || f->service->instances == 1 ||
		      v->state == INSTANCE_STARTING;
	f->is_updatable = true;
	unknown = option_unknown_to_supervisor(service, hello);
	if (unknown) {
		snprintf(u->failure, sizeof(u->failure),
			 NOT_UPDATED "its supervisor is too old for --%s, so migrate or restart the instance",
			 unknown->name);
		f->obstacle = u->failure;
		return;
	}
	if (u->needs_turn && !u->has_turn && f->obstacle &&
	    service_deps_check_can_start(n, i->service, nullptr) > ORDER_SOON) {
		snprintf(u->failure, sizeof(u->failure), NOT_UPDATED "%.*s",
			 (int)(WHY_SIZE - sizeof(NOT_UPDATED)), f->obstacle);
		f->obstacle = u->failure;
		return;
	}
	f->obstacle = *u->failure && uv_now(n->loop) < u->due_ms ? u->failure : nullptr;
	if (f->obstacle)
		services_schedule_reconcile(u->due_ms - uv_now(n->loop));
}

/* ---- the steps ---- */

static void end_attempt(struct update *u, const char *failure, uint64_t pause_ms)
{
	json_auto_t *text = failure ? jsonline_string(failure, WHY_SIZE - sizeof(NOT_UPDATED)) : nullptr;

	u->is_pending = false;
	u->due_ms = uv_now(u->netd->loop) + (failure ? RETRY_MS : pause_ms);
	*u->failure = '\0';
	if (text)
		snprintf(u->failure, sizeof(u->failure), NOT_UPDATED "%s", json_string_value(text));
	services_schedule_reconcile(0);
}

static void on_parsed(void *arg, const struct spawn_result *result)
{
	const char *last_line = service_failure(result->output);
	struct update *u = arg;

	u->options = result->failure ? nullptr : json_loads(last_line, 0, nullptr);
	end_attempt(u, u->options ? nullptr : *last_line ? last_line : "ssi-run has failed", 0);
}

static void parse_options(struct update *u, const struct kddm_object *service)
{
	_free_ char *start = service_state_build_launch_input(u->netd, service, u->app), *input = nullptr;
	json_auto_t *definition = json_loads(start, 0, nullptr);
	struct spawn_options run = {.argv = (char *[]){"ssi-run", SERVICE_TRY_OPTION, u->app, nullptr},
				    .output = SPAWN_CAPTURE,
				    .limit_ms = PARSE_MS,
				    .done = on_parsed,
				    .arg = u};

	json_object_set(definition, "update", json_true());
	run.input = input = json_dumps(definition, JSON_COMPACT);
	if (spawn_child_process(u->netd->loop, &run, nullptr) < 0)
		end_attempt(u, "cannot run ssi-run", 0);
}

static void on_answer(void *arg, int status, json_t *ok, json_t *error)
{
	struct update *u = arg;

	u->needs_turn |= DECODE(update_reply, ok).needs_turn;
	end_attempt(u, field_string(error, "error"), POLL_MS);
}

static void on_claimed(void *arg, const char *node, json_t *error)
{
	struct update *u = arg;

	u->has_claimed = !error && !*node;
	end_attempt(u, u->has_claimed ? nullptr : field_string(error, "error") ?: "--data: the directory is on another node; see `netctl data`", 0);
}

static bool must_claim(const struct update *u, const struct supervisor *k)
{
	return !u->has_claimed &&
	       json_array_size(json_object_get(u->options, "data")) >
		       json_array_size(json_object_get(supervisor_get_status_json(k), "data"));
}

void update_advance(struct netd *n, const char *app, const struct kddm_object *service)
{
	struct update *u = update_of(n, app, service->value);
	struct supervisor *k = supervisor_of(n, app);

	if (u->is_pending || (u->needs_turn && !u->has_turn))
		return;
	if (!k || uv_now(n->loop) < u->due_ms ||
	    tables_read_migration_record(&n->sets, app, nullptr, nullptr)) {
		services_schedule_reconcile(POLL_MS);
		return;
	}
	u->is_pending = true;
	if (!u->options)
		parse_options(u, service);
	else if (must_claim(u, k))
		data_dirs_claim_for_app(n, app, u->options, on_claimed, u);
	else
		supervisor_send_request(k, REQUEST(update, .options = u->options, .has_turn = u->has_turn),
					-1, SUPERVISOR_MS, on_answer, u);
}

void update_batch_add_app(struct netd *n, struct kddm_batch *b, const char *name,
			  const struct kddm_object *service)
{
	json_auto_t *definition = service_parse_definition(service),
		    *kept = service_state_table_get(&n->sets, name);
	const struct service_record wanted = service_state_get_record_with_saved_rules(n, service, name);
	const char *weight = option_value(definition, "weight");
	const struct kddm_object *obj;
	struct app_record app;

	if (!tables_read_app_record(&n->sets, name, &app, &obj))
		return;
	if (!update_rules_displace(n, name, &app, &wanted)) /* a later definition may be stored by now */
		app.rules = wanted.rules;
	if (app.rules.move == RULE_MOVE_UNSET)
		app.rules.move = wanted.flags & SERVICE_DATA ? RULE_MOVE_MANUAL : RULE_MOVE_AUTO;
	if (app.share && !json_object_get(kept, "weight"))
		app.share = (uint16_t)(1 + (weight ? atoi(weight) : PORT_WEIGHT));
	if (!json_object_get(supervisor_get_status_json(supervisor_of(n, name)), "health"))
		app.flags &= ~(APP_CHECKED | APP_FAILING);
	app.modes &= (uint8_t)~APP_MODE_WITHHOLDS;
	if (app_health_withholds(supervisor_get_status_json(supervisor_of(n, name))))
		app.modes |= APP_MODE_WITHHOLDS;
	kddm_require(b, kddm_put(b, n->sets.apps, obj->key, obj->key_len, &app, sizeof(app), obj->version));
}
