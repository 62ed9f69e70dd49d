// SPDX-License-Identifier: GPL-2.0
/*
 * Stores each definition in its converted form (lib/proto/options/conversions.h), together with the rules that
 * `netctl rules` has kept beside it. The instances already have those rules, so the serial and the generation stay.
 */
#include <string.h>

#include "services_int.h"
#include "userland/lib/proto/options/conversions.h"
#include "userland/lib/util/log.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/tables/records/kept_table.h"

constexpr uint64_t RETRY_MS = 1000;

static bool is_writing;
static bool is_done; /* no definition has changed since a search that found nothing to convert */

/* Returns the key of what the instance keeps, or "" for a backend that has no name yet. */
static const char *app_of(struct netd *n, const struct service_record *v, const char *name,
			  unsigned int index)
{
	const struct kddm_object *obj = service_find_instance(&n->sets, name, index);

	if (!(v->flags & SERVICE_SHARED))
		return name;
	return obj ? ((const struct service_instance_record *)obj->value)->app : "";
}

/* Returns the overrides that all instances have, or NULL. A definition cannot express those of single backends. */
static json_t *common_overrides(struct netd *n, const struct service_record *v, const char *name)
{
	json_auto_t *first = service_state_table_get(&n->sets, app_of(n, v, name, 0));

	for (unsigned int i = 1; i < v->instances; i++) {
		json_auto_t *kept = service_state_table_get(&n->sets, app_of(n, v, name, i));

		if (!json_equal(json_object_get(kept, "rules"), json_object_get(first, "rules")))
			return nullptr;
	}
	return json_incref(json_object_get(first, "rules"));
}

/* Returns false if the object stays as it is, also because the converted definition would be too long. */
static bool put_converted(struct kddm_batch *b, struct kddm_set *set, const struct kddm_object *obj,
			  json_t *overrides)
{
	struct service_record v = *(const struct service_record *)obj->value;
	json_auto_t *stored = json_loads((const char *)obj->value + v.text_at, 0, nullptr),
		    *converted = json_deep_copy(stored);

	json_object_set(converted, DEFINITION_OVERRIDES, overrides);
	definition_convert(converted);
	app_rules_parse(overrides, &v.rules);
	return (overrides || !json_equal(stored, converted)) &&
	       service_batch_add_put(b, set, obj->key, obj->key_len, &v, converted, obj->version) == 0;
}

/* Returns false if there is nothing to write. */
static bool convert_service(struct netd *n, struct kddm_batch *b, const struct kddm_object *service,
			    const char *name)
{
	const struct service_record *v = service->value;
	const struct kddm_object *previous = service_state_get_prev_definition(&n->sets, name);
	json_auto_t *overrides = common_overrides(n, v, name);

	if (!put_converted(b, n->sets.services, service, overrides))
		return false;
	/* The overrides would have survived a rollback that changes no rule. */
	if (previous &&
	    !memcmp(&((const struct service_record *)previous->value)->rules, &v->rules, sizeof(v->rules)))
		put_converted(b, n->sets.kept, previous, overrides);
	for (unsigned int i = 0; overrides && i < v->instances; i++) {
		json_auto_t *kept = service_state_table_get(&n->sets, app_of(n, v, name, i));

		json_object_del(kept, "rules");
		kddm_require(b, service_state_batch_add_put(b, &n->sets, app_of(n, v, name, i), kept));
	}
	return true;
}

static void on_written(void *arg, const struct kddm_batch_result *result)
{
	is_writing = false;
	services_schedule_reconcile(kddm_result_error(result) ? RETRY_MS : 0);
}

void service_conversions_store_next(struct netd *n)
{
	const struct kddm_object *obj;
	char name[APP_NAME_MAX];

	/* COMPAT(0.6): its nodes store new overrides. */
	if (!member_is_leader(n->member) || !member_all_have_feature_level(n->member, LEVEL_0_7)) {
		is_done = false;
		return;
	}
	if (is_done || is_writing)
		return;
	kddm_for_each(n->sets.services, obj)
	{
		struct kddm_batch *b;

		if (!service_object_is_definition(obj))
			continue;
		service_name_from_key(obj, name);
		b = kddm_batch_new(n->kddm, true);
		if (convert_service(n, b, obj, name)) {
			log_info("service %s: converting the definition of an earlier release", name);
			is_writing = true;
			kddm_batch_submit(b, on_written, nullptr);
			return;
		}
		kddm_batch_free(b);
	}
	is_done = true;
}

void service_conversions_search_again(void)
{
	is_done = false;
}
