// SPDX-License-Identifier: GPL-2.0
/*
 * Registers the tables vips, ports, apps, moves, blocks and flows, and defines how each reacts to a node
 * failure. The rules run within one log entry on every node, in the order ports, apps, moves, so they all
 * see the migration record unchanged. The `reason` strings that they write are replicated state and must be
 * the same in all releases.
 */
#include "objects.h"

#include "app_vips_table.h"
#include "data_table.h"
#include "userland/netd/tables/engine/nodes.h"
#include "kept_table.h"
#include "service_table.h"
#include "shadow_table.h"
#include "suspended_table.h"

#include <errno.h>
#include <netinet/in.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include "volume_table.h"

void tables_copy_value_zero_padded(const struct kddm_object *obj, void *dst, size_t size)
{
	size_t n = obj->value_len < size ? obj->value_len : size;

	memcpy(dst, obj->value, n);
	memset((char *)dst + n, 0, size - n);
}

static bool vip_valid(const void *key, size_t key_len, const void *value, size_t value_len)
{
	const struct vip_key *k = key;
	const struct vip_record *v = value;

	return key_len == sizeof(*k) && value_len >= sizeof(*v) && (k->family == 4 || k->family == 6) &&
	       v->index < 16 && v->prefix <= (k->family == 4 ? 32 : 128) &&
	       memchr(v->devs, 0, sizeof(v->devs));
}

static bool port_valid(const void *key, size_t key_len, const void *value, size_t value_len)
{
	const struct port_claim_key *k = key;
	const struct port_claim_record *v = value;

	return key_len == sizeof(*k) && value_len >= offsetof(struct port_claim_record, addr6) &&
	       (k->proto == IPPROTO_TCP || k->proto == IPPROTO_UDP) &&
	       (k->vip < 16 || k->vip == PORT_VIP_LOCAL) && v->node &&
	       (v->state == PORT_OWNED || (v->state == PORT_HOLD && v->next)) &&
	       memchr(v->app, 0, sizeof(v->app));
}

static bool name_valid(const void *key, size_t key_len)
{
	return key_len > 0 && key_len < APP_NAME_MAX && !memchr(key, 0, key_len);
}

static bool app_valid(const void *key, size_t key_len, const void *value, size_t value_len)
{
	const struct app_record *v = value;

	return name_valid(key, key_len) && value_len >= offsetof(struct app_record, home) && v->node &&
	       v->state >= APP_STARTING && v->state <= APP_MOVING && memchr(v->cmd, 0, sizeof(v->cmd)) &&
	       (value_len < offsetof(struct app_record, health_why) || memchr(v->home, 0, sizeof(v->home))) &&
	       (value_len <= offsetof(struct app_record, rules) ||
		(value_len >= sizeof(*v) && memchr(v->rules.apart, 0, sizeof(v->rules.apart)) &&
		 memchr(v->rules.nodes, 0, sizeof(v->rules.nodes))));
}

static bool move_valid(const void *key, size_t key_len, const void *value, size_t value_len)
{
	const struct migration_record *v = value;

	return name_valid(key, key_len) && value_len >= offsetof(struct migration_record, still_ms) &&
	       v->src && v->dst && v->src != v->dst && v->step >= MOVE_PREPARED && v->step <= MOVE_ABORTED &&
	       memchr(v->reason, 0, sizeof(v->reason));
}

static bool block_valid(const void *key, size_t key_len, const void *value, size_t value_len)
{
	const struct ephemeral_port_block_key *k = key;
	const struct ephemeral_port_block_lease *v = value;

	return key_len == sizeof(*k) && value_len >= sizeof(*v) && k->number < BLOCKS && v->node;
}

static bool flow_valid(const void *key, size_t key_len, const void *value, size_t value_len)
{
	const struct tcp_flow_exception_key *k = key;
	const struct tcp_flow_exception_record *v = value;

	return key_len == sizeof(*k) && value_len >= offsetof(struct tcp_flow_exception_record, until_ms) &&
	       k->vip < 16 && (k->family == 4 || k->family == 6) && !k->pad &&
	       (v->node || value_len >= sizeof(*v)) && memchr(v->app, 0, sizeof(v->app));
}

