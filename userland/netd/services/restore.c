// SPDX-License-Identifier: GPL-2.0
/*
 * `netctl restore --service`. The service stays stopped until the processes exist, and one log entry then starts it with
 * those as its instance. The instance begins as outdated, so update.c gives it the live options of the current definition.
 */
#include "services_int.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/options/constraints.h"
#include "userland/netd/checkpoints/checkpoint.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/tables/engine/kddm_note.h"
#include "userland/netd/tables/records/kept_table.h"

/* Returns the option for which the checkpoint cannot be an instance of the service, or NULL. */
static const char *differing_option(struct netd *n, const struct kddm_object *service, json_t *desc)
{
	json_auto_t *definition = service_parse_definition(service),
		    *kept = service_state_table_get(&n->sets, field_text(desc, "name"));
	const char *digest = field_string(json_object_get(kept, "image"), "digest");
	const struct service_record *v = service->value;
	json_t *dir;
	size_t i;

	if (v->flags & (SERVICE_SHARED | SERVICE_VOLUME))
		return v->flags & SERVICE_SHARED ? "--share" : "--volume";
	json_array_foreach(json_object_get(definition, "data"), i, dir)
	{
		if (!field_contains(desc, "data", json_string_value(dir) ?: ""))
			return "--data";
	}
	return digest && !field_equals(json_object_get(desc, "image"), "digest", digest) ? "--image"
											 : nullptr;
}

static json_t *refusal(struct netd *n, const struct kddm_object *service, json_t *desc)
{
	const struct service_record *v = service ? service->value : nullptr;
	const char *name = field_text(desc, "name"), *option;
	struct service_record wanted;
	char why[WHY_SIZE];

	if (!v || v->goal == SERVICE_DELETE)
		return answer_error("define it with `netctl service add --stopped`, or omit --service",
				    "%s: no such service", name);
	if (v->goal != SERVICE_STOP || service_find_instance(&n->sets, name, 0))
		return answer_error("run `netctl service stop` first", "service %s is not stopped", name);
	option = differing_option(n, service, desc);
	if (option)
		return answer_error("change the definition, or omit --service",
				    "service %s and the checkpoint differ in %s", name, option);
	if (service_deps_check_can_start(n, name, why) == ORDER_HALT)
		return answer_error("remove the cause, and repeat the command", "service %s cannot run: %s",
				    name, why);
	wanted = service_state_get_record_with_saved_rules(n, service, name);
	return placement_verdict_to_error_reply(
		name, placement_rules_check_node(n, name, &wanted.rules, RULES_START,
						 member_own_node_number(n->member), 0));
}

static json_t *prepare(struct netd *n, json_t *desc)
{
	const struct kddm_object *service = service_find(&n->sets, field_text(desc, "name"));
	json_t *refused = refusal(n, service, desc);

	if (refused)
		return refused;
	json_array_append_new(json_object_get(desc, "flags"), json_string("service"));
	json_object_set_new(
		desc, "generation",
		json_integer((json_int_t)((const struct service_record *)service->value)->serial + 1));
	return nullptr;
}

static int adopt(struct netd *n, json_t *desc, struct kddm_batch *b)
{
	const char *name = field_text(desc, "name");
	const struct kddm_object *service = service_find(&n->sets, name), *obj;
	const struct service_record *was = service ? service->value : nullptr;
	const uint64_t serial = (uint64_t)field_int(desc, "generation");
	struct service_instance_record instance = {.serial = serial,
						   .generation = serial,
						   .since_ms = (uint64_t)realtime_ms(),
						   .state = INSTANCE_STARTING};
	_free_ struct service_record *v = nullptr;
	char key[INSTANCE_KEY_SIZE];
	struct app_record app;
	json_auto_t *note = json_pack("{ss}", "event", "service restore");

	if (!was || was->serial + 1 != serial || !tables_read_app_record(&n->sets, name, &app, &obj) ||
	    app.node != member_own_node_number(n->member))
		return -ESTALE;
	v = service_copy_with_flags(service, was->flags);
	v->goal = SERVICE_RUN;
	v->serial = serial;
	v->generation = generation_after_update(serial, serial);
	app.flags |= APP_SERVICE;
	snprintf(instance.app, sizeof(instance.app), "%s", name);
	service_format_instance_key(name, 0, key);
	kddm_batch_set_note(b, note);
	return kddm_put(b, n->sets.services, name, strlen(name), v, service->value_len, service->version)
		?: kddm_put_and_take_ownership(b, n->sets.services, key, strlen(key), &instance, sizeof(instance), KDDM_ABSENT, app.node)
		?: kddm_put(b, n->sets.apps, name, strlen(name), &app, sizeof(app), obj->version);
}

void service_restore_register(void)
{
	restore_service_hooks = (struct restore_service_hooks){prepare, adopt};
}
