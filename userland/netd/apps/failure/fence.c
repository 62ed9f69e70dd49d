// SPDX-License-Identifier: GPL-2.0
#include "fence.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "userland/netd/apps/supervisor/app_cgroup.h"
#include "userland/netd/apps/apps_int.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/lib/proto/formats/fence_record.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/log.h"
#include "userland/netd/system/loop/beat.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/system/loop/spawn.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"

#define MS_NS	    1000000LL
#define CHECK_MS    1000
#define GRACE_MS    1000 /* for a supervisor to terminate its application */
#define LEAD_SHARE  20	 /* the deadline precedes the expiry by this fraction of a lease */
#define SPAWNS_FINE 3	 /* further attempts to start ssi-fence are reported */
#define PASSED_NS   1	 /* a deadline in the past */

static struct {
	struct fence_file file;
	struct beat check;
	uint64_t expiry_ns;    /* 0 while this netd has no lease */
	uint64_t kill_at_ms;   /* uv_now() from which the supervisors are no longer awaited */
	uint64_t spawned_ms;   /* uv_now() of the last start of ssi-fence */
	unsigned int attempts; /* starts since ssi-fence was last seen running */
} fence;

/* ---- ssi-fence ---- */

static void ensure_guard(struct netd *n)
{
	int err;

	if (fence.file.record->deadline_ns == FENCE_NO_DEADLINE ||
	    fence_party_pid(&fence.file, FENCE_GUARD)) {
		fence.attempts = 0;
		return;
	}
	if (fence.attempts && uv_now(n->loop) - fence.spawned_ms < CHECK_MS / 2)
		return;
	fence.spawned_ms = uv_now(n->loop);
	err = spawn_child_process(n->loop, &(struct spawn_options){(char *[]){"ssi-fence", nullptr}},
				  nullptr);
	if (!fence.attempts++ && err < 0)
		log_err("cannot start ssi-fence: %s; reinstall netssi", strerror(-err));
}

static void on_check(void *arg);

/* ---- the deadline ---- */

static struct kddm_set *nodes_of(struct netd *n)
{
	return kddm_find_set_by_id(n->kddm, NODES_TYPE_ID);
}

static bool has_other_members(struct netd *n)
{
	const struct kddm_object *obj;

	kddm_for_each(nodes_of(n), obj)
	{
		const struct node_info *info = obj->value;

		if (info->state != NODE_LEFT && info->number != member_own_node_number(n->member))
			return true;
	}
	return false;
}

static void publish_deadline(struct netd *n)
{
	const struct node_info *self = nodes_find_by_number(nodes_of(n), member_own_node_number(n->member));
	int64_t lead_ns = member_get_setting_uint(n->member, "lease_ms") * MS_NS / LEAD_SHARE;
	struct fence_record *r = fence.file.record;

	if (!self || self->flags & NODE_WITNESS || !has_other_members(n)) {
		r->incarnation = 0;
		fence_set_deadline(r, FENCE_NO_DEADLINE);
		return;
	}
	r->incarnation = self->incarnation;
	fence_set_deadline(r, MAX((int64_t)fence.expiry_ns - lead_ns, PASSED_NS));
}

/* Half a lease. Just after lease_ms was raised, a grant may still be shorter than the setting. */
static unsigned int watchdog_timeout_s(struct netd *n)
{
	int64_t left_ms = ((int64_t)fence.expiry_ns - monotonic_ns()) / MS_NS;
	unsigned int half_s = member_get_setting_uint(n->member, "lease_ms") / 2000;

	return (unsigned int)MIN(half_s, MAX(left_ms * 2 / 3 / 1000, 1));
}

void fence_set_deadline_from_lease(struct netd *n, uint64_t expiry_ns)
{
	const struct node_info *self = nodes_find_by_number(nodes_of(n), member_own_node_number(n->member));
	struct fence_record *r = fence.file.record;

	fence.expiry_ns = expiry_ns;
	if (!expiry_ns) {
		if (r->deadline_ns != FENCE_NO_DEADLINE)
			fence_set_deadline(r, PASSED_NS);
		return;
	}
	/* An earlier netd ended the incarnation, and was killed before it had dealt with the applications. */
	if (r->incarnation && self && self->incarnation != r->incarnation)
		fence_terminate_all_local_apps(n);
	r->watchdog_s = watchdog_timeout_s(n);
	publish_deadline(n);
	ensure_guard(n);
}

