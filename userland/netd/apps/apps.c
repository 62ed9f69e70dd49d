// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps the `apps` table and this node's supervisors consistent: handles application names when either side
 * changes.
 */
#include "apps_int.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/netd/apps/supervisor/app_cgroup.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/apps/options/app_health.h"
#include "userland/netd/apps/supervisor/app_strays.h"
#include "userland/netd/apps/options/app_weight.h"
#include "userland/netd/apps/options/constraints.h"
#include "userland/netd/apps/commands/freeze_cmd.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/apps/failure/exits.h"
#include "userland/netd/apps/failure/suspension.h"
#include "userland/netd/apps/operations/app_operation.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/ports/ephemeral_ports.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/netd.h"
#include "userland/netd/system/store/layer_sweep.h"
#include "userland/netd/tables/stamp_age.h"
#include "userland/netd/tables/records/suspended_table.h"

#define STARTUP_MS 60000 /* a port that is refused this soon after the start fails the start */

bool apps_initial_reconcile_is_done(const struct netd *n)
{
	return n->apps && n->apps->settled;
}

struct supervisors *apps_get_supervisor_connections(struct apps_subsystem *a)
{
	return a->supervisors;
}

void apps_show_message_to_user(struct netd *n, const char *name, const char *text)
{
	struct supervisor *k = n->apps ? supervisors_find_by_app_name(n->apps->supervisors, name) : nullptr;

	if (k)
		supervisor_send_request(k, REQUEST(say, .text = text), -1, SUPERVISOR_MS,
					supervisor_ignore_reply, nullptr);
}

void apps_warn_or_kill_on_port_refusal(struct netd *n, const char *name, const char *text, bool is_unaware)
{
	struct supervisor *k = n->apps ? supervisors_find_by_app_name(n->apps->supervisors, name) : nullptr;
	struct app_record v;

	if (!k || !tables_read_app_record(&n->sets, name, &v, nullptr))
		return;
	supervisor_send_request(k,
				is_unaware || stamp_age_ms(v.since_ms) < STARTUP_MS
					? REQUEST(refuse_app, .text = text)
					: REQUEST(say, .text = text),
				-1, SUPERVISOR_MS, supervisor_ignore_reply, nullptr);
}

void apps_apply_source_option(struct netd *n, struct supervisor *k, bool on)
{
	const struct supervisor_status *status = supervisor_get_status(k);

	if ((status->source_node || status->source_vip) && status->cgroup_id)
		ephemeral_ports_set_cgroup_source_ip(n->datapath, status->cgroup_id, status->source_vip, on);
	claims_write_app_vips(n, status->cgroup_id, on ? supervisor_get_app_name(k) : nullptr);
}

/* A record that app_on_death() has truncated has no home node. */
const char *app_home_node(const struct netd *n, const struct app_record *v)
{
	return *v->home ? v->home : member_node_name(n->member, v->origin);
}

/* ---- names --------------------------------------------------------------------- */

static enum name_does decide_name_action(struct netd *n, const char *name, enum name_event event)
{
	struct app_name_claim_state f = {
		.moves = kddm_find_object(n->sets.moves, name, strlen(name)),
		.restores = app_is_being_restored(name),
	};

	pending_starts_fill_app_name_claim_state(n, name, &f);
	return app_name_decide_keep_start_or_release(event, &f);
}

void apps_release_name_claim_after_exit(struct netd *n, const char *name)
{
	if (decide_name_action(n, name, NAME_SUPERVISOR_GONE) == NAME_ENDS)
		apps_release_name_claim(n, name);
}

/* ---- supervisor events ---- */

static void settle_app(struct netd *n, const char *name)
{
	app_health_sync_from_supervisor(n, name);
	app_weight_settle(n, name);
	placement_rules_sync_with_supervisor(n, name);
}

static void on_supervisor_hello(void *arg, struct supervisor *k)
{
	struct netd *n = arg;

	if (supervisor_is_too_old(k))
		log_warn("%s cannot be migrated or checkpointed, because " SUPERVISOR_TOO_OLD
			 "; " SUPERVISOR_TOO_OLD_REMEDY,
			 supervisor_get_app_name(k));
	apps_apply_source_option(n, k, true);
	data_dirs_reconcile_with_table();
	if (!pending_starts_on_supervisor_hello(n, k))
		n->apps->events->hello(n, k);
	if (apps_initial_reconcile_is_done(n))
		settle_app(n, supervisor_get_app_name(k));
}

static void log_exit(const char *name, json_t *event)
{
	int sig = (int)field_int(event, "signal");
	int status = (int)field_int(event, "status");

	if (field_true(event, "oom"))
		log_err("application %s was killed by the kernel's OOM killer", name);
	else if (sig)
		log_warn("application %s was killed by signal %d (%s)", name, sig, strsignal(sig));
	else if (status)
		log_notice("application %s exited with status %d", name, status);
}

