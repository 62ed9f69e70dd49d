// SPDX-License-Identifier: GPL-2.0
/*
 * A new leader inherits only the applications' records, which have the times of their last migrations. It
 * observes for PLAN_SUSTAINED cycles before it acts, so it cannot repeat its predecessor's decision.
 */
#include "balance.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/proto/messages/placement.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/netd/placement/load/policy.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/supervisor/ask.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/migration/migration_int.h"
#include "userland/netd/streams/held.h"
#include "userland/netd/volumes/volumes.h"
#include "userland/netd/ctl/ctl_note.h"

#define BACKOFF_MAX_MS 3600000
#define NEXT_MIN_MS    500 /* range of a policy's "next_ms" */
#define NEXT_MAX_MS    3600000
#define TARGETS_MAX    3 /* dry runs per application and cycle */
#define ADVICE_KEY     "balance/advice"

enum mode { MODE_OFF, MODE_ADVISE, MODE_ON }; /* the values of the setting `balance` */

enum cycle_kind {
	CYCLE_ADVISE,  /* publishes the first migration; a dry run could delay the operator's own */
	CYCLE_AUTO,    /* performs the first migration */
	CYCLE_COMMAND, /* `netctl balance` performs all */
	CYCLE_DRY_RUN,
};

struct cycle {
	struct netd *netd;
	enum cycle_kind kind;
	struct peer_call *call; /* of the command, else NULL */
	char actor[64];
	bool even;
	uint32_t max_pause_ms;
	loss_set accept;
	json_t *streams;
	struct load_survey survey;
	json_t *wishes; /* the policy's remaining moves; NULL if the planner decides */
	struct placement_move move;
	json_t *estimate;
	json_t *nodes, *moves, *stays; /* the result; `stays` is {APP: reason}, with null once it has moved */
	bool failed;
};

static struct {
	uv_timer_t timer;
	unsigned int period_ms; /* 0 while the timer is stopped */
	bool observing, migrating;
	unsigned int cycles; /* consecutive cycles as the leader */
	struct load_survey before;
	json_t *backoff; /* {APP: {"ms","until_ms"}} */
} balancer;

static void cycle_next(struct cycle *r);
static void on_tick(uv_timer_t *t);

static bool leads(struct netd *n)
{
	return n->datapath && member_is_leader(n->member) && member_get_own_status(n->member) == MEMBER_LIVE;
}

/* ---- advice ---- */

static void advise(struct netd *n, const struct placement_move *m)
{
	char text[3 * APP_NAME_MAX] = "-";

	if (m)
		snprintf(text, sizeof(text), "%s %s %s", m->app->name, m->app->node->name, m->to->name);
	if (placement_set_cluster_conf_key(n, ADVICE_KEY, text) && m)
		log_notice("the balancer recommends `netctl migrate %s %s`: %s", m->app->name, m->to->name,
			   m->reason);
}

json_t *balance_advice(struct netd *n)
{
	char text[3 * APP_NAME_MAX], app[64], from[64], to[64];
	struct app_record v;

	if (member_get_setting_uint(n->member, "balance") != MODE_ADVISE ||
	    !member_get_setting(n->member, ADVICE_KEY, text, sizeof(text)) ||
	    sscanf(text, "%63s %63s %63s", app, from, to) != 3 ||
	    !tables_read_app_record(&n->sets, app, &v, nullptr) ||
	    v.node != member_find_node_by_name(n->member, from) ||
	    app_rules_check(&v.rules, RULES_BALANCE, to, false) != RULES_ALLOW)
		return nullptr;
	return json_pack("{ss ss ss}", "app", app, "from", from, "to", to);
}

/* ---- the end of a cycle ---- */

static json_t *loads_of(const struct placement_node *node, const char *cpu, const char *memory)
{
	if (node->sample != PLAN_SAMPLED)
		return json_object();
	return json_pack("{si si}", cpu, (int)(placement_node_cpu_percent(node, 0) + 0.5), memory,
			 (int)(placement_node_memory_percent(node, 0) + 0.5));
}

