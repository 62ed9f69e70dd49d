// SPDX-License-Identifier: GPL-2.0
/* The notes are {APP: {"first": the node of the first shadow, "tried": {NAME: true}, "exhausted": true}}. */
#include "second_shadow.h"

#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/placement/load/survey.h"
#include "userland/netd/placement/place.h"
#include "userland/netd/placement/shadow_node.h"

struct order {
	struct netd *netd;
	const char *app;
	json_t *note;
	uint32_t node; /* of the second shadow */
	void (*done)(void *arg);
	void *arg;
};

static bool has_netd(struct netd *n, uint32_t node)
{
	const struct node_info *info =
		nodes_find_by_number(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), node);

	return info && !(info->flags & NODE_AWAY);
}

/* Returns NULL unless the application has a shadow, and its rounds succeed. */
static const struct shadow_record *working_shadow(struct netd *n, const char *app)
{
	const struct shadow_record *v = shadow_record_of(&n->sets, app);

	return v && v->state == SHADOW_FOLLOWS && v->usable.node && !*v->problem && has_netd(n, v->app.node)
		       ? v
		       : nullptr;
}

/* If the drain has stopped waiting for a second shadow, the first one must stay. */
uint32_t second_shadow_preferred_node(struct netd *n, json_t *notes, const char *app)
{
	const struct shadow_record *v = shadow_record_of(&n->sets, app);
	const uint32_t first = (uint32_t)field_int(json_object_get(notes, app), "first");

	if (v && v->usable.node && v->filling.node)
		return v->filling.node;
	return first ?: working_shadow(n, app) ? v->usable.node : 0;
}

bool second_shadow_is_filling(struct netd *n, const char *app)
{
	const struct shadow_record *v = working_shadow(n, app);

	return v && v->filling.node;
}

static void finish(struct order *o)
{
	o->done(o->arg);
	free(o);
}

static void exclude(struct order *o, uint32_t node)
{
	json_object_set_new(json_object_get(o->note, "tried"), member_node_name(o->netd->member, node),
			    json_true());
}

/* The primary node clears the place again if that node refuses the shadow. */
static void on_written(void *arg, const struct kddm_batch_result *result)
{
	struct order *o = arg;

	if (o->netd->datapath && !kddm_result_error(result))
		exclude(o, o->node);
	finish(o);
}

static void on_samples(void *arg, json_t *samples)
{
	struct order *o = arg;
	struct netd *n = o->netd;
	const struct shadow_record *old = samples ? working_shadow(n, o->app) : nullptr;
	struct shadow_record v;
	struct kddm_batch *b;

	if (!old || old->filling.node) {
		finish(o);
		return;
	}
	v = *old;
	exclude(o, v.usable.node);
	if (!shadow_node_choose(n, o->app, samples, json_object_get(o->note, "tried"), &v)) {
		json_object_set_new(o->note, "exhausted", json_true());
		finish(o);
		return;
	}
	o->node = v.filling.node;
	b = kddm_batch_new(n->kddm, true);
	kddm_require(b, kddm_put(b, n->sets.shadows, o->app, strlen(o->app), &v, sizeof(v),
				 shadow_find(&n->sets, o->app)->version));
	kddm_batch_submit(b, on_written, o);
}

bool second_shadow_order(struct netd *n, json_t *notes, const char *app, uint32_t target,
			 void (*done)(void *arg), void *arg)
{
	const struct shadow_record *v = working_shadow(n, app);
	struct order *o;

	if (!v || v->usable.node != target || v->filling.node ||
	    field_true(json_object_get(notes, app), "exhausted"))
		return false;
	if (!json_object_get(notes, app))
		json_object_set_new(notes, app, json_pack("{si s{}}", "first", (int)target, "tried"));
	o = must(malloc(sizeof(*o)));
	*o = (struct order){n, app, json_object_get(notes, app), .done = done, .arg = arg};
	load_survey_request_samples(n, PLACE_START_AGE_MS, SURVEY_RECENT_MS, on_samples, o);
	return true;
}