static void supervisor_event(void *arg, struct supervisor *k, enum supervisor_event what, json_t *event)
{
	struct netd *n = arg;

	if (what == SUPERVISOR_EVENT_EXITED) {
		json_t *publish = json_copy(event);

		log_exit(supervisor_get_app_name(k), event);
		exits_note(n, supervisor_get_app_name(k), event);
		json_object_del(publish, "written"); /* for the services only */
		json_object_set_new(publish, "app", json_string(supervisor_get_app_name(k)));
		ctl_publish_event_to_watchers(n->ctl, "app-exited", publish);
		if (decide_name_action(n, supervisor_get_app_name(k), NAME_EXITED) == NAME_ENDS)
			apps_release_name_claim(n, supervisor_get_app_name(k));
	}
	if (what == SUPERVISOR_EVENT_HEALTH)
		app_health_handle_supervisor_event(n, supervisor_get_app_name(k), event);
	else if (what == SUPERVISOR_EVENT_UNPAUSED)
		freeze_sync_state_from_supervisor(n, supervisor_get_app_name(k));
	else
		n->apps->events->event(n, k, what, event);
}

/*
 * The kernel kills the application of a killed supervisor only once PID 1 of its namespace gets a CPU. A successor
 * on another node could start earlier.
 */
static void kill_orphan(struct supervisor *k)
{
	log_warn("application %s was killed together with its supervisor", supervisor_get_app_name(k));
	if (app_cgroup_contains_pid(supervisor_get_app_name(k), (pid_t)supervisor_get_status(k)->pid))
		app_cgroup_kill(supervisor_get_app_name(k));
}

static void supervisor_gone(void *arg, struct supervisor *k)
{
	struct netd *n = arg;

	if (supervisor_runs_app(k))
		kill_orphan(k);
	apps_apply_source_option(n, k, false);
	n->apps->events->gone(n, k);
	apps_release_name_claim_after_exit(n, supervisor_get_app_name(k));
	app_cgroup_remove_when_empty(n, supervisor_get_app_name(k));
	if (json_object_get(supervisor_get_status_json(k), "image")) /* it may have been killed */
		layer_sweep(n->loop);
}

/* The supervisor exited before it sent its hello. Stop waiting for it. */
static void supervisor_unheard(void *arg, const char *name)
{
	struct netd *n = arg;

	if (!apps_initial_reconcile_is_done(n))
		return; /* apps_reconcile_with_supervisors() will handle it */
	n->apps->events->unheard(n, name);
	if (decide_name_action(n, name, NAME_NO_HELLO) == NAME_ENDS)
		apps_release_name_claim(n, name);
}

static const struct supervisor_event_callbacks supervisor_events = {
	.hello = on_supervisor_hello,
	.event = supervisor_event,
	.gone = supervisor_gone,
	.unheard = supervisor_unheard,
};

/* ---- changes to the `apps` table ---- */

static void app_changed(void *arg, const struct kddm_object *obj)
{
	struct netd *n = arg;

	ctl_publish_event_to_watchers(n->ctl, "app", app_record_to_json(n, obj));
}

/*
 * This node was granted a name. The claim may have been in doubt for so long that the start was abandoned;
 * then the name is released. A restart that is still waiting for the name starts now.
 */
static void app_granted(struct netd *n, const char *name)
{
	switch (decide_name_action(n, name, NAME_GRANTED)) {
	case NAME_STAYS:
		break;
	case NAME_STARTS:
		pending_starts_on_app_name_granted(n, name);
		break;
	case NAME_ENDS:
		log_notice("application %s: the start was abandoned before the name was granted", name);
		apps_release_name_claim(n, name);
	}
}

static void app_inserted(void *arg, const struct kddm_object *obj)
{
	struct netd *n = arg;
	char name[APP_NAME_MAX];

	app_changed(n, obj);
	tables_key_to_app_name(obj, name);
	if (apps_initial_reconcile_is_done(n) && obj->owner == member_own_node_number(n->member))
		app_granted(n, name);
}

static void app_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	struct netd *n = arg;
	char name[APP_NAME_MAX];

	app_changed(n, obj);
	tables_key_to_app_name(obj, name);
	if (apps_initial_reconcile_is_done(n) && obj->owner == member_own_node_number(n->member))
		settle_app(n, name);
}

bool apps_lookup_if_started_here(struct netd *n, const char *name, struct app_record *out)
{
	uint32_t self = member_own_node_number(n->member);

	return tables_read_app_record(&n->sets, name, out, nullptr) && (!self || out->origin == self);
}