/* Read the migration record of an application. Returns false if there is none. */
static bool find_migration(struct kddm *k, const char *app, size_t len, struct migration_record *out)
{
	const struct kddm_object *obj;

	obj = len ? kddm_find_object(kddm_find_set_by_id(k, OBJECT_MOVES), app, len) : nullptr;
	if (!obj)
		return false;
	tables_copy_value_zero_padded(obj, out, sizeof(*out));
	return true;
}

/*
 * If the source node dies after the target node has the complete image, the target node takes over the
 * application.
 */
static bool target_succeeds(const struct migration_record *m, uint32_t dead)
{
	return m->src == dead && m->step == MOVE_IMAGE_COMPLETE;
}

/* A port pinned by an administrator stays reserved for a dead node until it returns or leaves the cluster. */
static bool keep_pin(struct kddm *k, const struct kddm_object *obj, const struct port_claim_record *v)
{
	const struct node_info *node = nodes_find_by_number(kddm_find_set_by_id(k, NODES_TYPE_ID), v->node);

	if (!(v->flags & PORT_PINNED) || !node || node->state == NODE_LEFT)
		return false;
	if (obj->owner)
		kddm_rule_put(k, OBJECT_PORTS, obj->key, obj->key_len, v, sizeof(*v), 0);
	return true;
}

static void port_on_death(struct kddm *k, const struct kddm_object *obj, uint32_t dead)
{
	struct port_claim_record v;
	struct migration_record m;

	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	if (v.state == PORT_HOLD && v.next == dead && v.node != dead) {
		v.state = PORT_OWNED;
		v.next = 0;
		kddm_rule_put(k, OBJECT_PORTS, obj->key, obj->key_len, &v, sizeof(v), v.node);
		return;
	}
	if (v.flags & PORT_PINNED ? v.node != dead || keep_pin(k, obj, &v) : obj->owner != dead)
		return;
	if (v.state == PORT_HOLD && find_migration(k, v.app, strnlen(v.app, sizeof(v.app)), &m) &&
	    target_succeeds(&m, dead)) {
		v.node = m.dst;
		v.next = 0;
		v.state = PORT_OWNED;
		v.pid = 0;
		kddm_rule_put(k, OBJECT_PORTS, obj->key, obj->key_len, &v, sizeof(v), m.dst);
		return;
	}
	kddm_rule_remove(k, OBJECT_PORTS, obj->key, obj->key_len);
}

/*
 * The on_death rules write only these lengths. A stored log must replay with the result that it had when it was
 * written.
 */
#define APP_COMPAT_LEN	offsetof(struct app_record, home)
#define MOVE_COMPAT_LEN offsetof(struct migration_record, still_ms)

static void app_on_death(struct kddm *k, const struct kddm_object *obj, uint32_t dead)
{
	struct app_record v;
	struct migration_record m;
	bool moving = find_migration(k, obj->key, obj->key_len, &m);

	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	if (moving && m.dst == dead && m.step < MOVE_FLIPPED) {
		v.state = APP_RUNNING;
		kddm_rule_put(k, OBJECT_APPS, obj->key, obj->key_len, &v, APP_COMPAT_LEN, v.node);
		return;
	}
	if (obj->owner != dead)
		return;
	if (moving && target_succeeds(&m, dead)) {
		v.node = m.dst;
		v.pid = 0;
		v.state = APP_RUNNING;
		kddm_rule_put(k, OBJECT_APPS, obj->key, obj->key_len, &v, APP_COMPAT_LEN, m.dst);
		return;
	}
	kddm_rule_remove(k, OBJECT_APPS, obj->key, obj->key_len);
}

static void move_on_death(struct kddm *k, const struct kddm_object *obj, uint32_t dead)
{
	struct migration_record m;

	tables_copy_value_zero_padded(obj, &m, sizeof(m));
	if (m.dst == dead) {
		if (m.step == MOVE_FLIPPED) /* the application died with the target node */
			kddm_rule_remove(k, OBJECT_MOVES, obj->key, obj->key_len);
		if (m.step >= MOVE_FLIPPED)
			return;
		m.step = MOVE_ABORTED;
		strcpy(m.reason, "the target node died");
		kddm_rule_put(k, OBJECT_MOVES, obj->key, obj->key_len, &m, MOVE_COMPAT_LEN, m.src);
	} else if (m.src == dead) {
		if (!target_succeeds(&m, dead) && m.step != MOVE_FLIPPED) {
			kddm_rule_remove(k, OBJECT_MOVES, obj->key, obj->key_len);
			return;
		}
		/*
		 * The source node cannot clean up, so the target node becomes the owner and removes the
		 * record.
		 */
		m.step = MOVE_FLIPPED;
		strcpy(m.reason, "the source node died");
		kddm_rule_put(k, OBJECT_MOVES, obj->key, obj->key_len, &m, MOVE_COMPAT_LEN, m.dst);
	}
}

