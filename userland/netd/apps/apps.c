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

#include "app_cgroup.h"
#include "app_health.h"
#include "app_strays.h"
#include "app_weight.h"
#include "constraints.h"
#include "freeze_cmd.h"
#include "supervisors.h"
#include "underway.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/ephemeral_ports.h"
#include "userland/netd/member/member.h"
#include "userland/netd/member/member_drain.h"
#include "userland/netd/member/member_level.h"
#include "userland/netd/netd.h"
#include "userland/netd/host/store/layer_sweep.h"

#define STARTUP_MS 60000 /* a port that is refused this soon after the start fails the start */

bool apps_are_settled(const struct netd *n)
{
	return n->apps && n->apps->settled;
}

struct supervisors *apps_supervisors(struct apps *a)
{
	return a->supervisors;
}

bool apps_changes_are_kept(struct netd *n, const struct app_value *v)
{
	return v->flags & APP_SERVICE && member_all_have_level(n->member, LEVEL_0_4);
}

void apps_log_to_app(struct netd *n, const char *name, const char *text)
{
	struct supervisor *k = n->apps ? supervisors_find(n->apps->supervisors, name) : NULL;

	if (k)
		supervisor_call(k, json_pack("{ssss}", "op", "say", "text", text), -1, SUPERVISOR_MS,
				supervisor_ignore_reply, NULL);
}

void apps_refuse_port(struct netd *n, const char *name, uint16_t port, const char *why)
{
	struct supervisor *k = n->apps ? supervisors_find(n->apps->supervisors, name) : NULL;
	struct app_value v;
	bool fatal;

	if (!k || !objects_read_app(&n->sets, name, &v, NULL))
		return;
	fatal = supervisor_status(k)->record && (int64_t)(realtime_ms() - v.since_ms) < STARTUP_MS;
	supervisor_call(k,
			json_pack("{ss so}", "op", fatal ? "refuse" : "say", "text",
				  json_sprintf("cannot load-balance port %u: %s; see `netctl ports`, or "
					       "start the program without --share",
					       port, why)),
			-1, SUPERVISOR_MS, supervisor_ignore_reply, NULL);
}

void apps_apply_source_address(struct netd *n, struct supervisor *k, bool node)
{
	const struct supervisor_status *status = supervisor_status(k);

	if (status->source_node && status->cgroup_id)
		ephemeral_ports_set_for_cgroup(n->datapath, status->cgroup_id, node);
}

/* A node running an older release may have left the home field empty or cleared it. */
const char *app_home_node(const struct netd *n, const struct app_value *v)
{
	return *v->home ? v->home : member_node_name(n->member, v->origin);
}

/* ---- names --------------------------------------------------------------------- */

static enum name_does decide_name_action(struct netd *n, const char *name, enum name_event event)
{
	struct name_facts f = {
		.moves = kddm_find(n->sets.moves, name, strlen(name)),
		.restarts = underway_is(n, name, UNDERWAY_RESTART),
	};

	starts_facts(n, name, &f);
	return name_does(event, &f);
}

void apps_release_ended(struct netd *n, const char *name)
{
	if (decide_name_action(n, name, NAME_SUPERVISOR_GONE) == NAME_ENDS)
		apps_release_name(n, name);
}

/* ---- supervisor events ---- */

static void settle_app(struct netd *n, const char *name)
{
	app_health_settle(n, name);
	app_weight_settle(n, name);
	constraints_sync_rules(n, name);
}

static void on_supervisor_hello(void *arg, struct supervisor *k)
{
	struct netd *n = arg;

	apps_apply_source_address(n, k, true);
	data_reconcile();
	if (!starts_hello(n, k))
		n->apps->events->hello(n, k);
	if (apps_are_settled(n))
		settle_app(n, supervisor_name(k));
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

		log_exit(supervisor_name(k), event);
		json_object_set_new(publish, "app", json_string(supervisor_name(k)));
		ctl_publish_event(n->ctl, "app-exited", publish);
		if (decide_name_action(n, supervisor_name(k), NAME_EXITED) == NAME_ENDS)
			apps_release_name(n, supervisor_name(k));
	}
	if (what == SUPERVISOR_EVENT_HEALTH)
		app_health_changed(n, supervisor_name(k), event);
	else if (what == SUPERVISOR_EVENT_UNPAUSED)
		freeze_reconcile_state(n, supervisor_name(k));
	else
		n->apps->events->event(n, k, what, event);
}

