// SPDX-License-Identifier: GPL-2.0
/* The rules in this file are part of the state machine, and must give the same result in all later releases. */
#include "suspended_table.h"

#include <stdio.h>
#include <string.h>

#include "data_table.h"
#include "userland/netd/tables/engine/nodes.h"
#include "service_table.h"
#include "volume_table.h"

#define for_each_removable(set, obj)                                        \
	for (const struct kddm_object *obj = kddm_first_object(set), *next; \
	     obj && (next = kddm_next_object(set, obj), true); obj = next)

static const struct suspended_record *header(const struct kddm_object *obj)
{
	return obj->value;
}

static struct kddm_set *table(struct kddm *k)
{
	return kddm_find_set_by_id(k, OBJECT_SUSPENDED);
}

static const struct kddm_object *find(struct kddm_set *set, enum object_type type, const void *key,
				      size_t len)
{
	uint8_t whole[KDDM_KEY_MAX] = {(uint8_t)type};

	if (len >= sizeof(whole))
		return nullptr;
	memcpy(whole + 1, key, len);
	return kddm_find_object(set, whole, len + 1);
}

static const struct kddm_object *find_app(struct kddm_set *set, const char *name)
{
	return find(set, OBJECT_APPS, name, strnlen(name, APP_NAME_MAX));
}

#define SIGNALS_MARK "\0signal" /* no app_record ends like this */

uint64_t suspended_signals(const struct kddm_object *app)
{
	struct suspended_signals v;

	if (suspended_origin(app) != OBJECT_APPS || app->value_len < sizeof(*header(app)) + sizeof(v))
		return 0;
	memcpy(&v, (const char *)app->value + app->value_len - sizeof(v), sizeof(v));
	return memcmp(v.mark, SIGNALS_MARK, sizeof(v.mark)) ? 0 : v.mask;
}

static size_t length_without_signals(const struct kddm_object *obj)
{
	return obj->value_len - (suspended_signals(obj) ? sizeof(struct suspended_signals) : 0);
}

struct kddm_object suspended_original(const struct kddm_object *obj)
{
	return (struct kddm_object){.key = (const char *)obj->key + 1,
				    .key_len = obj->key_len - 1,
				    .value = header(obj) + 1,
				    .value_len = length_without_signals(obj) - sizeof(*header(obj)),
				    .owner = header(obj)->node};
}

static void read_original(const struct kddm_object *obj, void *out, size_t size)
{
	const struct kddm_object original = suspended_original(obj);

	tables_copy_value_zero_padded(&original, out, size);
}

/* ---- the death of a node ---- */

static void keep(struct kddm *k, enum object_type type, const struct kddm_object *obj,
		 const struct suspended_record *head)
{
	uint8_t key[1 + KDDM_KEY_MAX] = {(uint8_t)type}, value[sizeof(*head) + KDDM_VALUE_MAX];

	memcpy(key + 1, obj->key, obj->key_len);
	memcpy(value, head, sizeof(*head));
	memcpy(value + sizeof(*head), obj->value, obj->value_len);
	kddm_rule_put(k, OBJECT_SUSPENDED, key, 1 + obj->key_len, value, sizeof(*head) + obj->value_len, 0);
}

/* Returns NULL for an object that is not kept. The other backends take the clients of a load-balanced port. */
static const char *app_of(enum object_type type, const struct kddm_object *obj)
{
	const struct port_claim_record *port = obj->value;

	if (type == OBJECT_PORTS)
		return ((const struct port_claim_key *)obj->key)->node || port->flags & PORT_PINNED
			       ? nullptr
			       : port->app;
	if (type == OBJECT_FLOWS)
		return ((const struct tcp_flow_exception_record *)obj->value)->app;
	return service_object_is_definition(obj) ? nullptr
						 : ((const struct service_instance_record *)obj->value)->app;
}

static void keep_belongings(struct kddm *k, enum object_type type, uint32_t node)
{
	const struct kddm_object *obj;

	kddm_for_each(kddm_find_set_by_id(k, type), obj)
	{
		const char *name = obj->owner == node ? app_of(type, obj) : nullptr;
		const struct kddm_object *app = name ? find_app(table(k), name) : nullptr;

		if (app && header(app)->node == node)
			keep(k, type, obj, header(app));
	}
}

/* The rules of the table `moves` decide about an application that is migrating. */
static bool keep_apps(struct kddm *k, const struct suspended_record *common)
{
	const struct kddm_object *obj;
	bool any = false;

	kddm_for_each(kddm_find_set_by_id(k, OBJECT_APPS), obj)
	{
		struct suspended_record head = *common;

		if (obj->owner != head.node ||
		    ((const struct app_record *)obj->value)->state != APP_RUNNING ||
		    kddm_find_object(kddm_find_set_by_id(k, OBJECT_MOVES), obj->key, obj->key_len))
			continue;
		tables_key_to_app_name(obj, head.app);
		keep(k, OBJECT_APPS, obj, &head);
		any = true;
	}
	return any;
}