static const struct kddm_set_descriptor vips_type = {
	.id = OBJECT_VIPS,
	.name = "vips",
	.key_len = sizeof(struct vip_key),
	.valid = vip_valid,
};

static const struct kddm_set_descriptor ports_type = {
	.id = OBJECT_PORTS,
	.name = "ports",
	.key_len = sizeof(struct port_claim_key),
	.on_death = port_on_death,
	.on_death_any = true,
	.valid = port_valid,
};

static const struct kddm_set_descriptor apps_type = {
	.id = OBJECT_APPS,
	.name = "apps",
	.on_death = app_on_death,
	.on_death_any = true,
	.valid = app_valid,
};

static const struct kddm_set_descriptor moves_type = {
	.id = OBJECT_MOVES,
	.name = "moves",
	.on_death = move_on_death,
	.on_death_any = true,
	.valid = move_valid,
};

static const struct kddm_set_descriptor blocks_type = {
	.id = OBJECT_BLOCKS,
	.name = "blocks",
	.key_len = sizeof(struct ephemeral_port_block_key),
	.valid = block_valid,
};

static const struct kddm_set_descriptor flows_type = {
	.id = OBJECT_FLOWS,
	.name = "flows",
	.key_len = sizeof(struct tcp_flow_exception_key),
	.valid = flow_valid,
};

void tables_key_to_app_name(const struct kddm_object *obj, char name[APP_NAME_MAX])
{
	snprintf(name, APP_NAME_MAX, "%.*s", (int)obj->key_len, (const char *)obj->key);
}

/* Looks up `name` and copies its value to `out`, which has `size` bytes and may be NULL. */
static bool read_named(struct kddm_set *set, const char *name, void *out, size_t size,
		       const struct kddm_object **obj)
{
	const struct kddm_object *o = name[0] ? kddm_find_object(set, name, strlen(name)) : nullptr;

	if (o && out)
		tables_copy_value_zero_padded(o, out, size);
	if (o && obj)
		*obj = o;
	return o;
}

bool tables_read_app_record(const struct replicated_tables *sets, const char *app, struct app_record *out,
			    const struct kddm_object **obj)
{
	return read_named(sets->apps, app, out, sizeof(*out), obj);
}

bool tables_read_migration_record(const struct replicated_tables *sets, const char *app,
				  struct migration_record *out, const struct kddm_object **obj)
{
	return read_named(sets->moves, app, out, sizeof(*out), obj);
}

int tables_register_replicated(struct kddm *k, struct replicated_tables *out)
{
	int err;

	err = kddm_set_register(k, &vips_type, &out->vips);
	if (!err)
		err = kddm_set_register(k, &ports_type, &out->ports);
	if (!err)
		err = kddm_set_register(k, &apps_type, &out->apps);
	if (!err)
		err = kddm_set_register(k, &moves_type, &out->moves);
	if (!err)
		err = kddm_set_register(k, &blocks_type, &out->blocks);
	if (!err)
		err = kddm_set_register(k, &flows_type, &out->flows);
	if (!err)
		err = kddm_set_register(k, &data_type, &out->data);
	if (!err)
		err = kddm_set_register(k, &services_type, &out->services);
	if (!err)
		err = kddm_set_register(k, &volumes_type, &out->volumes);
	if (!err)
		err = kddm_set_register(k, &kept_type, &out->kept);
	if (!err)
		err = kddm_set_register(k, &suspended_type, &out->suspended);
	if (!err)
		err = kddm_set_register(k, &shadows_type, &out->shadows);
	if (!err)
		err = kddm_set_register(k, &successors_type, &out->successors);
	if (!err)
		err = kddm_set_register(k, &app_vips_type, &out->app_vips);
	return err;
}
