// SPDX-License-Identifier: GPL-2.0
/* Copies the supervisors' health check results into the `apps` table. */
#include "app_health.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/tables/kddm_write.h"

struct settle {
	struct netd *netd;
	char app[APP_NAME_MAX];
};

const char *app_health_state(const struct app_record *v)
{
	if (v->flags & APP_CHECKED)
		return v->flags & APP_FAILING ? "failing" : "ok";
	return v->flags & APP_FAILING ? "starting" : nullptr;
}

json_t *app_health_failure_reason_to_json(const struct app_record *v)
{
	char why[sizeof(v->health_why) + 1] = "";

	memcpy(why, v->health_why, sizeof(v->health_why));
	return *why && v->flags & APP_FAILING ? jsonline_string(why, sizeof(why)) : nullptr;
}

bool app_health_withholds(json_t *hello)
{
	return field_true(json_object_get(hello, "health"), "withholds");
}

static void copy_health(struct app_record *v, const struct supervisor_status *status)
{
	v->flags = (uint8_t)((v->flags & ~APP_UNCERTAIN) | (status->uncertain ? APP_UNCERTAIN : 0));
	if (status->health == SUPERVISOR_UNASKED)
		return;
	v->flags = (uint8_t)((v->flags & ~APP_FAILING) | APP_CHECKED |
			     (status->health == SUPERVISOR_FAILS ? APP_FAILING : 0));
	memset(v->health_why, 0, sizeof(v->health_why));
	snprintf(v->health_why, sizeof(v->health_why), "%s", status->health_why);
}

/*
 * Compute the updated record of a local application in *v. Returns false if the record is up to date or
 * this node must not change it.
 */
static bool health_needs_update(struct netd *n, const char *app, struct app_record *v,
				const struct kddm_object **obj)
{
	struct supervisor *k =
		n->apps ? supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app)
			: nullptr;
	struct app_record was;

	if (!k || !tables_read_app_record(&n->sets, app, v, obj) ||
	    v->node != member_own_node_number(n->member) || v->state != APP_RUNNING)
		return false;
	was = *v;
	copy_health(v, supervisor_get_status(k));
	v->modes = app_localhost_modes_from_supervisor_hello(supervisor_get_status_json(k));
	if (app_health_withholds(supervisor_get_status_json(k)))
		v->modes |= APP_MODE_WITHHOLDS;
	return v->flags != was.flags || v->modes != was.modes ||
	       memcmp(v->health_why, was.health_why, sizeof(was.health_why));
}

static int fill_health_update(void *arg, struct kddm_batch *b)
{
	struct settle *s = arg;
	const struct kddm_object *obj;
	struct app_record v;

	if (!health_needs_update(s->netd, s->app, &v, &obj))
		return KDDM_NO_CHANGE;
	return kddm_put(b, s->netd->sets.apps, s->app, strlen(s->app), &v, sizeof(v), obj->version);
}

static void on_health_written(void *arg, int status, uint64_t index)
{
	free(arg);
}

void app_health_sync_from_supervisor(struct netd *n, const char *name)
{
	static const struct kddm_write_retry_ops write = {.fill = fill_health_update,
							  .done = on_health_written};
	const struct kddm_object *obj;
	struct app_record v;
	struct settle *s;

	if (!health_needs_update(n, name, &v, &obj))
		return;
	s = must(calloc(1, sizeof(*s)));
	s->netd = n;
	snprintf(s->app, sizeof(s->app), "%s", name);
	kddm_write_with_retry(n->kddm, &write, s);
}

void app_health_handle_supervisor_event(struct netd *n, const char *name, json_t *event)
{
	const char *why = field_string(event, "why");

	if (why && *why)
		log_warn("application %s failed its health check: %s", name, why);
	app_health_sync_from_supervisor(n, name);
}