static json_t *cycle_result(struct cycle *r)
{
	const struct placement_snapshot *p = &r->survey.plan;
	json_t *stays = json_array();

	for (size_t i = 0; i < p->n_nodes; i++)
		json_object_update_new(json_array_get(r->nodes, i),
				       loads_of(&p->nodes[i], "predicted_cpu_load", "predicted_memory_load"));
	for (const struct placement_app *app = p->apps; app < p->apps + p->n_apps; app++) {
		json_t *known = json_object_get(r->stays, app->name);
		const char *why = r->wishes ? placement_why_app_is_immovable(app)
						      ?: "the policy leaves it there"
					    : placement_why_app_stays_on_node(p, app);

		if (r->even)
			why = placement_why_even_leaves_app(p, app);
		if (!json_is_null(known))
			json_array_append_new(stays, json_pack("{ss ss ss}", "app", app->name, "node",
							       app->node->name, "reason",
							       json_string_value(known) ?: why));
	}
	return json_pack("{sb sb sO so sO}", "dry_run", r->kind == CYCLE_DRY_RUN, "failed", r->failed,
			 "moves", r->moves, "stays", stays, "nodes", r->nodes);
}

/* `error` is NULL, or says why the cycle was cut short. */
static void cycle_end(struct cycle *r, const char *error)
{
	if (r->call) {
		peer_call_send_reply(r->call, error ? answer_error("see `netctl status`", "%s", error)
						    : cycle_result(r));
		load_survey_free(&r->survey);
	} else {
		load_survey_free(&balancer.before);
		balancer.before = r->survey;
		balancer.observing = false;
	}
	json_decref(r->streams);
	json_decref(r->wishes);
	json_decref(r->estimate);
	json_decref(r->nodes);
	json_decref(r->moves);
	json_decref(r->stays);
	free(r);
}

/* ---- one migration ---- */

/* Doubles the time for which the balancer leaves the application alone. */
static void back_off(struct cycle *r, json_t *reason)
{
	const char *app = r->move.app->name;
	json_int_t ms = field_int(json_object_get(balancer.backoff, app), "ms");

	ms = 2 * (ms ?: member_get_setting_uint(r->netd->member, "balance_rest_ms") + balancer.period_ms);
	ms = ms < BACKOFF_MAX_MS ? ms : BACKOFF_MAX_MS;
	json_object_set_new(balancer.backoff, app,
			    json_pack("{sI sI}", "ms", ms, "until_ms", (json_int_t)monotonic_ms() + ms));
	log_notice("the balancer leaves %s alone for %lld s: %s", app, ms / 1000, json_string_value(reason));
}

/* The application stays, unless `other_targets` is set and another node takes it. Steals `reason`. */
static void move_refused(struct cycle *r, json_t *reason, bool other_targets)
{
	struct placement_app *app = r->move.app;

	if (r->kind == CYCLE_AUTO && !app->refused)
		back_off(r, reason);
	json_object_set_new(r->stays, app->name, reason);
	placement_mark_move_target_refused(&r->move);
	if (!other_targets || __builtin_popcountll(app->refused) >= TARGETS_MAX)
		app->held = "it cannot be migrated";
	cycle_next(r);
}

static void move_accepted(struct cycle *r, json_t *result)
{
	struct placement_move *m = &r->move;

	json_array_append_new(r->moves, json_pack("{ss ss ss ss sO* sO* sO*}", "app", m->app->name, "from",
						  m->app->node->name, "to", m->to->name, "reason", m->reason,
						  "estimated_ms", r->estimate, "frozen_ms",
						  json_object_get(result, "frozen_ms"), "unaccepted_loss",
						  json_object_get(result, "unaccepted_loss")));
	json_object_set_new(r->stays, m->app->name, json_null());
	m->app->node->hot = r->call ? m->app->node->hot : 0; /* observe the effect before the next one */
	placement_account_for_move(m);
	if (r->call)
		cycle_next(r);
	else
		cycle_end(r, nullptr);
}

static void on_migrated(void *arg, int status, json_t *answer)
{
	struct cycle *r = arg;

	balancer.migrating = false;
	if (!status && !json_object_get(answer, "error")) {
		json_object_del(balancer.backoff, r->move.app->name);
		move_accepted(r, answer);
		return;
	}
	r->failed = true;
	move_refused(r,
		     json_sprintf("its migration to %s failed: %s", r->move.to->name,
				  rpc_reply_describe_failure(status, answer)),
		     false);
}