bool fence_guard_is_running(void)
{
	return fence_party_pid(&fence.file, FENCE_GUARD);
}

struct fence_term fence_current_term(void)
{
	const int64_t deadline_ns = fence.file.record->deadline_ns;

	return (struct fence_term){deadline_ns > PASSED_NS ? deadline_ns : 0, fence.file.record->incarnation};
}

void fence_clear_deadline(void)
{
	fence.expiry_ns = 0;
	fence_set_deadline(fence.file.record, FENCE_NO_DEADLINE);
}

/* ---- the end of an incarnation ---- */

static const char *new_owner_name(struct netd *n, const char *name)
{
	struct migration_record m;
	struct app_record v;
	bool moves = tables_read_migration_record(&n->sets, name, &m, nullptr),
	     known = tables_read_app_record(&n->sets, name, &v, nullptr);
	uint32_t node = app_find_node_that_took_over(member_own_node_number(n->member), moves ? &m : nullptr,
						     known ? &v : nullptr);

	return node ? member_node_name(n->member, node) : nullptr;
}

static void discard(struct netd *n, const char *name)
{
	struct supervisor *k = supervisors_find_by_app_name(n->apps->supervisors, name);

	if (!k)
		return;
	log_err("terminating application %s: this node was cut off or left the cluster, and another "
		"node may have taken it over",
		name);
	fence.kill_at_ms = uv_now(n->loop) + GRACE_MS;
	supervisor_send_request(k,
				REQUEST(discard, .node = new_owner_name(n, name),
					.why = "this node was declared dead or has left the cluster"),
				-1, SUPERVISOR_MS, supervisor_ignore_reply, nullptr);
}

/*
 * Each scope is frozen on its own, which marks it for the kill, and the slice stays frozen until then. Its supervisor thus has
 * time to inform the user and to retire the data directories. That time is short, because a supervisor may be
 * waiting for a frozen process, and the name cannot be used on this node until the supervisor has exited.
 */
static void end_incarnation(bool suspends)
{
	fence.file.record->is_suspended = suspends;
	fence.file.record->kill_due = app_cgroup_any_is_populated();
	app_cgroup_freeze_all();
	fence.file.record->incarnation = 0;
}

void fence_terminate_all_local_apps(struct netd *n)
{
	end_incarnation(false);
	fence.kill_at_ms = uv_now(n->loop) + GRACE_MS;
	if (n->apps)
		supervisors_for_each_app_name(n->apps->supervisors, n, discard);
}

/* The supervisor of an application that has exited still has output and a status for its caller. */
static void discard_unless_running(struct netd *n, const char *name)
{
	const struct supervisor *k = supervisors_find_by_app_name(n->apps->supervisors, name);

	if (!supervisor_runs_app(k) && supervisor_get_lifecycle_state(k) != SUPERVISOR_EXITED)
		discard(n, name);
}

void fence_suspend_local_apps(struct netd *n)
{
	end_incarnation(true);
	supervisors_for_each_app_name(n->apps->supervisors, n, discard_unless_running);
}

bool fence_has_suspended_apps(void)
{
	return fence.file.record->is_suspended;
}

/* If another run has the name, the caller follows that one, and the remaining output goes to the log. */
static void discard_if_marked(struct netd *n, const char *name)
{
	struct supervisor *k = supervisors_find_by_app_name(n->apps->supervisors, name);

	if (fence_app_is_being_terminated(name))
		discard(n, name);
	else if (supervisor_get_lifecycle_state(k) == SUPERVISOR_EXITED && new_owner_name(n, name))
		supervisor_send_request(k, REQUEST(stdio), -1, SUPERVISOR_MS, supervisor_ignore_reply,
					nullptr);
}

