// SPDX-License-Identifier: GPL-2.0
/* Stores what the first start of an instance has resolved, and gives it to the later starts. */
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <sys/stat.h>

#include "services_int.h"
#include "userland/lib/proto/options/service.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/tables/records/kept_table.h"
#include "userland/netd/membership/state/member_erase.h"

#define RETRY_MS 100
#define USE_MS	 120000 /* less than the time after which the file store removes an unused image */

static json_t *writing; /* {APP: true}; "" stands for service_state_prune_deleted() */
static struct later *next_use;

/* ---- reading ---- */

struct service_record
service_state_get_record_with_saved_rules(struct netd *n, const struct kddm_object *service, const char *app)
{
	json_auto_t *kept = service_state_table_get(&n->sets, app);
	struct service_record v = *(const struct service_record *)service->value;

	app_rules_parse(json_object_get(kept, "rules"), &v.rules);
	return v;
}

char *service_state_build_launch_input(struct netd *n, const struct kddm_object *service, const char *app)
{
	const struct service_record *v = service->value;
	json_auto_t *definition = service_parse_definition(service);
	char name[APP_NAME_MAX];
	json_t *kept, *mark;

	service_name_from_key(service, name);
	kept = service_state_table_get(&n->sets, name);
	json_object_update_new(kept, service_state_table_get(&n->sets, app));
	mark = json_object_get(kept, KEPT_MARK);
	if (field_equals(mark, "node", member_own_node_name(n->member)))
		json_object_set(definition, "written", json_object_get(mark, "dirs"));
	json_object_set_new(definition, "kept", kept);
	json_object_set_new(definition, "generation", json_integer((json_int_t)v->generation));
	return must(json_dumps(definition, JSON_COMPACT));
}

/* ---- writing ---- */

static void on_stored(void *key, const struct kddm_batch_result *result)
{
	json_object_del(writing, key);
	free(key);
	services_schedule_reconcile(kddm_result_error(result) ? RETRY_MS : 0);
}

static void submit(struct kddm_batch *b, const char *key)
{
	json_object_set(writing, key, json_true());
	kddm_batch_submit(b, on_stored, must(strdup(key)));
}

/* An exported file provides only the digest. */
static enum kept_state add_image(json_t *kept, json_t *used)
{
	json_t *image = json_object_get(kept, "image");

	if (field_string(image, "reference") &&
	    !field_equals(used, "reference", field_text(image, "reference")))
		image = nullptr; /* ssi-run has ignored it too */
	if (used && image && !field_equals(image, "digest", field_text(used, "digest")))
		return KEPT_OTHER_IMAGE;
	if (!used || field_string(image, "file"))
		return KEPT_STORED;
	json_object_del(kept, "pull");
	json_object_set_new(kept, "image",
			    json_pack("{ss ss ss}", "reference", field_text(used, "reference"), "digest",
				      field_text(used, "digest"), "file", field_text(used, "file")));
	return KEPT_PENDING;
}

/* Returns true if the stored name differs. */
static bool add_host_name(json_t *kept, json_t *hello)
{
	json_t *name = json_object_get(json_object_get(hello, "settings"), DEFAULT_HOSTNAME);

	return name && !json_equal(name, json_object_get(kept, "hostname")) &&
	       json_object_set(kept, "hostname", name) == 0;
}

/* Returns true if the stored volume differs. Only a definition from release 0.6 can run with such a volume undeclared. */
static bool add_unmounted_volume(json_t *kept, json_t *hello)
{
	json_t *unmounted = json_object_get(json_object_get(hello, "image"), "unmounted");
	json_t *place = json_object_get(json_array_get(unmounted, 0), "place");

	return place && !field_true(kept, KEPT_WAITS) &&
	       !json_equal(place, json_object_get(kept, "unmounted")) &&
	       json_object_set(kept, "unmounted", place) == 0;
}

