// SPDX-License-Identifier: GPL-2.0
#include "report.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/commands/app_shadow.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/failure/shadow_verdict.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/tables/records/shadow_table.h"

/* Returns the local supervisor's entry of a shadow_list, or NULL. */
static json_t *local_entry(struct netd *n, const char *app)
{
	struct supervisor *k =
		n->apps ? supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app)
			: nullptr;
	json_t *entry = json_copy(json_object_get(supervisor_get_status_json(k), "shadow"));
	const struct shadow_status s = DECODE(shadow_status, entry);
	const int64_t age_ms = boottime_ms() - (int64_t)s.frozen_boot_ms;

	if (s.usable)
		json_object_set_new(entry, "age_ms", json_integer(MAX(age_ms, 0)));
	return entry;
}

static void peer_list(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	json_auto_t *entries = json_object();
	const struct kddm_object *obj;
	char app[APP_NAME_MAX];
	struct netd *n = arg;

	kddm_for_each(n->sets.shadows, obj)
	{
		tables_key_to_app_name(obj, app);
		json_object_set_new(entries, app, local_entry(n, app));
	}
	peer_call_send_reply(call, ENCODE(shadow_list, .shadows = entries));
}

json_t *shadow_list_own(struct netd *n)
{
	json_t *shadows = json_object();
	const struct kddm_object *obj;
	char app[APP_NAME_MAX];

	kddm_for_each(n->sets.shadows, obj)
	{
		const struct shadow_record *v = obj->value;
		json_auto_t *entry = nullptr;

		if (v->app.node != member_own_node_number(n->member))
			continue;
		tables_key_to_app_name(obj, app);
		entry = local_entry(n, app);
		json_object_set_new(shadows, app, app_shadow_to_json(n, app));
		app_shadow_merge(n, app, json_object_get(shadows, app), entry);
	}
	return shadows;
}

static json_t *warning(struct netd *n, const char *app)
{
	json_auto_t *shadow = app_shadow_to_json(n, app);

	if (strstr(field_text(shadow, "problem"), SHADOW_STAYS))
		return json_pack("{ss so ss}", "severity", "warning", "problem",
				 json_sprintf("%s: %s", app, field_text(shadow, "problem")), "remedy",
				 "keep the shadow's node running until then");
	return json_pack("{ss so ss}", "severity", "warning", "problem",
			 json_sprintf("%s has no %s shadow: %s", app,
				      field_equals(shadow, "state", "usable") ? "recent" : "usable",
				      field_text(shadow, "problem")),
			 "remedy", "remove the cause, and the rounds continue automatically");
}

void shadow_add_to_status(struct netd *n, json_t *status, json_t *problems)
{
	json_auto_t *rows = json_array();
	const struct kddm_object *obj;
	char app[APP_NAME_MAX];

	kddm_for_each(n->sets.shadows, obj)
	{
		const struct shadow_record *v = obj->value;

		tables_key_to_app_name(obj, app);
		json_array_append_new(rows, json_pack("{ss}", "app", app));
		if (*v->problem)
			json_array_append_new(problems, warning(n, app));
	}
	if (json_array_size(rows))
		json_object_set(status, "shadows", rows);
}

void shadow_warn_caller(struct netd *n, const struct shadow_record *old, const struct kddm_object *obj)
{
	const struct shadow_record *v = obj->value;
	char app[APP_NAME_MAX], text[sizeof(v->problem) + APP_NAME_MAX + 64];

	if (*old->problem || !*v->problem || v->state != SHADOW_FOLLOWS || v->app.flags & APP_DETACHED ||
	    v->app.origin != member_own_node_number(n->member) ||
	    shadow_judge(n, v, (int64_t)v->interval_ms).fitness == SHADOW_USABLE)
		return;
	tables_key_to_app_name(obj, app);
	snprintf(text, sizeof(text), "warning: the shadow of %s has a problem: %s", app, v->problem);
	apps_show_message_to_user(n, app, text);
}

int shadow_report_start(struct netd *n)
{
	return peer_register_call_handler(n->peers, "shadow-list", peer_list, n);
}
