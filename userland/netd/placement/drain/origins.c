// SPDX-License-Identifier: GPL-2.0
/* An origin is stored in `conf` as "ORIGIN TARGET APP". The key has a hash, because a name would not fit. */
#include "origins.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/netd.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/netd/tables/records/service_table.h"

#define PREFIX	   "origin/"
#define KEY_SIZE   32
#define VALUE_SIZE (APP_NAME_MAX + 32)

static const char *key_of(char key[KEY_SIZE], const char *app)
{
	unsigned long long hash = 0xcbf29ce484222325; /* FNV-1a */

	while (*app)
		hash = (hash ^ (unsigned char)*app++) * 0x100000001b3;
	snprintf(key, KEY_SIZE, PREFIX "%016llx", hash);
	return key;
}

/* Returns true if the application is on the node, or may continue or start again there. */
static bool is_left_on(struct netd *n, const char *app, uint32_t node)
{
	const struct app_status status = app_status(n, app);
	const struct kddm_object *obj;

	if (app_status_has_record(&status))
		return status.node == node;
	kddm_for_each(n->sets.services, obj)
	{
		if (!service_object_is_definition(obj) &&
		    !strcmp(((const struct service_instance_record *)obj->value)->app, app))
			return !obj->owner || obj->owner == node;
	}
	return false;
}

/* `app` receives the name, and may be NULL. */
static uint32_t read_origin(struct netd *n, const char *key, char *app)
{
	char value[VALUE_SIZE];
	uint32_t origin, target;
	int name_at;

	if (!member_get_setting(n->member, key, value, sizeof(value)) ||
	    sscanf(value, "%u %u %n", &origin, &target, &name_at) != 2 ||
	    !is_left_on(n, value + name_at, target))
		return 0;
	if (app)
		snprintf(app, APP_NAME_MAX, "%.*s", APP_NAME_MAX - 1, value + name_at);
	return origin != target ? origin : 0;
}

uint32_t origin_of_app(struct netd *n, const char *app)
{
	char key[KEY_SIZE];

	return read_origin(n, key_of(key, app), nullptr);
}

json_t *origins_list_apps(struct netd *n, uint32_t node)
{
	char key[KEY_SIZE], app[APP_NAME_MAX];
	const struct kddm_object *obj;
	json_t *names = json_array();

	kddm_for_each(kddm_find_set_by_id(n->kddm, OBJECT_CONF), obj)
	{
		size_t at = 0;

		snprintf(key, sizeof(key), "%.*s", (int)obj->key_len, (const char *)obj->key);
		if (strncmp(key, PREFIX, strlen(PREFIX)) || read_origin(n, key, app) != node)
			continue;
		while (at < json_array_size(names) &&
		       strcmp(json_string_value(json_array_get(names, at)), app) < 0)
			at++;
		json_array_insert_new(names, at, json_string(app));
	}
	return names;
}

void origin_record(struct netd *n, const char *app, uint32_t origin, uint32_t target, member_done_fn *done,
		   void *arg)
{
	char key[KEY_SIZE], value[VALUE_SIZE];

	snprintf(value, sizeof(value), "%u %u %s", origin, target, app);
	member_set_setting(n->member, key_of(key, app), value, done, arg);
}

struct removal {
	struct netd *netd;
	uint32_t node;
	void (*done)(void *arg);
	void *arg;
};

static int removal_fill(void *arg, struct kddm_batch *b)
{
	struct removal *r = arg;
	struct kddm_set *conf = kddm_find_set_by_id(r->netd->kddm, OBJECT_CONF);
	const struct kddm_object *obj;
	unsigned int count = 0;
	char key[KEY_SIZE];
	uint32_t origin;

	kddm_for_each(conf, obj)
	{
		snprintf(key, sizeof(key), "%.*s", (int)obj->key_len, (const char *)obj->key);
		if (strncmp(key, PREFIX, strlen(PREFIX)))
			continue;
		origin = read_origin(r->netd, key, nullptr);
		if ((!origin || origin == r->node) && count++ < KDDM_BATCH_MAX)
			kddm_require(b, kddm_remove(b, conf, obj->key, obj->key_len, obj->version));
	}
	return count ? 0 : KDDM_NO_CHANGE;
}

static void removal_done(void *arg, int status, uint64_t index)
{
	_free_ struct removal *r = arg;

	r->done(r->arg);
}

void origins_forget(struct netd *n, uint32_t node, void (*done)(void *arg), void *arg)
{
	static const struct kddm_write_retry_ops write = {
		.fill = removal_fill, .done = removal_done, .limit_ms = 5000};
	struct removal *r = n->datapath ? must(malloc(sizeof(*r))) : nullptr;

	if (!r) {
		done(arg);
		return;
	}
	*r = (struct removal){n, node, done, arg};
	kddm_write_with_retry(n->kddm, &write, r);
}