void apps_notify_supervisor_app_lost(struct netd *n, const char *name, uint32_t node)
{
	struct supervisor *k = supervisors_find_by_app_name(n->apps->supervisors, name);
	char text[128] = "it exited on another node";
	struct app_record suspended;

	/*
	 * A job waits, also while a successor that has not executed yet holds the name. The caller of another application may
	 * start it elsewhere, so it is told at once.
	 */
	if ((suspended_find_app(&n->sets, name, &suspended) && suspended.rules.job) ||
	    app_successor(n, name) == SUCCESSOR_SHADOW)
		return;
	switch (app_classify_remote_exit(supervisor_get_lifecycle_state(k), node,
					 node && member_node_is_alive(n->member, node))) {
	case LOSS_UNREPORTED:
		return;
	case LOSS_ELSEWHERE:
		break;
	case LOSS_ENDED:
		snprintf(text, sizeof(text), "it exited on %s", member_node_name(n->member, node));
		break;
	case LOSS_DIED:
		snprintf(text, sizeof(text), LOST_WITH_NODE, member_node_name(n->member, node));
	}
	suspension_release(n, name, nullptr, nullptr);
	supervisor_send_request(k, REQUEST(lost, .text = text), -1, SUPERVISOR_MS, supervisor_ignore_reply,
				nullptr);
}

static void app_removed(void *arg, const struct kddm_object *old)
{
	struct netd *n = arg;
	char name[APP_NAME_MAX];
	struct app_record v;

	tables_key_to_app_name(old, name);
	tables_copy_value_zero_padded(old, &v, sizeof(v));
	if (v.origin == member_own_node_number(n->member) && !member_node_is_alive(n->member, old->owner)) {
		if (v.rules.job && old->owner != v.origin && app_status(n, name).state == APP_IS_SUSPENDED &&
		    app_successor(n, name) != SUCCESSOR_SHADOW)
			apps_show_message_to_user(
				n, name,
				"the job's node is unreachable; waiting for its return, or for an interrupt");
		apps_notify_supervisor_app_lost(n, name, old->owner);
	}
	ctl_publish_event_to_watchers(n->ctl, "app-removed",
				      json_pack("{s:s%}", "app", old->key, old->key_len));
}

static void undrain_supervisor(struct netd *n, const char *name)
{
	struct supervisor *k = supervisors_find_by_app_name(n->apps->supervisors, name);

	if (supervisor_get_lifecycle_state(k) == SUPERVISOR_MOVED &&
	    !member_node_is_drained(n->member, member_own_node_number(n->member)))
		supervisor_send_request(k, REQUEST(undrain), -1, SUPERVISOR_MS, supervisor_ignore_reply,
					nullptr);
}

static void app_entry_done(void *arg, uint64_t index)
{
	struct netd *n = arg;
	bool drained = member_node_is_drained(n->member, member_own_node_number(n->member));

	/* Leaving the cluster clears the drain flag too, but the supervisors must then stay drained. */
	if (n->apps->drained && !drained &&
	    member_node_is_alive(n->member, member_own_node_number(n->member)))
		supervisors_for_each_app_name(n->apps->supervisors, n, undrain_supervisor);
	n->apps->drained = drained;
	pending_starts_retry(n);
}

static const struct kddm_observer_ops app_linker = {
	.insert = app_inserted,
	.update = app_updated,
	.remove = app_removed,
	.entry_done = app_entry_done,
};

/* ---- startup and shutdown ---- */

void apps_reconcile_with_supervisors(struct netd *n)
{
	const struct kddm_object *obj;
	struct app_record v;

	exits_reconcile(n);
	kddm_for_each(n->sets.apps, obj)
	{
		char name[APP_NAME_MAX];

		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		tables_key_to_app_name(obj, name);
		settle_app(n, name);
		if (v.node != member_own_node_number(n->member) ||
		    supervisors_connect_by_app_name(n->apps->supervisors, name) == 0 ||
		    decide_name_action(n, name, NAME_FORGOTTEN) != NAME_ENDS)
			continue;
		log_notice("application %s exited while netd was down", name);
		apps_release_name_claim(n, name);
	}
	n->apps->settled = true;
	n->apps->events->reconcile(n);
	data_dirs_reconcile_with_table();
	supervisors_for_each_app_name(n->apps->supervisors, n, undrain_supervisor);
	pending_starts_retry(n);
}

void apps_suspend_until_next_reconcile(struct netd *n)
{
	if (n->apps)
		n->apps->settled = false;
}

int apps_subsystem_start(struct netd *n, const struct apps_supervisor_callbacks *events)
{
	struct apps_subsystem *a = must(calloc(1, sizeof(*a)));
	int err;

	a->events = events;
	n->apps = a;
	exits_load();
	err = supervisors_start_discovery(n, &supervisor_events, n, &a->supervisors);
	if (err < 0)
		return err;
	pending_starts_init_and_register_command(n);
	placement_rules_register_command(n);
	app_cgroup_start_returning_escaped_pids(n->loop);
	err = apps_commands_register(n) ?: data_dirs_subsystem_start(n) ?: suspension_start(n);
	if (err < 0)
		return err;
	return kddm_add_observer(n->sets.apps, &app_linker, n);
}

void apps_subsystem_stop(struct netd *n)
{
	if (!n->apps)
		return;
	supervisors_close_all_connections(n->apps->supervisors);
	pending_starts_cleanup(n);
	data_dirs_subsystem_stop();
	suspension_stop();
	app_cgroup_stop_returning_escaped_pids();
	free(n->apps);
	n->apps = nullptr;
}
