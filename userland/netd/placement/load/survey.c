// SPDX-License-Identifier: GPL-2.0
#include "survey.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "child.h"
#include "load.h"
#include "userland/lib/proto/messages/placement.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/kernel/cpu.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/apps/options/constraints.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/datapath/serve/serve.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/netd.h"
#include "userland/netd/tables/records/shadow_table.h"
#include "userland/netd/tables/stamp_age.h"

#define ASK_MS	  (CHILD_MS + 1000)
#define STALL_MAX 3 /* a starved application would use at most this many times more CPU time */

/* ---- asking the nodes ---- */

struct question {
	struct netd *netd;
	survey_fn *done;
	void *arg;
};

static json_t *latest;
static int64_t latest_ms;

static void on_samples(void *arg, json_t *samples)
{
	struct question q = *(struct question *)arg;

	free(arg);
	json_decref(latest);
	latest = json_incref(samples);
	latest_ms = monotonic_ms();
	q.done(q.arg, q.netd->datapath ? samples : nullptr);
}

void load_survey_request_samples(struct netd *n, unsigned int age_ms, unsigned int window_ms, survey_fn *done,
				 void *arg)
{
	struct question *q;
	json_t *request;

	if (!n->datapath || (latest && monotonic_ms() - latest_ms < age_ms)) {
		done(arg, n->datapath ? latest : nullptr);
		return;
	}
	q = must(malloc(sizeof(*q)));
	*q = (struct question){n, done, arg};
	request = ENCODE(sample_request, .window_ms = window_ms);
	datapath_ask(n->datapath, 0, "load", request, ASK_MS, on_samples, q);
	json_decref(request);
}

/* ---- the snapshot ---- */

/*
 * On a saturated node, an application's CPU time understates its demand, so add the time for which it
 * waited. On other nodes, waiting is ordinary queueing.
 */
static double demand_of(const struct placement_snapshot *p, json_t *sample, json_t *usage)
{
	double cpu = field_number(usage, "cpu"), stall = field_number(usage, "cpu_pressure");

	if (100 * field_number(sample, "cpu") <= p->cpu_high * field_number(sample, "cpus"))
		return cpu;
	return cpu + (stall < STALL_MAX * cpu ? stall : STALL_MAX * cpu);
}

static void add_node(struct netd *n, struct load_survey *s, const struct node_info *info)
{
	struct placement_node *node = &s->plan.nodes[s->plan.n_nodes++];
	json_t *sample = json_object_get(s->samples, info->name);

	snprintf(node->name, sizeof(node->name), "%s", info->name);
	node->number = info->number;
	node->closed = (info->flags & NODE_AWAY) || member_node_refuses_apps(n->member, info->number) ||
		       vip_mask_given_up_by_node(n->datapath, info->number);
	node->cpus = (unsigned int)field_number(sample, "cpus");
	node->memory_total = (uint64_t)field_number(sample, "memory_total");
	node->cpu = field_number(sample, "cpu");
	node->memory = field_number(sample, "memory");
	node->sample = node->cpus ? PLAN_SAMPLED : PLAN_SILENT;
	node->platform = node->cpus ? field_string(sample, "platform") ?: CPU_PLATFORM_AMD64 : nullptr;
}

/* A migration holds the application until its record is removed. */
static const char *why_held(struct netd *n, const char *name)
{
	const struct app_status status = app_status(n, name);

	return app_state_word(status.migration_step ? APP_IS_MIGRATING : status.state, APP_WORDS_BALANCE);
}

static void add_app(struct netd *n, struct placement_snapshot *p, const struct kddm_object *obj)
{
	struct placement_app *app = &p->apps[p->n_apps];
	struct migration_record m;
	struct app_record v;
	bool moving;

	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	tables_key_to_app_name(obj, app->name);
	moving = tables_read_migration_record(&n->sets, app->name, &m, nullptr) && m.step != MOVE_ABORTED;
	app->node = placement_find_node_by_number(p, moving ? m.dst : v.node);
	if (!app->node)
		return;
	app->rules = v.rules;
	app->shared = v.share;
	app->held = why_held(n, app->name);
	app->rests = !app->held && v.moved_ms &&
		     stamp_age_ms(v.moved_ms) < member_get_setting_uint(n->member, "balance_rest_ms");
	if (app->rests)
		app->held = "its last migration was less than balance_rest_ms ago";
	app->node->apps++;
	app->node->reserved_cpus += v.rules.cpus;
	app->node->reserved_memory += v.rules.memory;
	p->n_apps++;
}

/* Transfers the load of each sampled application from the sampled node to the application's node. */
static void add_usage(struct placement_snapshot *p, struct placement_node *node, json_t *sample)
{
	const char *name;
	json_t *usage;

	json_object_foreach(json_object_get(sample, "apps"), name, usage)
	{
		struct placement_app *app = placement_find_app(p, name);

		node->cpu -= field_number(usage, "cpu");
		node->memory -= field_number(usage, "memory");
		if (!app || !app->node || app->memory > 0)
			continue;
		app->cpu = demand_of(p, sample, usage);
		app->memory = field_number(usage, "memory");
		app->node->cpu += app->cpu;
		app->node->memory += app->memory;
	}
}

