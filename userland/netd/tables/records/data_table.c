// SPDX-License-Identifier: GPL-2.0
/* Validation, lookups and writes of the table `data`; see data_table.h. */
#include "data_table.h"

#include <string.h>

#include "data_record.h"
#include "userland/lib/util/fnv.h"

#define PATH_AT offsetof(struct data_dir_record, path)

static bool data_valid(const void *key, size_t key_len, const void *value, size_t value_len)
{
	const struct data_dir_record *v = value;
	unsigned int current = 0;

	if (key_len != sizeof(struct data_dir_record_key) || value_len <= PATH_AT || *v->path != '/' ||
	    !**v->names || !memchr(v->first, 0, sizeof(v->first)) ||
	    !memchr(v->path, 0, value_len < sizeof(*v) ? value_len - PATH_AT : sizeof(v->path)))
		return false;
	for (int i = 0; i < DATA_NAMES; i++)
		if (!memchr(v->names[i], 0, sizeof(v->names[i])))
			return false;
	data_for_each_entry(v, e)
	{
		if (!memchr(e->node, 0, sizeof(e->node)))
			return false;
		current += data_entry_node_has_current_copy(e);
	}
	return current <= 1;
}

const struct kddm_set_descriptor data_type = {
	.id = OBJECT_DATA,
	.name = "data",
	.key_len = sizeof(struct data_dir_record_key),
	.valid = data_valid,
};

/* A record lacks a current copy while a checkpoint of an unknown directory is being restored. */
static const struct kddm_object *find(const struct replicated_tables *sets, const char *app, const char *dir)
{
	const struct kddm_object *obj, *found = nullptr;

	kddm_for_each(sets->data, obj)
	{
		const struct data_dir_record *v = data_record_of_object(obj);

		if (data_record_has_app_name(v, app) && (!dir || !strcmp(v->path, dir)) &&
		    data_record_find_current_copy(v) &&
		    (!found || data_record_app_last_used_ms(v, app) >
				       data_record_app_last_used_ms(data_record_of_object(found), app)))
			found = obj;
	}
	return found;
}

const struct kddm_object *data_table_find_app_dir(const struct replicated_tables *sets, const char *app,
						  const char *dir)
{
	return find(sets, app, dir);
}

const struct kddm_object *data_table_find_last_used_by_app(const struct replicated_tables *sets,
							   const char *app)
{
	return find(sets, app, nullptr);
}

const char *data_table_node_with_current_copy(const struct replicated_tables *sets, const char *app,
					      const char *dir)
{
	const struct kddm_object *obj = find(sets, app, dir);

	return obj ? data_record_find_current_copy(data_record_of_object(obj))->node : nullptr;
}

static struct data_dir_record_key new_key(const struct replicated_tables *sets,
					  const struct data_dir_record *v)
{
	struct data_dir_record_key key = {.hash = fnv1a(fnv1a(FNV1A_START, v->entries[0].node), v->path)};

	while (kddm_find_object(sets->data, &key, sizeof(key)))
		key.serial++;
	return key;
}

int data_table_batch_add_put(struct kddm_batch *b, const struct replicated_tables *sets,
			     const struct kddm_object *obj, const struct data_dir_record *v)
{
	const struct data_dir_record_key key = obj ? *(const struct data_dir_record_key *)obj->key
						   : new_key(sets, v);

	if (obj && data_record_is_empty(v))
		return kddm_remove(b, sets->data, &key, sizeof(key), obj->version);
	return kddm_put(b, sets->data, &key, sizeof(key), v, PATH_AT + strlen(v->path) + 1,
			obj ? obj->version : KDDM_ABSENT);
}