void suspended_exclude_old_nodes(struct kddm *k)
{
	keep(k, OBJECT_SUSPENDED, &(struct kddm_object){.key = "", .value = ""},
	     &(struct suspended_record){0});
}

static void on_suspension(struct kddm *k, uint32_t node, uint32_t generation, uint64_t now_ms)
{
	const struct suspended_record head = {node, generation, now_ms};
	const struct kddm_object *obj;

	if (!keep_apps(k, &head))
		return;
	keep_belongings(k, OBJECT_PORTS, node);
	keep_belongings(k, OBJECT_FLOWS, node);
	keep_belongings(k, OBJECT_SERVICES, node);
	kddm_for_each(kddm_find_set_by_id(k, OBJECT_BLOCKS), obj)
	{
		if (obj->owner == node)
			keep(k, OBJECT_BLOCKS, obj, &head);
	}
	suspended_exclude_old_nodes(k);
}

/* ---- successors that have not executed yet ---- */

#define NO_NAME "/"

static const struct successor_record *find_successor(struct kddm *k, const char *name)
{
	const struct kddm_object *obj =
		kddm_find_object(kddm_find_set_by_id(k, OBJECT_SUCCESSORS), name, strlen(name));

	return obj ? obj->value : nullptr;
}

static void drop_successor(struct kddm *k, const char *name)
{
	if (find_successor(k, name))
		kddm_rule_remove(k, OBJECT_SUCCESSORS, name, strlen(name));
}

/* The object NO_NAME stays in the table. Nothing reads it, but every replay of a stored log must produce it. */
static void on_successor(struct kddm *k, const struct kddm_object *obj)
{
	char name[APP_NAME_MAX];

	tables_key_to_app_name(obj, name);
	if (!find_app(table(k), name))
		drop_successor(k, name);
	if (!find_successor(k, NO_NAME))
		kddm_rule_put(k, OBJECT_SUCCESSORS, NO_NAME, strlen(NO_NAME), &(struct successor_record){0},
			      sizeof(struct successor_record), 0);
}

/* `changed` has just been written or, without `exists`, removed. Returns true if the suspension outlasts that. */
static bool is_tentative(struct kddm *k, const struct kddm_object *copy, const struct kddm_object *changed,
			 bool exists)
{
	const enum object_type type = suspended_origin(copy);
	const struct successor_record *successor = find_successor(k, header(copy)->app);
	const struct app_record *app = changed->value;

	/* The leader may also rewrite an instance that waits. */
	if (type == OBJECT_SERVICES)
		return exists && (successor || !changed->owner) &&
		       !strcmp(app_of(type, changed), header(copy)->app);
	if (!successor)
		return false;
	if (type == OBJECT_APPS)
		return app->state == APP_STARTING && app->since_ms == successor->since_ms;
	return type == OBJECT_PORTS && !strcmp(app_of(type, changed) ?: "", header(copy)->app);
}

/* ---- the end of a suspension ---- */

static void drop(struct kddm *k, const struct kddm_object *obj)
{
	kddm_rule_remove(k, OBJECT_SUSPENDED, obj->key, obj->key_len);
}

static void resume(struct kddm *k, const struct suspended_record *app)
{
	drop_successor(k, app->app);
	for_each_removable(table(k), obj)
	{
		const struct kddm_object o = suspended_original(obj);

		if (o.owner != app->node || (*header(obj)->app && strcmp(header(obj)->app, app->app)))
			continue;
		drop(k, obj);
		kddm_rule_put(k, suspended_origin(obj), o.key, o.key_len, o.value, o.value_len, o.owner);
	}
}

/* The blocks go with the node's last application. Their keys sort after those of all applications. */
static void release(struct kddm *k, const struct suspended_record *app)
{
	bool has_others = false;

	drop_successor(k, app->app);
	for_each_removable(table(k), obj)
	{
		if (header(obj)->node != app->node)
			continue;
		if (*header(obj)->app ? !strcmp(header(obj)->app, app->app) : !has_others)
			drop(k, obj);
		else
			has_others = true;
	}
}

/* Another VIP may get the index, with which the keys of ports and flows begin. */
static void drop_vip(struct kddm *k, const struct vip_record *vip)
{
	for_each_removable(table(k), obj)
	{
		if ((suspended_origin(obj) == OBJECT_PORTS || suspended_origin(obj) == OBJECT_FLOWS) &&
		    *(const uint8_t *)suspended_original(obj).key == vip->index)
			drop(k, obj);
	}
}

static void on_data_change(struct kddm *k, const struct data_dir_record *was,
			   const struct data_dir_record *is)
{
	const struct kddm_object *app = was->idle ? nullptr : find_app(table(k), was->names[0]);

	if (app && (!is || strcmp(is->names[0], was->names[0]) || is->generation != was->generation))
		release(k, header(app));
}

static void on_volume_change(struct kddm *k, const struct volume_table_record *was,
			     const struct volume_table_record *is)
{
	const struct kddm_object *app = find_app(table(k), was->app);
	struct app_record v;

	if (!app)
		return;
	read_original(app, &v, sizeof(v));
	if (v.since_ms == was->app_since_ms && (!is || is->phase == VOLUME_DELETING ||
						is->owner.node != v.node || is->app_since_ms != v.since_ms))
		release(k, header(app));
}

