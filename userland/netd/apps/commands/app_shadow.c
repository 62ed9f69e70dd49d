// SPDX-License-Identifier: GPL-2.0
#include "app_shadow.h"

#include "userland/lib/proto/messages/message.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/netd/apps/failure/shadow_verdict.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/tables/records/shadow_table.h"

#define LIST_MS 500 /* the longest delay that an unresponsive node adds to a command */

static void set_verdict(struct netd *n, const struct shadow_record *v, json_t *shadow)
{
	json_t *age = json_object_get(shadow, "age_ms");
	const struct shadow_verdict is =
		shadow_judge(n, v, age ? json_integer_value(age) : SHADOW_AGE_UNKNOWN);
	const char *state = is.fitness == SHADOW_USABLE	      ? "usable"
			    : is.fitness != SHADOW_INCOMPLETE ? "unusable"
			    : v->filling.node		      ? "filling"
							      : "none";
	const char *problem = *v->problem ? v->problem : v->usable.node ? is.why : nullptr;

	json_object_set_new(shadow, "state", json_string(state));
	if (problem)
		json_object_set_new(shadow, "problem", jsonline_string(problem, sizeof(v->problem)));
}

json_t *app_shadow_to_json(struct netd *n, const char *app)
{
	const struct shadow_record *v = shadow_record_of(&n->sets, app);
	json_t *shadow;
	uint32_t node;

	if (!v)
		return nullptr;
	node = v->usable.node ?: v->filling.node;
	shadow = json_pack("{ss? sn sI}", "node", node ? member_node_name(n->member, node) : nullptr, "state",
			   "interval_ms", (json_int_t)v->interval_ms);
	if (v->max_age_ms)
		json_object_update_new(shadow, json_pack("{sI sI}", "max_age_ms", (json_int_t)v->max_age_ms,
							 "wanted_interval_ms", (json_int_t)v->interval_ms));
	set_verdict(n, v, shadow);
	return shadow;
}

/* Returns NULL if there are none. */
static json_t *notes_to_json(json_t *notes)
{
	json_t *list = json_array_size(notes) ? json_array() : nullptr, *note;
	size_t i;

	json_array_foreach(notes, i, note)
	{
		const char *path = field_text(note, "path");

		json_array_append_new(list,
				      json_sprintf("%s%s%s; %s", path, *path ? ": " : "",
						   field_text(note, "reason"), field_text(note, "remedy")));
	}
	return list;
}

void app_shadow_merge(struct netd *n, const char *app, json_t *shadow, json_t *entry)
{
	const struct shadow_status s = DECODE(shadow_status, entry);
	const struct shadow_record *v = shadow_record_of(&n->sets, app);

	/* While a replacement is filled, the primary node reports that one. */
	if (v && v->usable.node && s.usable && s.id == v->usable.id) {
		if (field_equals(shadow, "state", "unusable")) /* that verdict was made without this age */
			json_object_del(shadow, "problem");
		json_object_set(shadow, "age_ms", json_object_get(entry, "age_ms"));
		set_verdict(n, v, shadow);
	}
	if (!s.wanted_ms)
		return;
	json_object_update_new(shadow, json_pack("{sI sI sI sf sI}", "interval_ms", (json_int_t)s.interval_ms,
						 "rounds", (json_int_t)s.rounds, "skipped",
						 (json_int_t)s.skipped, "freeze_ms",
						 (double)s.freeze_us / 1000, "bytes", (json_int_t)s.bytes));
	json_object_set_new(shadow, "notes", notes_to_json(s.notes));
	if (s.problem && !json_object_get(shadow, "problem"))
		json_object_set_new(shadow, "problem", json_string(s.problem));
}

struct listing {
	struct netd *netd;
	struct ctl_request *request;
	json_t *rows;
	json_t *shadows; /* {APP: the object that its rows share} */
	json_t *nodes;	 /* {NAME: number} of the nodes to ask */
	size_t pending;
};

static void want_node(struct listing *l, uint32_t node)
{
	if (node && member_node_is_alive(l->netd->member, node))
		json_object_set_new(l->nodes, member_node_name(l->netd->member, node), json_integer(node));
}

static void add_shadows(struct listing *l, json_t *rows)
{
	json_t *row;
	size_t i;

	json_array_foreach(rows, i, row)
	{
		const char *app = field_string(row, "app") ?: field_string(row, "job") ?: field_string(row, "service");
		const struct shadow_record *v = app ? shadow_record_of(&l->netd->sets, app) : nullptr;

		add_shadows(l, json_object_get(row, "instances"));
		add_shadows(l, json_object_get(row, "shadows"));
		if (!v || field_equals(row, "state", "waiting")) /* a waiting start may have the same name */
			continue;
		if (!json_object_get(l->shadows, app))
			json_object_set_new(l->shadows, app, app_shadow_to_json(l->netd, app));
		json_object_set(row, "shadow", json_object_get(l->shadows, app));
		want_node(l, v->app.node);
		want_node(l, v->usable.node);
	}
}

static void listing_put(struct listing *l)
{
	if (--l->pending)
		return;
	ctl_reply_ok(l->request, l->rows);
	json_decref(l->shadows);
	json_decref(l->nodes);
	free(l);
}

static void on_list(void *arg, int status, json_t *answer)
{
	json_t *entries = DECODE(shadow_list, answer).shadows, *entry;
	struct listing *l = arg;
	const char *app;

	json_object_foreach(entries, app, entry)
	{
		if (l->netd->apps && json_object_get(l->shadows, app))
			app_shadow_merge(l->netd, app, json_object_get(l->shadows, app), entry);
	}
	listing_put(l);
}

void app_shadow_reply(struct netd *n, struct ctl_request *r, json_t *rows)
{
	struct listing *l = must(malloc(sizeof(*l)));
	json_auto_t *request = json_object();
	const char *name;
	json_t *node;

	*l = (struct listing){n, r, rows, json_object(), json_object(), 1};
	if (n->apps && kddm_count_objects(n->sets.shadows))
		add_shadows(l, rows);
	l->pending += json_object_size(l->nodes);
	json_object_foreach(l->nodes, name, node) peer_call(n->peers, (uint32_t)json_integer_value(node),
							    "shadow-list", request, LIST_MS, on_list, l);
	listing_put(l);
}
