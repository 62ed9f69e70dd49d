// SPDX-License-Identifier: GPL-2.0
/* The rules of the table `services`; see service_table.h. */
#include "service_table.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "userland/lib/proto/options/conversions.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"

#define IS_STRING(array) (memchr(array, 0, sizeof(array)) != nullptr)

static size_t name_length(const char *key, size_t key_len)
{
	const char *slash = memchr(key, '/', key_len);

	return slash ? (size_t)(slash - key) : key_len;
}

bool service_object_is_definition(const struct kddm_object *obj)
{
	return name_length(obj->key, obj->key_len) == obj->key_len;
}

json_t *service_parse_definition(const struct kddm_object *obj)
{
	const struct service_record *v = obj->value;
	json_t *definition = json_loads((const char *)obj->value + v->text_at, 0, nullptr);

	definition_convert(definition);
	return definition;
}

bool service_has_private_output(const struct kddm_object *obj)
{
	json_auto_t *definition = obj ? service_parse_definition(obj) : nullptr;
	json_t *unit = json_object_get(definition, "unit");

	return field_contains(unit, "omitted", "StandardOutput") ||
	       field_contains(unit, "omitted", "StandardError");
}

int service_batch_add_put(struct kddm_batch *b, struct kddm_set *set, const void *key, size_t key_len,
			  const struct service_record *head, const json_t *definition, uint64_t version)
{
	union {
		struct service_record head;
		char bytes[KDDM_VALUE_MAX];
	} value = {.head = *head};
	const size_t len =
		json_dumpb(definition, value.bytes + sizeof(*head), SERVICE_TEXT_MAX, JSON_COMPACT);
	int err = -E2BIG;

	value.head.text_at = sizeof(*head);
	if (len && len <= SERVICE_TEXT_MAX) {
		value.bytes[sizeof(*head) + len] = '\0';
		err = kddm_put(b, set, key, key_len, &value, sizeof(*head) + len + 1, version);
	}
	explicit_bzero(&value, sizeof(value));
	return err;
}

struct service_record *service_copy_with_flags(const struct kddm_object *service, uint8_t flags)
{
	struct service_record *copy = must(malloc(service->value_len));

	memcpy(copy, service->value, service->value_len);
	copy->flags = flags;
	return copy;
}

void service_name_from_key(const struct kddm_object *obj, char name[APP_NAME_MAX])
{
	snprintf(name, APP_NAME_MAX, "%.*s", (int)name_length(obj->key, obj->key_len),
		 (const char *)obj->key);
}

void service_format_instance_key(const char *service, unsigned int index, char key[INSTANCE_KEY_SIZE])
{
	snprintf(key, INSTANCE_KEY_SIZE, "%.63s/%hu", service, (unsigned short)index);
}

const struct kddm_object *service_find(const struct replicated_tables *sets, const char *name)
{
	return *name && !strchr(name, '/') ? kddm_find_object(sets->services, name, strlen(name)) : nullptr;
}

const struct kddm_object *service_find_instance(const struct replicated_tables *sets, const char *service,
						unsigned int index)
{
	char key[INSTANCE_KEY_SIZE];

	service_format_instance_key(service, index, key);
	return kddm_find_object(sets->services, key, strlen(key));
}

bool service_record_is_valid(const struct service_record *v, size_t len)
{
	return len > sizeof(*v) && v->text_at >= sizeof(*v) && v->text_at < len &&
	       !((const char *)v)[len - 1] && v->goal >= SERVICE_RUN && v->goal <= SERVICE_DELETE &&
	       v->instances >= 1 && v->instances <= SERVICE_INSTANCES_MAX && IS_STRING(v->rules.apart) &&
	       IS_STRING(v->rules.nodes);
}

static bool instance_valid(const struct service_instance_record *v, size_t len)
{
	return len >= sizeof(*v) && v->state >= INSTANCE_UNPLACED && v->state <= INSTANCE_BACKOFF &&
	       IS_STRING(v->app) && IS_STRING(v->waits) && IS_STRING(v->last.why) &&
	       IS_STRING(v->last.output);
}

static bool object_valid(const void *key, size_t key_len, const void *value, size_t value_len)
{
	size_t name = name_length(key, key_len);

	if (!name || name >= APP_NAME_MAX || key_len >= INSTANCE_KEY_SIZE || memchr(key, 0, key_len))
		return false;
	return name == key_len ? service_record_is_valid(value, value_len) : instance_valid(value, value_len);
}

/* The rule of `apps` has run already, so an application that is still there has migrated. */
static void instance_on_death(struct kddm *k, const struct kddm_object *obj, uint32_t dead)
{
	const struct kddm_object *app;
	struct service_instance_record v;

	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	app = *v.app ? kddm_find_object(kddm_find_set_by_id(k, OBJECT_APPS), v.app, strlen(v.app)) : nullptr;
	if (!app)
		service_instance_unassign_on_node_loss(&v, dead);
	kddm_rule_put(k, OBJECT_SERVICES, obj->key, obj->key_len, &v, sizeof(v), app ? app->owner : 0);
}

const struct kddm_set_descriptor services_type = {
	.id = OBJECT_SERVICES,
	.name = "services",
	.on_death = instance_on_death,
	.valid = object_valid,
};

bool service_find_name_by_volume(const struct replicated_tables *sets, const char *volume,
				 char name[APP_NAME_MAX])
{
	const struct kddm_object *obj;

	kddm_for_each(sets->services, obj)
	{
		/* The search for the text avoids parsing every definition. */
		const bool is_likely = service_object_is_definition(obj) &&
				       memmem(obj->value, obj->value_len, volume, strlen(volume));
		json_auto_t *definition = is_likely ? service_parse_definition(obj) : nullptr;

		if (field_equals(definition, "volume", volume)) {
			service_name_from_key(obj, name);
			return true;
		}
	}
	return false;
}
