// SPDX-License-Identifier: GPL-2.0
/*
 * The loop of a drain, which handles the node's applications one at a time. The client gets an event for each. If the
 * client disconnects, the drain stops after the current migration.
 */
#include <stdlib.h>
#include <string.h>

#include "connections.h"
#include "drain_int.h"
#include "partners.h"
#include "second_shadow.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/migration/migration_int.h"
#include "userland/netd/placement/drain.h"
#include "userland/netd/volumes/volumes.h"

static constexpr unsigned int BUSY_RETRY_MS =
	100;					/* retry interval during another migration or a checkpoint */
static constexpr unsigned int CLIENTS_MS = 500; /* retry interval while the clients of a backend finish */

static unsigned int drains;

bool drain_in_progress(void)
{
	return drains;
}

struct drain *drain_new(struct netd *n, bool dry_run)
{
	struct drain *d = must(malloc(sizeof(*d)));

	*d = (struct drain){.netd = n,
			    .dry_run = dry_run,
			    .since_ms = uv_now(n->loop),
			    .moved = json_array(),
			    .movable = json_object(),
			    .stayed = json_object(),
			    .tried = json_object(),
			    .refusal = json_object(),
			    .idle = json_object(),
			    .timed_out = json_object(),
			    .awaited = json_object(),
			    .shadows = json_object(),
			    .second_shadows = json_object(),
			    .busy = json_object(),
			    .told = json_object(),
			    .unconfirmed = json_object()};
	drains += !dry_run;
	uv_timer_init(n->loop, &d->retry);
	uv_unref((uv_handle_t *)&d->retry); /* a drain must not delay netd's shutdown */
	d->retry.data = d;
	return d;
}

static void drain_freed(uv_handle_t *h)
{
	free(h->data);
}

void drain_free(struct drain *d)
{
	json_decref(d->moved);
	json_decref(d->movable);
	json_decref(d->partners);
	json_decref(d->stayed);
	drains -= !d->dry_run;
	json_decref(d->tried);
	json_decref(d->refusal);
	json_decref(d->idle);
	json_decref(d->timed_out);
	json_decref(d->awaited);
	json_decref(d->shadows);
	json_decref(d->second_shadows);
	json_decref(d->busy);
	json_decref(d->told);
	json_decref(d->unconfirmed);
	uv_close((uv_handle_t *)&d->retry, drain_freed);
}

static json_t *values_of(json_t *object)
{
	json_t *list = json_array(), *value;
	const char *key;

	json_object_foreach(object, key, value) json_array_append(list, value);
	return list;
}

void drain_set_stayed(struct drain *d, const char *name, const char *reason, const char *remedy)
{
	json_object_set_new(
		d->stayed, name,
		error_set_kind(json_pack("{ss ss ss}", "app", name, "reason", reason, "remedy", remedy),
			       error_cause(json_object_get(d->refusal, name))));
}

/*
 * Tell the node's supervisors of migrated applications about the drain, so that stopping them later does not
 * terminate the applications.
 */
static void drain_hand_over(struct drain *d)
{
	json_t *request = json_object();

	peer_call(d->netd->peers, d->node, "drain-handover", request, MOVE_PEER_MS, nullptr, nullptr);
	json_decref(request);
}

static void drain_end(struct drain *d)
{
	if (!d->dry_run) {
		drain_hand_over(d);
		drain_list_last_shadows(d);
		drain_record_waiting_jobs(d);
	}
	ctl_reply_ok(d->request, json_pack("[{s:s s:b s:O s:o s:o s:o}]", "node",
					   member_node_name(d->netd->member, d->node), "changed",
					   d->changed || json_array_size(d->moved), "moved", d->moved,
					   "stayed", values_of(d->stayed), "idle", values_of(d->idle),
					   "timed_out", values_of(d->timed_out)));
	drain_free(d);
}

static bool is_pending(struct drain *d, const char *app, const struct app_record *v)
{
	return v->node == d->node && !json_object_get(d->stayed, app) && !json_object_get(d->idle, app) &&
	       !json_object_get(d->timed_out, app) && !json_object_get(d->movable, app);
}

bool drain_is_called_off(const struct drain *d)
{
	return d->closed || (!d->dry_run && !member_node_is_drained(d->netd->member, d->node));
}

/* Counts the applications that the drain has yet to handle after the current one. */
static int drain_left(struct drain *d)
{
	const struct kddm_object *obj;
	char app[APP_NAME_MAX];
	struct app_record v;
	int count = 0;

	kddm_for_each(d->netd->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		tables_key_to_app_name(obj, app);
		count += strcmp(app, d->app) && is_pending(d, app, &v);
	}
	return count;
}