static void ask_source(struct cycle *r, bool dry_run, peer_answer_fn *done)
{
	json_auto_t *cause =
		json_sprintf("%s (%s)", r->call ? "netctl balance" : "the balancer", r->move.reason);
	json_t *request = ENCODE(move_run_request, .app = r->move.app->name, .node = r->move.to->number,
				 .dry_run = dry_run, .max_pause_ms = r->max_pause_ms, .accept = r->accept,
				 .hurried = dry_run, .actor = r->actor, .cause = json_string_value(cause));

	peer_call(r->netd->peers, r->move.app->node->number, "move-run", request, MOVE_ROUND_MS, done, r);
	json_decref(request);
}

/* The snapshot is older than the dry run, so check again what the operator may have changed. */
static bool may_migrate(struct cycle *r)
{
	struct netd *n = r->netd;
	struct app_record v;

	return leads(n) && !balancer.migrating &&
	       tables_read_app_record(&n->sets, r->move.app->name, &v, nullptr) &&
	       (r->even || v.rules.move == RULE_MOVE_AUTO) &&
	       (r->call || (member_get_setting_uint(n->member, "balance") == MODE_ON &&
			    !kddm_count_objects(n->sets.moves)));
}

static void on_dry_run(void *arg, int status, json_t *answer)
{
	json_t *blocker = json_array_get(json_object_get(answer, "refusals"), 0);
	struct cycle *r = arg;
	struct placement_move *m = &r->move;

	json_decref(r->estimate);
	r->estimate = json_incref(json_object_get(answer, "estimated_ms"));
	/* The count includes the connections that are already split. */
	if (field_int(answer, "local_connections") > m->app->split) {
		move_refused(r, json_sprintf("it has localhost connections on %s", m->app->node->name),
			     false);
	} else if (kind_is_loss(error_kind_of(blocker))) {
		move_refused(r,
			     json_sprintf("it cannot migrate to %s without --accept %s: %s", m->to->name,
					  field_text(blocker, "kind"), field_text(blocker, "reason")),
			     true);
	} else if (status || blocker || json_object_get(answer, "error")) {
		move_refused(r,
			     json_sprintf("it cannot migrate to %s: %s", m->to->name,
					  blocker ? field_text(blocker, "reason")
						  : rpc_reply_describe_failure(status, answer)),
			     blocker);
	} else if (r->kind == CYCLE_DRY_RUN) {
		move_accepted(r, nullptr);
	} else if (!may_migrate(r)) {
		cycle_end(r, "balancing was interrupted by another migration or a change in the cluster");
	} else {
		log_notice("the balancer migrates %s from %s to %s: %s", m->app->name, m->app->node->name,
			   m->to->name, m->reason);
		balancer.migrating = true;
		ask_source(r, false, on_migrated);
	}
}

/* ---- the steps of a cycle ---- */

/* A move of the policy may have become invalid because an earlier one was refused. */
static bool next_move(struct cycle *r)
{
	struct placement_snapshot *p = &r->survey.plan;

	if (r->even)
		return placement_next_even_move(p, &r->move);
	while (json_array_size(r->wishes)) {
		r->move = placement_policy_parse_move(p, json_array_get(r->wishes, 0));
		json_array_remove(r->wishes, 0);
		if (!placement_why_app_is_immovable(r->move.app) &&
		    !placement_why_node_refuses_app(p, r->move.app, r->move.to, RULES_BALANCE))
			return true;
	}
	return !r->wishes && placement_next_balancing_move(p, &r->move);
}

static void cycle_next(struct cycle *r)
{
	bool found = leads(r->netd) && (r->call || !r->failed) && next_move(r);

	if (r->kind == CYCLE_ADVISE && leads(r->netd))
		advise(r->netd, found ? &r->move : nullptr);
	if (found && r->kind != CYCLE_ADVISE)
		ask_source(r, true, on_dry_run);
	else
		cycle_end(r, leads(r->netd) ? nullptr : "the leader has changed");
}

static bool is_draining(json_t *samples)
{
	const char *node;
	json_t *sample;

	json_object_foreach(samples, node, sample) if (field_true(sample, "draining")) return true;
	return false;
}

