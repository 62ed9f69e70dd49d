// SPDX-License-Identifier: GPL-2.0
/* Copies the supervisors' health check results into the `apps` table. */
#include "app_health.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps.h"
#include "supervisors.h"
#include "userland/lib/util/log.h"
#include "userland/netd/member/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/sets/kddm_write.h"

#define FLAGS (APP_CHECKED | APP_FAILING)

struct settle {
	struct netd *netd;
	char app[APP_NAME_MAX];
};

static uint8_t health_flags(const struct supervisor_said *said)
{
	switch (said->health) {
	case SUPERVISOR_SERVES:
		return APP_CHECKED;
	case SUPERVISOR_FAILS:
		return APP_CHECKED | APP_FAILING;
	case SUPERVISOR_UNASKED:
		break;
	}
	return 0;
}

/*
 * Compute the updated record of a local application in *v. Returns false if the record is up to date or
 * this node must not change it.
 */
static bool health_needs_update(struct netd *n, const char *app, struct app_value *v,
				const struct kddm_object **obj)
{
	struct supervisor *k = n->apps ? supervisors_find(apps_supervisors(n->apps), app) : NULL;
	uint8_t flags;

	if (!k || !objects_app(&n->sets, app, v, obj) || v->node != member_self(n->member) ||
	    v->state != APP_RUNNING)
		return false;
	/* Right after a migration no check has run yet, so keep the previous result. */
	flags = supervisor_said(k)->health == SUPERVISOR_UNASKED ? v->flags & FLAGS
								 : health_flags(supervisor_said(k));
	if ((v->flags & FLAGS) == flags)
		return false;
	v->flags = (uint8_t)((v->flags & ~FLAGS) | flags);
	return true;
}

static int fill_health_update(void *arg, struct kddm_batch *b)
{
	struct settle *s = arg;
	const struct kddm_object *obj;
	struct app_value v;

	if (!health_needs_update(s->netd, s->app, &v, &obj))
		return KDDM_NO_CHANGE;
	return kddm_put(b, s->netd->sets.apps, s->app, strlen(s->app), &v, sizeof(v), obj->version);
}

static void on_health_written(void *arg, int status, uint64_t index)
{
	(void)status;
	(void)index;
	free(arg);
}

void app_health_settle(struct netd *n, const char *name)
{
	static const struct kddm_write write = {.fill = fill_health_update, .done = on_health_written};
	const struct kddm_object *obj;
	struct app_value v;
	struct settle *s;

	if (!health_needs_update(n, name, &v, &obj) || !(s = calloc(1, sizeof(*s))))
		return;
	s->netd = n;
	snprintf(s->app, sizeof(s->app), "%s", name);
	kddm_write_begin(n->kddm, &write, s);
}

void app_health_changed(struct netd *n, const char *name, json_t *event)
{
	const char *why = json_string_value(json_object_get(event, "why"));

	if (why && *why)
		log_warn("application %s failed its health check: %s", name, why);
	app_health_settle(n, name);
}