static bool is_due(struct drain *d)
{
	struct app_record v;

	return tables_read_app_record(&d->netd->sets, d->app, &v, nullptr) && is_pending(d, d->app, &v) &&
	       !field_true(d->busy, d->app);
}

/* Stores the next application in d->app. The partners of the previous one come first. */
static bool drain_find(struct drain *d)
{
	json_auto_t *partners = partners_of(d->partners, d->app, PARTNERS_POSSIBLE);
	const struct kddm_object *obj;
	const char *name;
	json_t *value;

	json_object_foreach(partners, name, value)
	{
		snprintf(d->app, sizeof(d->app), "%s", name);
		if (*name && is_due(d))
			return true;
	}
	kddm_for_each(d->netd->sets.apps, obj)
	{
		tables_key_to_app_name(obj, d->app);
		if (is_due(d))
			return true;
	}
	return false;
}

void drain_send_event(struct drain *d, const char *what)
{
	if (!d->closed)
		ctl_send_event_to_client(
			d->request,
			json_pack("{s:s s:s s:s s:i s:s* s:o*}", "what", what, "app", d->app, "to",
				  member_node_name(d->netd->member, d->target), "left", drain_left(d),
				  "last_refusal", field_string(json_object_get(d->refusal, d->app), "reason"),
				  "notice",
				  strcmp(what, "moving")
					  ? nullptr
					  : volumes_mirror_replacement_warning(d->netd, d->app, d->target)));
}

static void drain_retry(uv_timer_t *t)
{
	drain_next(t->data);
}

void drain_postpone(struct drain *d)
{
	json_object_set_new(d->busy, d->app, json_true());
	uv_timer_start(&d->retry, drain_retry, 0, 0);
}

/* Make the postponed applications eligible again. Returns false if there were none. */
static bool drain_take_postponed(struct drain *d)
{
	const char *app;
	json_t *waits;
	bool any = false;

	json_object_foreach(d->busy, app, waits)
	{
		any |= json_is_true(waits);
		json_object_set_new(d->busy, app, json_false());
	}
	return any;
}

void drain_skip(struct drain *d, const char *reason, const char *remedy)
{
	d->target = 0;
	drain_set_stayed(d, d->app, reason, remedy && *remedy ? remedy : "see `netctl migrate --dry-run`");
	drain_send_event(d, "stays");
	uv_timer_start(&d->retry, drain_retry, 0, 0);
}

void drain_next(struct drain *d)
{
	struct app_status status;
	bool found;

	if (!d->netd->datapath) {
		ctl_fail(d->request, CTL_FAILED, REMEDY_NETD_STOPS, "netd is shutting down");
		drain_free(d);
		return;
	}
	/* The last nodes of a cluster that is shut down would wait for a quorum that does not return. */
	if (d->until_boot && member_get_own_status(d->netd->member) != MEMBER_LIVE) {
		ctl_fail(d->request, CTL_NO_QUORUM, "see `netctl status`", "this node has lost its lease");
		drain_free(d);
		return;
	}
	if (drain_record_unconfirmed(d))
		return;
	found = drain_find(d);
	if (drain_is_called_off(d) ||
	    (!found && !drain_take_postponed(d) && (d->dry_run || !drain_awaits(d)))) {
		drain_end(d);
		return;
	}
	if (!found) {
		uv_timer_start(&d->retry, drain_retry,
			       json_object_size(d->awaited) ? CLIENTS_MS : BUSY_RETRY_MS, 0);
		return;
	}
	status = app_status(d->netd, d->app);
	if (status.migration_step || status.state == APP_IS_STARTING || status.state == APP_IS_TAKING_OVER) {
		drain_postpone(d);
		return;
	}
	if (partners_any_is_migrating(d->netd, d->partners, d->app)) {
		uv_timer_start(&d->retry, drain_retry, PARTNERS_POLL_MS, 0);
		return;
	}
	if (status.state == APP_IS_FROZEN) {
		drain_skip(d, "the application is frozen", "run `netctl thaw` first");
		return;
	}
	if (drain_may_wait_for_shadows(d) && second_shadow_is_filling(d->netd, d->app)) {
		drain_tell_about_shadow(d, d->app,
					json_sprintf("waiting until %s has a second shadow", d->app));
		drain_postpone(d);
		return;
	}
	drain_choose(d);
}

static void on_connections(void *drain, json_t *connections)
{
	struct drain *d = drain;

	if (d->netd->datapath)
		d->partners = partners_from_connections(d->netd, connections);
	json_decref(connections);
	drain_next(d);
}

void drain_run(struct drain *d)
{
	if (d->netd->datapath && drain_left(d))
		connections_list(d->netd, d->node, on_connections, d);
	else
		drain_next(d);
}