static void on_policy(void *arg, json_t *answer, const char *failure)
{
	json_int_t next_ms = field_int(answer, "next_ms");
	char error[POLICY_PROBLEM_SIZE + sizeof(POLICY_PATH)];
	struct cycle *r = arg;

	r->wishes = json_copy(json_object_get(answer, "moves"));
	if (!r->call && balancer.period_ms && next_ms >= NEXT_MIN_MS && next_ms <= NEXT_MAX_MS)
		uv_timer_start(&balancer.timer, on_tick, (uint64_t)next_ms, balancer.period_ms);
	if (failure && r->kind == CYCLE_ADVISE && leads(r->netd))
		advise(r->netd, nullptr);
	snprintf(error, sizeof(error), POLICY_PATH " %s", failure ?: "");
	if (failure)
		cycle_end(r, error);
	else if (is_draining(r->survey.samples))
		cycle_end(r, "a drain is in progress");
	else if (!r->call && ++balancer.cycles < PLAN_SUSTAINED)
		cycle_end(r, nullptr);
	else
		cycle_next(r);
}

/* Records one end of a split connection. */
static void add_split(struct placement_snapshot *p, const char *name, const char *peer_name,
		      const char *peer_node)
{
	struct placement_app *app = placement_find_app(p, name), *peer = placement_find_app(p, peer_name);
	struct placement_node *node = placement_find_node_by_name(p, peer_node);

	if (!app)
		return;
	if (!app->split++) {
		app->peer = peer;
		app->peer_node = node;
	} else if (app->peer_node != node) {
		app->peer = nullptr;
		app->peer_node = nullptr;
	}
}

/* Adds what the earlier cycles have shown. The command acts on the present load and retries everything. */
static void add_history(struct cycle *r)
{
	struct placement_snapshot *p = &r->survey.plan;
	const char *name;
	json_t *wait;
	void *next;

	if (r->call) {
		for (size_t i = 0; i < p->n_nodes; i++)
			p->nodes[i].hot = placement_node_is_overloaded(p, &p->nodes[i]) ? PLAN_SUSTAINED : 0;
		return;
	}
	placement_smooth_load_and_count_overload(p, &balancer.before.plan);
	json_object_foreach_safe(balancer.backoff, next, name, wait)
	{
		if (!placement_find_app(p, name))
			json_object_del(balancer.backoff, name);
		else if (monotonic_ms() < field_int(wait, "until_ms"))
			placement_find_app(p, name)->held = "its last migration was refused";
	}
}

/* `--even` usually follows a drain, so it ignores balance_rest_ms. It never gives up the mirror of a volume. */
static void begin_even(struct cycle *r)
{
	struct placement_snapshot *p = &r->survey.plan;

	for (struct placement_app *app = p->apps; app < p->apps + p->n_apps; app++) {
		const struct volume_table_record *v =
			volume_record_of_object(volume_find_by_app(&r->netd->sets, app->name));

		if (app->rests)
			app->held = nullptr;
		for (struct placement_node *to = p->nodes; v && to < p->nodes + p->n_nodes; to++)
			if (to->number != v->mirror.node)
				placement_mark_move_target_refused(
					&(struct placement_move){.app = app, .to = to});
	}
	on_policy(r, nullptr, nullptr);
}

static void on_samples(void *arg, json_t *samples)
{
	struct cycle *r = arg;
	struct placement_snapshot *p = &r->survey.plan;
	json_t *s;
	size_t i;

	if (!samples) {
		cycle_end(r, "netd is shutting down");
		return;
	}
	load_survey_build_snapshot(r->netd, &r->survey, samples, nullptr);
	add_history(r);
	json_array_foreach(r->streams, i, s)
	{
		add_split(p, field_text(s, "app"), field_text(s, "peer_app"), field_text(s, "peer_node"));
		add_split(p, field_text(s, "peer_app"), field_text(s, "app"), field_text(s, "node"));
	}
	for (i = 0; i < p->n_nodes; i++) {
		json_array_append_new(r->nodes, json_pack("{ss}", "node", p->nodes[i].name));
		json_object_update_new(json_array_get(r->nodes, i),
				       loads_of(&p->nodes[i], "cpu_load", "memory_load"));
	}
	if (r->even)
		begin_even(r);
	else
		placement_policy_run_program(r->netd, &r->survey, RULES_BALANCE, nullptr, on_policy, r);
}