/* The slice stays frozen. A start that has claimed the name of a marked application cannot have got further. */
void fence_spare_resumed_apps(struct netd *n)
{
	const struct kddm_object *obj;
	char name[APP_NAME_MAX];

	kddm_for_each(n->sets.apps, obj)
	{
		tables_key_to_app_name(obj, name);
		if (obj->owner != member_own_node_number(n->member) ||
		    ((const struct app_record *)obj->value)->state == APP_STARTING ||
		    !app_cgroup_is_frozen(name))
			continue;
		log_notice("application %s continues: no other instance has started", name);
		app_cgroup_thaw(name);
	}
	supervisors_for_each_app_name(n->apps->supervisors, n, discard_if_marked);
}

void fence_end_suspension(struct netd *n)
{
	fence.file.record->is_suspended = false;
	deferred_call_schedule(n->loop, fence.kill_at_ms - MIN(fence.kill_at_ms, uv_now(n->loop)), on_check,
			       n);
}

bool fence_app_is_being_terminated(const char *name)
{
	return fence.file.record->kill_due && app_cgroup_is_frozen(name);
}

static void on_check(void *arg)
{
	struct netd *n = arg;

	if (fence.file.record->kill_due && !fence_has_suspended_apps() &&
	    uv_now(n->loop) >= fence.kill_at_ms) {
		app_cgroup_kill_all_frozen();
		fence.file.record->kill_due = false;
		fence_wake(fence.file.record);
	}
	if (fence.expiry_ns && fence.file.record->deadline_ns == FENCE_NO_DEADLINE)
		publish_deadline(n); /* a second node may have joined since the last grant */
	ensure_guard(n);
}

/* ---- status, start and stop ---- */

static void add_problem(json_t *list, json_t *text, const char *remedy)
{
	json_array_append_new(list, json_pack("{ss so ss}", "severity", "error", "problem", text, "remedy",
					      remedy));
}

void fence_append_status_problems(struct netd *n, json_t *list)
{
	const struct fence_record *r = fence.file.record;
	int err = r->watchdog_err;

	if (r->deadline_ns == FENCE_NO_DEADLINE)
		return;
	if (fence.attempts > SPAWNS_FINE)
		add_problem(list,
			    json_string("ssi-fence is not running: applications would keep running after "
					"the lease has expired"),
			    "see `journalctl -u netd`, or reinstall netssi");
	else if (err == -ERANGE && *n->conf.watchdog)
		add_problem(list,
			    json_sprintf("the watchdog %s cannot reset the machine within half a lease",
					 n->conf.watchdog),
			    "change the lease with `netctl set lease_ms 20000`, or use another device");
	else if (err && *n->conf.watchdog)
		add_problem(list,
			    json_sprintf("cannot use the watchdog %s: %s", n->conf.watchdog, strerror(-err)),
			    "correct the path in netd.conf, load the driver (`modprobe softdog` if the "
			    "machine has none), or stop other "
			    "users such as systemd's RuntimeWatchdogSec");
}

int fence_subsystem_start(struct netd *n)
{
	const int err = fence_file_open(&fence.file, FENCE_NETD);

	if (err == -EAGAIN) {
		log_err("another netd is already running; stop it first: `systemctl stop netd`");
		return -EADDRINUSE;
	}
	if (err < 0)
		return err;
	snprintf(fence.file.record->watchdog, sizeof(fence.file.record->watchdog), "%s", n->conf.watchdog);
	fence.check = (struct beat){.every_ms = CHECK_MS, .due = on_check, .arg = n};
	beat_start(&fence.check);
	return 0;
}

void fence_apply_membership_at_startup(struct netd *n)
{
	struct fence_record *r = fence.file.record;

	if (member_get_own_status(n->member) != MEMBER_IDLE)
		return;
	/* The node's identity was deleted, and a join would reuse the incarnation. */
	if (r->incarnation || r->is_suspended)
		fence_terminate_all_local_apps(n);
	fence_clear_deadline();
}

void fence_subsystem_stop(void)
{
	beat_stop(&fence.check);
}
