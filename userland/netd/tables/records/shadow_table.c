// SPDX-License-Identifier: GPL-2.0
/* The rules in this file are part of the state machine, and must give the same result in all later releases. */
#include "shadow_table.h"

#include <string.h>

#include "userland/netd/tables/engine/nodes.h"
#include "suspended_table.h"

static void clear_if_down(struct kddm *k, struct shadow_place *place)
{
	const struct node_info *node =
		nodes_find_by_number(kddm_find_set_by_id(k, OBJECT_NODES), place->node);

	if (!node || node->state != NODE_UP)
		*place = (struct shadow_place){0};
}

/* `app` is zero if the name is free. Returns 0 if the record has become obsolete. */
static enum shadow_state next_state(const struct shadow_record *v, const struct app_record *app,
				    uint32_t dead)
{
	const uint32_t holder = v->state == SHADOW_RESUMES ? v->usable.node : v->app.node;

	if (!app->node)
		return v->state == SHADOW_ORPHANED || (dead && holder == dead) ? SHADOW_ORPHANED : 0;
	if (app->since_ms != v->app.since_ms)
		return 0;
	if (app->node == v->app.node || v->state == SHADOW_FOLLOWS)
		return SHADOW_FOLLOWS;
	return app->node == v->usable.node ? SHADOW_RESUMES : 0;
}

/* Brings a record into line with the tables `apps` and `nodes`. `dead` is the node that has just died, or 0. */
static void settle(struct kddm *k, const struct kddm_object *obj, uint32_t dead)
{
	const struct kddm_object *name =
		kddm_find_object(kddm_find_set_by_id(k, OBJECT_APPS), obj->key, obj->key_len);
	struct app_record app = {0};
	struct shadow_record v;

	memcpy(&v, obj->value, sizeof(v));
	if (name)
		tables_copy_value_zero_padded(name, &app, sizeof(app));
	v.state = next_state(&v, &app, dead);
	if (v.state == SHADOW_FOLLOWS && app.node != v.app.node) {
		v.usable = v.filling = (struct shadow_place){0};
		memset(v.problem, 0, sizeof(v.problem));
	}
	if (v.state == SHADOW_FOLLOWS)
		memcpy(&v.app, &app, sizeof(app));
	else
		v.filling = (struct shadow_place){0};
	clear_if_down(k, &v.usable);
	clear_if_down(k, &v.filling);
	if (dead && v.state == SHADOW_ORPHANED)
		suspended_exclude_old_nodes(k);
	if (!v.state)
		kddm_rule_remove(k, OBJECT_SHADOWS, obj->key, obj->key_len);
	else if (memcmp(&v, obj->value, sizeof(v)))
		kddm_rule_put(k, OBJECT_SHADOWS, obj->key, obj->key_len, &v, sizeof(v), 0);
}

/* The rule of the table `suspended` has already put a resumed application back. */
static void on_change(struct kddm *k, uint16_t type, const struct kddm_object *old,
		      const struct kddm_object *obj)
{
	struct kddm_object named = *(obj ?: old);

	if (type == OBJECT_SUSPENDED && suspended_origin(&named) == OBJECT_APPS)
		named = suspended_original(&named);
	else if (type != OBJECT_APPS && type != OBJECT_SHADOWS)
		return;
	obj = kddm_find_object(kddm_find_set_by_id(k, OBJECT_SHADOWS), named.key, named.key_len);
	if (obj)
		settle(k, obj, 0);
}

static bool object_valid(const void *key, size_t key_len, const void *value, size_t value_len)
{
	const struct shadow_record *v = value;

	return key_len < APP_NAME_MAX && !memchr(key, 0, key_len) && value_len >= sizeof(*v) &&
	       v->state >= SHADOW_FOLLOWS && v->state <= SHADOW_RESUMES && v->app.node &&
	       memchr(v->problem, 0, sizeof(v->problem));
}

const struct kddm_set_descriptor shadows_type = {
	.id = OBJECT_SHADOWS,
	.name = "shadows",
	.valid = object_valid,
	.on_death = settle,
	.on_death_any = true,
	.on_any_change = on_change,
};