static void on_streams(void *arg, json_t *list)
{
	struct cycle *r = arg;

	r->streams = list;
	load_survey_request_samples(r->netd, 0, r->call ? SURVEY_RECENT_MS : 2 * balancer.period_ms,
				    on_samples, r);
}

static void cycle_begin(struct netd *n, enum cycle_kind kind, struct peer_call *call,
			struct balance_request request)
{
	struct cycle *r = must(malloc(sizeof(*r)));

	*r = (struct cycle){.netd = n,
			    .kind = kind,
			    .call = call,
			    .even = request.options.even,
			    .max_pause_ms = (uint32_t)request.options.max_pause_ms,
			    .accept = request.options.accept,
			    .nodes = json_array(),
			    .moves = json_array(),
			    .stays = json_object()};
	snprintf(r->actor, sizeof(r->actor), "%s", request.actor ?: "");
	balancer.observing |= !call;
	if (kind == CYCLE_ADVISE) /* listing the connections is too expensive for the default mode */
		on_streams(r, nullptr);
	else
		relay_list_connections(n, 0, on_streams, r);
}

/* ---- the timer ---- */

static bool has_work(struct netd *n)
{
	const struct kddm_object *obj;
	struct app_record v;

	kddm_for_each(n->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (v.rules.move == RULE_MOVE_AUTO)
			return true;
	}
	return false;
}

static void forget(void)
{
	balancer.cycles = 0;
	load_survey_free(&balancer.before);
}

static void on_tick(uv_timer_t *t)
{
	struct netd *n = t->data;
	enum mode mode = member_get_setting_uint(n->member, "balance");

	if (balancer.observing || !n->datapath)
		return;
	if (mode != MODE_OFF && leads(n) && has_work(n)) {
		cycle_begin(n, mode == MODE_ON ? CYCLE_AUTO : CYCLE_ADVISE, nullptr,
			    (struct balance_request){});
		return;
	}
	forget();
	placement_policy_dry_run_if_failed(n);
}

/* The timer runs only while there is an application to balance or a failure of the policy to clear. */
static void on_entry(void *arg, uint64_t index)
{
	struct netd *n = arg;
	char text[POLICY_PROBLEM_SIZE];
	bool needed = (kddm_count_objects(n->sets.apps) &&
		       member_get_setting_uint(n->member, "balance") != MODE_OFF) ||
		      placement_policy_last_error(n, member_own_node_number(n->member), text);
	unsigned int ms = needed ? member_get_setting_uint(n->member, "balance_ms") : 0;

	if (!member_is_leader(n->member) || !ms)
		forget();
	if (ms == balancer.period_ms)
		return;
	balancer.period_ms = ms;
	if (ms)
		uv_timer_start(&balancer.timer, on_tick, ms, ms);
	else
		uv_timer_stop(&balancer.timer);
}

static void on_snapshot(void *arg)
{
	on_entry(arg, 0);
}

/* ---- the command ---- */

static void peer_balance(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const struct balance_request given = DECODE(balance_request, request);

	if (!leads(arg))
		peer_call_send_reply(call, answer_error_of(KIND_BUSY, "try again", "the leader has changed"));
	else
		cycle_begin(arg, given.options.dry_run ? CYCLE_DRY_RUN : CYCLE_COMMAND, call, given);
}

static void ctl_balance(void *arg, struct ctl_request *r, json_t *args)
{
	struct member_cluster_status cluster;
	struct netd *n = arg;

	member_get_cluster_status(n->member, &cluster);
	if (cluster.leader)
		ask_node(n, r, cluster.leader, "balance",
			 ENCODE(balance_request, DECODE(balance_arguments, args), ctl_request_actor(r)),
			 MOVE_ROUND_MS);
	else
		ctl_fail(r, CTL_NO_QUORUM, "try again in a moment", "the cluster has no leader");
}

int balance_start(struct netd *n)
{
	static const struct kddm_observer_ops linker = {.entry_done = on_entry, .reset = on_snapshot};

	balancer.backoff = json_object();
	uv_timer_init(n->loop, &balancer.timer);
	uv_unref((uv_handle_t *)&balancer.timer);
	balancer.timer.data = n;
	ctl_register_command(n->ctl, "balance", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_balance, n);
	return peer_register_call_handler(n->peers, "balance", peer_balance, n)
		       ?: kddm_add_observer(n->sets.apps, &linker, n);
}