/*
 * The kernel kills the application of a killed supervisor only once PID 1 of its namespace gets a CPU. A standby
 * on another node could start earlier.
 */
static void kill_orphan(struct supervisor *k)
{
	log_warn("application %s was killed together with its supervisor", supervisor_name(k));
	if (app_cgroup_contains(supervisor_name(k), (pid_t)supervisor_status(k)->pid))
		app_cgroup_kill(supervisor_name(k));
}

static void supervisor_gone(void *arg, struct supervisor *k)
{
	struct netd *n = arg;

	/* A standby that takes over closes its socket NAME@, and connects again as NAME. */
	if ((supervisor_state(k) == SUPERVISOR_RUNNING || supervisor_state(k) == SUPERVISOR_FROZEN_BY_USER) &&
	    strrchr(supervisor_name(k), '\0')[-1] != '@')
		kill_orphan(k);
	apps_apply_source_address(n, k, false);
	n->apps->events->gone(n, k);
	apps_release_ended(n, supervisor_name(k));
	app_cgroup_remove(n, supervisor_name(k));
	if (json_object_get(supervisor_hello(k), "image")) /* it may have been killed */
		layer_sweep(n->loop);
}

/* The supervisor exited before it sent its hello. Stop waiting for it. */
static void supervisor_unheard(void *arg, const char *name)
{
	struct netd *n = arg;

	if (!apps_are_settled(n))
		return; /* apps_reconcile() will handle it */
	n->apps->events->unheard(n, name);
	if (decide_name_action(n, name, NAME_NO_HELLO) == NAME_ENDS)
		apps_release_name(n, name);
}

static const struct supervisor_events supervisor_events = {
	.hello = on_supervisor_hello,
	.event = supervisor_event,
	.gone = supervisor_gone,
	.unheard = supervisor_unheard,
};

/* ---- changes to the `apps` table ---- */

static void app_changed(void *arg, const struct kddm_object *obj)
{
	struct netd *n = arg;

	ctl_publish_event(n->ctl, "app", app_json(n, obj));
}

/*
 * This node was granted a name. The claim may have been in doubt for so long that the start was abandoned;
 * then the name is released. A standby is still waiting for the name and starts now.
 */
static void app_granted(struct netd *n, const char *name)
{
	switch (decide_name_action(n, name, NAME_GRANTED)) {
	case NAME_STAYS:
		break;
	case NAME_STARTS:
		starts_granted(n, name);
		break;
	case NAME_ENDS:
		log_notice("application %s: the start was abandoned before the name was granted", name);
		apps_release_name(n, name);
	}
}

static void app_inserted(void *arg, const struct kddm_object *obj)
{
	struct netd *n = arg;
	char name[APP_NAME_MAX];

	app_changed(n, obj);
	objects_key_to_name(obj, name);
	if (apps_are_settled(n) && obj->owner == member_own_number(n->member))
		app_granted(n, name);
}

static void app_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	struct netd *n = arg;
	char name[APP_NAME_MAX];

	app_changed(n, obj);
	objects_key_to_name(obj, name);
	if (apps_are_settled(n) && obj->owner == member_own_number(n->member))
		settle_app(n, name);
}

bool apps_is_started_here(struct netd *n, const char *name, struct app_value *out)
{
	uint32_t self = member_own_number(n->member);

	return objects_read_app(&n->sets, name, out, NULL) && (!self || out->origin == self);
}