/* A node's sample includes the memory of its complete shadows. */
static void add_shadow(struct placement_snapshot *p, const struct shadow_record *v)
{
	struct placement_node *usable = placement_find_node_by_number(p, v->usable.node);
	struct placement_node *filling = placement_find_node_by_number(p, v->filling.node);

	if (usable && v->state != SHADOW_RESUMES)
		usable->reserved_memory += v->bytes;
	if (filling && !*v->problem) {
		filling->reserved_memory += v->bytes;
		filling->memory += (double)v->bytes;
	}
}

static bool serves(void *arg, const struct placement_app *app, const struct placement_node *node)
{
	struct lb_backend_conflict rival;
	struct netd *n = arg;

	return claims_lb_node_has_other_backend(n->claims, app->name, node->number, &rival) ||
	       placement_node_has_sibling(n, app->name, node->number, 0);
}

void load_survey_build_snapshot(struct netd *n, struct load_survey *s, json_t *samples,
				const struct placement_app *start)
{
	struct kddm_set *nodes = kddm_find_set_by_id(n->kddm, NODES_TYPE_ID);
	const struct kddm_object *obj;
	struct placement_snapshot *p = &s->plan;

	s->samples = json_incref(samples);
	*p = (struct placement_snapshot){
		.nodes = must(calloc(kddm_count_objects(nodes) + 1, sizeof(*p->nodes))),
		.apps = must(calloc(kddm_count_objects(n->sets.apps) + 1, sizeof(*p->apps))),
		.cpu_high = member_get_setting_uint(n->member, "balance_high"),
		.memory_high = member_get_setting_uint(n->member, "balance_memory_high"),
		.serves = serves,
		.arg = n};
	kddm_for_each(nodes, obj)
	{
		if (node_is_in_datapath(obj->value))
			add_node(n, s, obj->value);
	}
	kddm_for_each(n->sets.apps, obj) add_app(n, p, obj);
	kddm_for_each(n->sets.shadows, obj) add_shadow(p, obj->value);
	if (start)
		p->apps[p->n_apps++] = *start;
	placement_sort_and_group_apps(p);
	for (size_t i = 0; i < p->n_nodes; i++)
		add_usage(p, &p->nodes[i], json_object_get(samples, p->nodes[i].name));
}

void load_survey_free(struct load_survey *s)
{
	free(s->plan.nodes);
	free(s->plan.apps);
	json_decref(s->samples);
	*s = (struct load_survey){0};
}

/* ---- JSON ---- */

static json_int_t percent(double fraction)
{
	return fraction > 0 ? (json_int_t)(100 * fraction + 0.5) : 0;
}

static void put_usage(json_t *o, json_t *usage, double demand)
{
	static const char *const fractions[] = {"cpu", "cpu_pressure", "memory_pressure", "io_pressure"};

	if (!json_object_get(usage, "cpu"))
		return;
	for (size_t i = 0; i < ARRAY_SIZE(fractions); i++)
		json_object_set_new(o, fractions[i],
				    json_integer(percent(field_number(usage, fractions[i]))));
	json_object_set_new(o, "cpu_demand", json_integer(percent(demand)));
	json_object_set(o, "memory", json_object_get(usage, "memory"));
}

json_t *load_survey_nodes_to_json(const struct load_survey *s)
{
	static const char *const copied[] = {"cpus", "memory_total", "probes", "probe_error", "error"};
	json_t *list = json_array();

	for (const struct placement_node *node = s->plan.nodes; node < s->plan.nodes + s->plan.n_nodes;
	     node++) {
		json_t *sample = json_object_get(s->samples, node->name);
		json_t *o = json_pack("{ss sb si si sI}", "node", node->name, "accepts", !node->closed,
				      "apps", (int)node->apps, "reserved_cpus", (int)node->reserved_cpus,
				      "reserved_memory", (json_int_t)node->reserved_memory);

		put_usage(o, sample, node->cpu);
		for (size_t i = 0; i < ARRAY_SIZE(copied); i++)
			if (json_object_get(sample, copied[i]))
				json_object_set(o, copied[i], json_object_get(sample, copied[i]));
		if (node->sample == PLAN_SAMPLED)
			json_object_update_new(
				o,
				json_pack("{sI sI}", "cpu_load",
					  percent(placement_node_cpu_percent(node, 0) / 100), "memory_load",
					  percent(placement_node_memory_percent(node, 0) / 100)));
		json_array_append_new(list, o);
	}
	return list;
}

json_t *load_survey_apps_to_json(const struct load_survey *s)
{
	json_t *list = json_array();

	for (const struct placement_app *app = s->plan.apps; app < s->plan.apps + s->plan.n_apps; app++) {
		const char *node = app->node ? app->node->name : "";
		json_t *sampled = json_object_get(json_object_get(s->samples, node), "apps");
		json_t *o = json_pack("{ss ss sb so}", "app", app->name, "node", node, "movable",
				      app->node && !placement_why_app_is_immovable(app), "rules",
				      app_rules_json(&app->rules));

		put_usage(o, json_object_get(sampled, app->name), app->cpu);
		json_array_append_new(list, o);
	}
	return list;
}
