// SPDX-License-Identifier: GPL-2.0
#include "kept_table.h"

#include "service_table.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"

#define PREVIOUS "/previous"

bool service_state_key_is_prev_definition(const void *key, size_t key_len)
{
	return key_len > strlen(PREVIOUS) &&
	       !memcmp((const char *)key + key_len - strlen(PREVIOUS), PREVIOUS, strlen(PREVIOUS));
}

static bool object_valid(const void *key, size_t key_len, const void *value, size_t value_len)
{
	if (service_state_key_is_prev_definition(key, key_len))
		return service_record_is_valid(value, value_len);
	return key_len && key_len < APP_NAME_MAX && value_len && !((const char *)value)[value_len - 1];
}

const struct kddm_set_descriptor kept_type = {
	.id = OBJECT_KEPT,
	.name = "kept",
	.valid = object_valid,
};

json_t *service_state_table_get(const struct replicated_tables *sets, const char *key)
{
	const struct kddm_object *obj = kddm_find_object(sets->kept, key, strlen(key));

	return (obj ? json_loads(obj->value, 0, nullptr) : nullptr) ?: json_object();
}

static int put(struct kddm_batch *b, const struct replicated_tables *sets, const char *key, const void *value,
	       size_t len)
{
	const struct kddm_object *obj = kddm_find_object(sets->kept, key, strlen(key));

	return kddm_put(b, sets->kept, key, strlen(key), value, len, obj ? obj->version : KDDM_ABSENT);
}

int service_state_batch_add_put(struct kddm_batch *b, const struct replicated_tables *sets, const char *key,
				json_t *value)
{
	_free_ char *text = must(json_dumps(value, JSON_COMPACT));

	return put(b, sets, key, text, strlen(text) + 1);
}

int service_state_batch_add_set_field(struct kddm_batch *b, const struct replicated_tables *sets,
				      const char *key, const char *field, json_t *value)
{
	json_auto_t *all = service_state_table_get(sets, key);

	json_object_set_new(all, field, value);
	return service_state_batch_add_put(b, sets, key, all);
}

int service_state_batch_add_prev_definition(struct kddm_batch *b, const struct replicated_tables *sets,
					    const struct kddm_object *service, uint8_t flags)
{
	_free_ struct service_record *copy = service_copy_with_flags(service, flags);
	char key[KDDM_KEY_MAX];

	snprintf(key, sizeof(key), "%.*s" PREVIOUS, (int)service->key_len, (const char *)service->key);
	return put(b, sets, key, copy, service->value_len);
}

const struct kddm_object *service_state_get_prev_definition(const struct replicated_tables *sets,
							    const char *service)
{
	char key[KDDM_KEY_MAX];

	snprintf(key, sizeof(key), "%s" PREVIOUS, service);
	return kddm_find_object(sets->kept, key, strlen(key));
}

void service_state_key_to_service_name(const struct kddm_object *obj, char name[APP_NAME_MAX])
{
	service_name_from_key(obj, name);
	name[strcspn(name, "@")] = '\0';
}
