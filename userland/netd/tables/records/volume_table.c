// SPDX-License-Identifier: GPL-2.0
#include "volume_table.h"

#include <stddef.h>
#include <string.h>

#define IS_TERMINATED(text) memchr(text, 0, sizeof(text))

static bool copy_valid(const struct volume_copy *c)
{
	return IS_TERMINATED(c->device) && IS_TERMINATED(c->report.error);
}

static bool volume_valid(const void *key, size_t key_len, const void *value, size_t value_len)
{
	const size_t size_0_3 = offsetof(struct volume_table_record, verification);
	struct volume_table_record v = {0};

	if (!key_len || key_len >= VOLUME_NAME_SIZE || memchr(key, '/', key_len) || value_len < size_0_3)
		return false;
	memcpy(&v, value, value_len < sizeof(v) ? value_len : sizeof(v));
	return v.id && v.bytes && v.number - VOLUME_FIRST < VOLUMES_MAX && v.phase >= VOLUME_ALONE &&
	       v.phase <= VOLUME_DELETING && copy_valid(&v.owner) && copy_valid(&v.mirror) &&
	       copy_valid(&v.next) && IS_TERMINATED(v.app) && IS_TERMINATED(v.from) &&
	       IS_TERMINATED(v.findings.files) && v.survey.gaps.count <= VOLUME_GAPS_MAX;
}

const struct kddm_set_descriptor volumes_type = {
	.id = OBJECT_VOLUMES,
	.name = "volumes",
	.value_room = sizeof(struct volume_table_record),
	.valid = volume_valid,
};

const struct kddm_object *volume_find(const struct replicated_tables *sets, const char *name)
{
	return name && *name ? kddm_find_object(sets->volumes, name, strlen(name)) : nullptr;
}

uint32_t volume_node_of_using_app(const struct replicated_tables *sets, const struct volume_table_record *v)
{
	struct app_record app;

	return tables_read_app_record(sets, v->app, &app, nullptr) && app.since_ms == v->app_since_ms
		       ? app.node
		       : 0;
}

const struct kddm_object *volume_find_by_app(const struct replicated_tables *sets, const char *app)
{
	const struct kddm_object *obj;

	kddm_for_each(sets->volumes, obj)
	{
		if (!strcmp(volume_record_of_object(obj)->app, app) &&
		    volume_node_of_using_app(sets, volume_record_of_object(obj)))
			break;
	}
	return obj;
}

int volume_batch_add_put_or_remove(struct kddm_batch *b, const struct replicated_tables *sets,
				   const struct kddm_object *obj, const struct volume_table_record *v)
{
	if (v->phase == VOLUME_DELETING && !v->former[0])
		return kddm_remove(b, sets->volumes, obj->key, obj->key_len, obj->version);
	return kddm_put(b, sets->volumes, obj->key, obj->key_len, v, sizeof(*v), obj->version);
}