/* Each command that restarts the service rewrites its object, so a write for an earlier definition fails. */
enum kept_state service_state_save_resolved_at_start(struct netd *n, const struct service_instance *i,
						     const struct app_record *app)
{
	struct supervisor *k =
		supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), i->value.app);
	json_auto_t *common = service_state_table_get(&n->sets, i->service);
	json_auto_t *own = strcmp(i->service, i->value.app) ? service_state_table_get(&n->sets, i->value.app)
							    : json_incref(common);
	const enum kept_state image =
		add_image(common, json_object_get(supervisor_get_status_json(k), "image"));
	const bool lacks_home = !field_string(own, "home");
	const bool is_renamed = own == common && add_host_name(own, supervisor_get_status_json(k));
	const bool is_noted = own == common && add_unmounted_volume(own, supervisor_get_status_json(k));
	struct kddm_batch *b;

	if (image == KEPT_OTHER_IMAGE || (image == KEPT_STORED && !lacks_home && !is_renamed && !is_noted))
		return image;
	if (json_object_get(writing, i->value.app))
		return KEPT_PENDING;
	b = kddm_batch_new(n->kddm, true);
	if (lacks_home)
		json_object_set_new(own, "home", json_string(app_home_node(n, app)));
	if (lacks_home && own != common)
		kddm_require(b, service_state_batch_add_put(b, &n->sets, i->value.app, own));
	if (image == KEPT_PENDING || own == common)
		kddm_require(b, service_state_batch_add_put(b, &n->sets, i->service, common));
	submit(b, i->value.app);
	return KEPT_PENDING;
}

static bool marks_member(struct netd *n, const struct kddm_object *obj, const char *name)
{
	json_auto_t *kept = obj->key_len == strlen(name) ? service_state_table_get(&n->sets, name) : nullptr;

	return member_find_node_by_name(n->member, field_text(json_object_get(kept, KEPT_MARK), "node"));
}

void service_state_prune_deleted(struct netd *n)
{
	const struct kddm_object *obj = json_object_get(writing, "") ? nullptr
								     : kddm_first_object(n->sets.kept);
	struct kddm_batch *b = nullptr;
	char name[APP_NAME_MAX];

	for (; obj; obj = kddm_next_object(n->sets.kept, obj)) {
		service_state_key_to_service_name(obj, name);
		if (*name ? service_find(&n->sets, name) || marks_member(n, obj, name)
			  : kddm_count_objects(n->sets.services) > 0)
			continue;
		b = b ?: kddm_batch_new(n->kddm, false);
		if (kddm_remove(b, n->sets.kept, obj->key, obj->key_len, obj->version))
			break; /* the batch is full */
	}
	if (b)
		submit(b, "");
}

/* ---- images that no instance is running from ---- */

static void mark_used(json_t *image)
{
	char path[PATH_MAX];

	field_copy(image, "file", path, sizeof(path));
	if (*path)
		utimensat(AT_FDCWD, dirname(path), nullptr, AT_SYMLINK_NOFOLLOW);
}

static void use_images(void *arg)
{
	const struct kddm_object *obj;
	struct netd *n = arg;
	char name[APP_NAME_MAX];

	kddm_for_each(n->sets.services, obj)
	{
		json_auto_t *kept = nullptr;

		service_name_from_key(obj, name);
		kept = service_object_is_definition(obj) ? service_state_table_get(&n->sets, name) : nullptr;
		mark_used(json_object_get(kept, "image"));
		mark_used(json_object_get(kept, "previous_image"));
	}
	next_use = deferred_call_schedule(n->loop, USE_MS, use_images, n);
}

/* ---- secrets that no definition has any more ---- */

/* `obj` is NULL after a removal. A change of the flags or the goal leaves the secrets as they are. */
static void erase_if_replaced(struct netd *n, const struct kddm_object *old, const struct kddm_object *obj)
{
	const struct service_record *was = old->value, *is = obj ? obj->value : nullptr;

	if (!is || strcmp((const char *)was + was->text_at, (const char *)is + is->text_at))
		member_erase_old_values(n->member);
}

static void on_service_update(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	if (service_object_is_definition(old))
		erase_if_replaced(arg, old, obj);
}

static void on_kept_update(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	if (service_state_key_is_prev_definition(old->key, old->key_len))
		erase_if_replaced(arg, old, obj);
}

static void on_service_remove(void *arg, const struct kddm_object *old)
{
	on_service_update(arg, old, nullptr);
}

static void on_kept_remove(void *arg, const struct kddm_object *old)
{
	on_kept_update(arg, old, nullptr);
}

void service_state_table_init(struct netd *n)
{
	static const struct kddm_observer_ops services = {.update = on_service_update,
							  .remove = on_service_remove};
	static const struct kddm_observer_ops kept = {.update = on_kept_update, .remove = on_kept_remove};

	kddm_add_observer(n->sets.services, &services, n);
	kddm_add_observer(n->sets.kept, &kept, n);
	writing = json_object();
	next_use = deferred_call_schedule(n->loop, USE_MS, use_images, n);
}

void service_state_table_cleanup(void)
{
	deferred_call_cancel(&next_use);
}