void apps_report_app_lost(struct netd *n, const char *name, uint32_t node)
{
	struct supervisor *k = supervisors_find(n->apps->supervisors, name);
	char text[128] = "it exited on another node";

	switch (name_loss(supervisor_state(k), node, node && member_node_is_alive(n->member, node))) {
	case LOSS_UNREPORTED:
		return;
	case LOSS_ELSEWHERE:
		break;
	case LOSS_ENDED:
		snprintf(text, sizeof(text), "it exited on %s", member_node_name(n->member, node));
		break;
	case LOSS_DIED:
		snprintf(text, sizeof(text), "it was running on %s, which failed",
			 member_node_name(n->member, node));
	}
	supervisor_call(k, json_pack("{ss ss}", "op", "lost", "text", text), -1, SUPERVISOR_MS,
			supervisor_ignore_reply, NULL);
}

static void app_removed(void *arg, const struct kddm_object *old)
{
	struct netd *n = arg;
	char name[APP_NAME_MAX];
	struct app_value v;

	objects_key_to_name(old, name);
	object_read(old, &v, sizeof(v));
	if (v.origin == member_own_number(n->member) && !member_node_is_alive(n->member, old->owner))
		apps_report_app_lost(n, name, old->owner);
	ctl_publish_event(n->ctl, "app-removed", json_pack("{s:s%}", "app", old->key, old->key_len));
}

static void undrain_supervisor(struct netd *n, const char *name)
{
	struct supervisor *k = supervisors_find(n->apps->supervisors, name);

	if (supervisor_state(k) == SUPERVISOR_MOVED && supervisor_status(k)->record &&
	    !member_node_is_drained(n->member, member_own_number(n->member)))
		supervisor_call(k, json_pack("{ss}", "op", "undrain"), -1, SUPERVISOR_MS,
				supervisor_ignore_reply, NULL);
}

static void app_entry_done(void *arg, uint64_t index)
{
	struct netd *n = arg;
	bool drained = member_node_is_drained(n->member, member_own_number(n->member));

	/* Leaving the cluster clears the drain flag too, but the supervisors must then stay drained. */
	if (n->apps->drained && !drained && member_node_is_alive(n->member, member_own_number(n->member)))
		supervisors_for_each(n->apps->supervisors, n, undrain_supervisor);
	n->apps->drained = drained;
	starts_wake(n);
}

static const struct kddm_linker app_linker = {
	.insert = app_inserted,
	.update = app_updated,
	.remove = app_removed,
	.entry_done = app_entry_done,
};

/* ---- startup and shutdown ---- */

void apps_reconcile(struct netd *n)
{
	const struct kddm_object *obj;
	struct app_value v;

	kddm_for_each(n->sets.apps, obj)
	{
		char name[APP_NAME_MAX];

		object_read(obj, &v, sizeof(v));
		objects_key_to_name(obj, name);
		settle_app(n, name);
		if (v.node != member_own_number(n->member) ||
		    supervisors_connect(n->apps->supervisors, name) == 0 ||
		    decide_name_action(n, name, NAME_FORGOTTEN) != NAME_ENDS)
			continue;
		log_notice("application %s exited while netd was down", name);
		apps_release_name(n, name);
	}
	n->apps->settled = true;
	n->apps->events->reconcile(n);
	data_reconcile();
	supervisors_for_each(n->apps->supervisors, n, undrain_supervisor);
	starts_wake(n);
}

void apps_leave_cluster(struct netd *n)
{
	if (n->apps)
		n->apps->settled = false;
}

int apps_start(struct netd *n, const struct apps_events *events)
{
	struct apps *a = calloc(1, sizeof(*a));
	int err;

	if (!a)
		return -ENOMEM;
	a->events = events;
	n->apps = a;
	err = supervisors_start(n, &supervisor_events, n, &a->supervisors);
	if (err < 0)
		return err;
	starts_start(n);
	constraints_start(n);
	app_strays_start(n->loop);
	err = apps_cmd_start(n) ?: data_start(n);
	if (err < 0)
		return err;
	return kddm_add_observer(n->sets.apps, &app_linker, n);
}

void apps_stop(struct netd *n)
{
	if (!n->apps)
		return;
	supervisors_stop(n->apps->supervisors);
	starts_stop(n);
	data_stop();
	app_strays_stop();
	free(n->apps);
	n->apps = NULL;
}
