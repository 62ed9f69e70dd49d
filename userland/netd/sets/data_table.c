// SPDX-License-Identifier: GPL-2.0
/* Validation, lookups and writes of the table `data`; see data_table.h. */
#include "data_table.h"

#include <string.h>

#include "data_record.h"
#include "userland/lib/util/fnv.h"

#define PATH_AT offsetof(struct data_value, path)

static bool data_valid(const void *key, size_t key_len, const void *value, size_t value_len)
{
	const struct data_value *v = value;
	unsigned int current = 0;

	if (key_len != sizeof(struct data_key) || value_len <= PATH_AT || *v->path != '/' || !**v->names ||
	    !memchr(v->first, 0, sizeof(v->first)) ||
	    !memchr(v->path, 0, value_len < sizeof(*v) ? value_len - PATH_AT : sizeof(v->path)))
		return false;
	for (int i = 0; i < DATA_NAMES; i++)
		if (!memchr(v->names[i], 0, sizeof(v->names[i])))
			return false;
	data_for_each_entry(v, e)
	{
		if (!memchr(e->node, 0, sizeof(e->node)))
			return false;
		current += data_entry_is_current(e);
	}
	return current <= 1;
}

const struct kddm_type data_type = {
	.id = OBJECT_DATA,
	.name = "data",
	.key_len = sizeof(struct data_key),
	.valid = data_valid,
	.level = LEVEL_0_3,
};

/* A record lacks a current copy while a checkpoint of an unknown directory is being restored. */
static const struct kddm_object *find(const struct objects *sets, const char *app, const char *dir)
{
	const struct kddm_object *obj, *found = NULL;

	kddm_for_each(sets->data, obj)
	{
		const struct data_value *v = data_record_of_object(obj);

		if (data_record_has_name(v, app) && (!dir || !strcmp(v->path, dir)) &&
		    data_record_current_entry(v) &&
		    (!found ||
		     data_last_used_ms(v, app) > data_last_used_ms(data_record_of_object(found), app)))
			found = obj;
	}
	return found;
}

const struct kddm_object *data_table_find(const struct objects *sets, const char *app, const char *dir)
{
	return find(sets, app, dir);
}

const struct kddm_object *data_table_find_latest(const struct objects *sets, const char *app)
{
	return find(sets, app, NULL);
}

const char *data_table_node(const struct objects *sets, const char *app, const char *dir)
{
	const struct kddm_object *obj = find(sets, app, dir);

	return obj ? data_record_current_entry(data_record_of_object(obj))->node : NULL;
}

static struct data_key new_key(const struct objects *sets, const struct data_value *v)
{
	struct data_key key = {.hash = fnv1a(fnv1a(FNV1A_START, v->entries[0].node), v->path)};

	while (kddm_find(sets->data, &key, sizeof(key)))
		key.serial++;
	return key;
}

int data_table_put(struct kddm_batch *b, const struct objects *sets, const struct kddm_object *obj,
		   const struct data_value *v)
{
	const struct data_key key = obj ? *(const struct data_key *)obj->key : new_key(sets, v);

	if (obj && data_record_is_empty(v))
		return kddm_remove(b, sets->data, &key, sizeof(key), obj->version);
	return kddm_put(b, sets->data, &key, sizeof(key), v, PATH_AT + strlen(v->path) + 1,
			obj ? obj->version : KDDM_ABSENT);
}