/* The loss of a source port ends only its connections. */
static void on_original_change(struct kddm *k, const struct kddm_object *copy)
{
	const enum object_type type = suspended_origin(copy);
	struct port_claim_record port;

	read_original(copy, &port, sizeof(port));
	if (type == OBJECT_APPS || type == OBJECT_SERVICES ||
	    (type == OBJECT_PORTS && !(port.flags & PORT_SOURCE)))
		release(k, header(copy));
	else
		drop(k, copy);
}

static void on_change(struct kddm *k, uint16_t type, const struct kddm_object *old,
		      const struct kddm_object *obj)
{
	const struct kddm_object *either = obj ?: old;
	const struct kddm_object *copy = either ? find(table(k), type, either->key, either->key_len)
						: nullptr;

	if (copy && is_tentative(k, copy, either, obj))
		return;
	if (copy)
		on_original_change(k, copy);
	else if (type == OBJECT_SUCCESSORS && obj)
		on_successor(k, obj);
	else if (!old)
		return;
	else if (type == OBJECT_SUSPENDED && !obj)
		release(k, header(old));
	else if (type == OBJECT_SUSPENDED && obj->owner == header(old)->node)
		resume(k, header(old));
	else if (type == OBJECT_VIPS && !obj)
		drop_vip(k, old->value);
	else if (type == OBJECT_DATA)
		on_data_change(k, old->value, obj ? obj->value : nullptr);
	else if (type == OBJECT_VOLUMES)
		on_volume_change(k, old->value, obj ? obj->value : nullptr);
}

static bool object_valid(const void *key, size_t key_len, const void *value, size_t value_len)
{
	const struct suspended_record *v = value;

	return value_len >= sizeof(*v) && v->node <= NODES_MAX && memchr(v->app, 0, sizeof(v->app));
}

const struct kddm_set_descriptor suspended_type = {
	.id = OBJECT_SUSPENDED,
	.name = "suspended",
	.valid = object_valid,
	.on_suspension = on_suspension,
	.on_any_change = on_change,
};

static bool successor_valid(const void *key, size_t key_len, const void *value, size_t value_len)
{
	return key_len < APP_NAME_MAX && !memchr(key, 0, key_len) &&
	       value_len >= sizeof(struct successor_record);
}

const struct kddm_set_descriptor successors_type = {
	.id = OBJECT_SUCCESSORS,
	.name = "successors",
	.valid = successor_valid,
};

/* ---- for netd ---- */

bool suspended_port(const struct kddm_object *obj, struct port_claim_key *key)
{
	if (suspended_origin(obj) != OBJECT_PORTS || obj->key_len != 1 + sizeof(*key))
		return false;
	memcpy(key, suspended_original(obj).key, sizeof(*key));
	return true;
}

uint32_t suspended_node(const struct replicated_tables *sets, enum object_type type, const void *key,
			size_t key_len)
{
	const struct kddm_object *obj = find(sets->suspended, type, key, key_len);

	return obj ? header(obj)->node : 0;
}

const struct kddm_object *suspended_find_app(const struct replicated_tables *sets, const char *name,
					     struct app_record *out)
{
	const struct kddm_object *obj = find_app(sets->suspended, name);

	if (obj && out)
		read_original(obj, out, sizeof(*out));
	return obj;
}

int suspended_batch_add_resume(struct kddm_batch *b, const struct replicated_tables *sets,
			       const struct kddm_object *app)
{
	return kddm_put_and_take_ownership(b, sets->suspended, app->key, app->key_len, app->value,
					   app->value_len, app->version, header(app)->node);
}

int suspended_batch_add_release(struct kddm_batch *b, const struct replicated_tables *sets,
				const struct kddm_object *app)
{
	return kddm_remove(b, sets->suspended, app->key, app->key_len, app->version);
}

int suspended_batch_add_signals(struct kddm_batch *b, const struct replicated_tables *sets,
				const struct kddm_object *app, uint64_t mask)
{
	const struct suspended_signals signals = {mask, SIGNALS_MARK};
	const size_t len = length_without_signals(app);
	char value[KDDM_VALUE_MAX + sizeof(signals)];

	memcpy(value, app->value, len);
	memcpy(value + len, &signals, sizeof(signals));
	return kddm_put(b, sets->suspended, app->key, app->key_len, value, len + (mask ? sizeof(signals) : 0),
			app->version);
}

/* An assignment must not replace the record of a start. */
int suspended_batch_add_successor(struct kddm_batch *b, const struct replicated_tables *sets,
				  const char *name, uint64_t since_ms)
{
	const struct successor_record v = {since_ms};

	if (!find_app(sets->suspended, name) ||
	    (!since_ms && kddm_find_object(sets->successors, name, strlen(name))))
		return 0;
	return kddm_put(b, sets->successors, name, strlen(name), &v, sizeof(v),
			since_ms ? KDDM_ANY : KDDM_ABSENT);
}
