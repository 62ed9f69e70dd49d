// SPDX-License-Identifier: GPL-2.0
#include "suspension.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "userland/netd/apps/supervisor/app_cgroup.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/apps/apps_int.h"
#include "exits.h"
#include "fence.h"
#include "pending_signals.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/system/loop/beat.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/netd/tables/stamp_age.h"
#include "userland/netd/tables/engine/kddm_note.h"
#include "userland/netd/tables/records/shadow_table.h"

#define CHECK_MS  1000
#define HELLO_MS  5000 /* after the start of netd, for the supervisors to connect */
#define BATCH_MAX 256

static struct {
	struct beat check;
	uint64_t started_ms; /* uv_now() */
	bool is_writing;
} suspension;

enum verdict { VERDICT_NONE, VERDICT_WAIT, VERDICT_RESUME, VERDICT_RELEASE };
typedef enum verdict verdict_fn(struct netd *n, const struct suspended_record *v);

static void on_written(void *arg, const struct kddm_batch_result *result)
{
	suspension.is_writing = false;
}

/* Returns true if no application has a verdict. The next call repeats a write that has failed. */
static bool apply_verdicts(struct netd *n, verdict_fn *decide)
{
	const struct kddm_object *obj;
	struct kddm_batch *b = nullptr;
	unsigned int count = 0;

	kddm_for_each(n->sets.suspended, obj)
	{
		const enum verdict verdict = suspended_origin(obj) == OBJECT_APPS ? decide(n, obj->value)
										  : VERDICT_NONE;

		if (verdict == VERDICT_NONE || ++count > BATCH_MAX || verdict == VERDICT_WAIT ||
		    suspension.is_writing)
			continue;
		b = b ?: kddm_batch_new(n->kddm, true);
		(verdict == VERDICT_RESUME ? suspended_batch_add_resume
					   : suspended_batch_add_release)(b, &n->sets, obj);
	}
	if (b) {
		json_auto_t *note = json_pack("{sb}", "verdict", true);

		suspension.is_writing = true;
		kddm_batch_set_note(b, note);
		kddm_batch_submit(b, on_written, nullptr);
	}
	return !count;
}

static bool predates_recovery(struct netd *n, const struct suspended_record *v)
{
	struct member_cluster_status cluster;

	member_get_cluster_status(n->member, &cluster);
	return v->generation != cluster.generation;
}

/* ---- the node that was declared dead ---- */

void suspension_begin(struct netd *n)
{
	log_err("this node was declared dead: its applications stay frozen until it has rejoined");
	datapath_stop_traffic(n->datapath);
	apps_suspend_until_next_reconcile(n);
	fence_suspend_local_apps(n);
}

bool suspension_is_undecided(struct netd *n)
{
	return fence_has_suspended_apps() ||
	       !member_node_is_alive(n->member, member_own_node_number(n->member));
}

/* suspension_begin() follows only at the next tick, and nothing must act on the missing names until then. */
static void on_reset(void *n)
{
	if (suspension_is_undecided(n))
		apps_suspend_until_next_reconcile(n);
}

static void on_inserted(void *n, const struct kddm_object *obj)
{
	on_reset(n);
}

/* The release of the name then records the exit, and the caller gets the output. A service is simply started again. */
static bool has_result(struct netd *n, const char *name, const struct supervisor *k)
{
	struct app_record app;

	return suspended_find_app(&n->sets, name, &app) && !(app.flags & APP_SERVICE) &&
	       (exits_include(name, app.since_ms) || supervisor_get_lifecycle_state(k) == SUPERVISOR_EXITED);
}

static enum verdict decide_own(struct netd *n, const struct suspended_record *v)
{
	const struct supervisor *k = supervisors_find_by_app_name(n->apps->supervisors, v->app);

	if (v->node != member_own_node_number(n->member))
		return VERDICT_NONE;
	if (!fence_has_suspended_apps() || predates_recovery(n, v))
		return VERDICT_RELEASE;
	if (has_result(n, v->app, k))
		return VERDICT_RESUME;
	if (!app_cgroup_is_frozen(v->app))
		return VERDICT_RELEASE;
	if (!k && uv_now(n->loop) - suspension.started_ms < HELLO_MS)
		return VERDICT_WAIT;
	if (!supervisor_runs_app(k))
		return VERDICT_RELEASE;
	switch (pending_signals_deliver(n, v->app)) {
	case SIGNALS_NONE:
		return VERDICT_RESUME;
	case SIGNALS_PENDING:
		return VERDICT_WAIT;
	default: /* the signal may have been meant to end the application */
		return VERDICT_RELEASE;
	}
}

static bool socket_continues(uint64_t cgroup)
{
	char app[APP_NAME_MAX];

	return claims_find_app_of_cgroup(cgroup, app) && !fence_app_is_being_terminated(app);
}

bool suspension_settle(struct netd *n)
{
	if (!apply_verdicts(n, decide_own))
		return false;
	if (fence_has_suspended_apps()) {
		fence_spare_resumed_apps(n);
		datapath_destroy_vip_sockets(n->datapath, socket_continues);
		fence_end_suspension(n);
	}
	return true;
}

/* ---- successors ---- */

void suspension_announce_successor(struct netd *n, struct kddm_batch *b, const char *name, uint64_t since_ms)
{
	kddm_require(b, suspended_batch_add_successor(b, &n->sets, name, since_ms));
}

struct succession {
	struct netd *netd;
	char name[APP_NAME_MAX];
	void (*done)(void *arg, int status);
	void *arg;
};

/* The removal and the original's resumption are conditional on the same object, so only one of them succeeds. */
static int fill_succession(void *arg, struct kddm_batch *b)
{
	const struct succession *s = arg;
	struct netd *n = s->netd;
	json_auto_t *note = json_pack("{sb}", "successor", true);
	const struct kddm_object *copy;
	struct app_record v;

	if (!n->apps || !tables_read_app_record(&n->sets, s->name, &v, nullptr) ||
	    v.node != member_own_node_number(n->member))
		return -ESRCH;
	copy = suspended_find_app(&n->sets, s->name, nullptr);
	if (!copy)
		return KDDM_NO_CHANGE;
	kddm_batch_set_note(b, note);
	return suspended_batch_add_release(b, &n->sets, copy);
}

static void on_succession(void *arg, int status, uint64_t index)
{
	_free_ struct succession *s = arg;

	if (s->netd->apps)
		s->done(s->arg, status);
}

void suspension_end_for_successor(struct netd *n, const char *name, void (*done)(void *arg, int status),
				  void *arg)
{
	static const struct kddm_write_retry_ops write = {.fill = fill_succession, .done = on_succession};
	struct succession *s = must(malloc(sizeof(*s)));

	*s = (struct succession){.netd = n, .done = done, .arg = arg};
	snprintf(s->name, sizeof(s->name), "%s", name);
	kddm_write_with_retry(n->kddm, &write, s);
}

/* ---- the other nodes ---- */

static int64_t time_left_ms(struct netd *n, const struct suspended_record *v)
{
	return member_get_setting_uint(n->member, "suspend_ms") - (int64_t)stamp_age_ms(v->since_ms);
}

static enum verdict decide_expiry(struct netd *n, const struct suspended_record *v)
{
	const struct node_info *node =
		nodes_find_by_number(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), v->node);

	return !node || node->state == NODE_LEFT || predates_recovery(n, v) || time_left_ms(n, v) <= 0
		       ? VERDICT_RELEASE
		       : VERDICT_NONE;
}

static void on_check(void *arg)
{
	struct netd *n = arg;

	if (member_is_leader(n->member) && member_get_own_status(n->member) == MEMBER_LIVE)
		apply_verdicts(n, decide_expiry);
}

bool suspension_release(struct netd *n, const char *name, kddm_done_fn *done, void *arg)
{
	const struct kddm_object *obj = suspended_find_app(&n->sets, name, nullptr);
	struct kddm_batch *b;

	if (!obj)
		return false;
	b = kddm_batch_new(n->kddm, true);
	kddm_require(b, suspended_batch_add_release(b, &n->sets, obj));
	if (shadow_find(&n->sets, name))
		kddm_require(b, kddm_remove(b, n->sets.shadows, name, strlen(name), KDDM_ANY));
	kddm_batch_submit(b, done, arg);
	return true;
}

static bool is_job(const struct kddm_object *copy)
{
	const struct kddm_object original = suspended_original(copy);
	struct app_record app;

	tables_copy_value_zero_padded(&original, &app, sizeof(app));
	return app.rules.job;
}

/* The caller of a job learns of the loss only now. The copy has an owner if the application was resumed. */
static void on_removed(void *arg, const struct kddm_object *old)
{
	const struct suspended_record *v = old->value;
	char text[NODE_NAME_MAX + 64];
	struct netd *n = arg;
	struct supervisor *k;

	if (suspended_origin(old) != OBJECT_APPS || old->owner || !apps_initial_reconcile_is_done(n))
		return;
	k = supervisors_find_by_app_name(n->apps->supervisors, v->app);
	snprintf(text, sizeof(text), LOST_WITH_NODE, member_node_name(n->member, v->node));
	if (supervisor_get_lifecycle_state(k) == SUPERVISOR_MOVED && is_job(old) &&
	    app_successor(n, v->app) != SUCCESSOR_SHADOW)
		supervisor_send_request(k, REQUEST(lost, .text = text), -1, SUPERVISOR_MS,
					supervisor_ignore_reply, nullptr);
}

void suspension_append_problems(struct netd *n, json_t *list)
{
	const uint64_t off_ms = member_failover_off_ms(n->member);
	const struct kddm_object *obj;

	if (off_ms)
		json_array_append_new(
			list,
			json_pack("{ss so ss}", "severity", "notice", "problem",
				  json_sprintf("failover is off for another %llu s: no node is declared dead",
					       (unsigned long long)off_ms / 1000 + 1),
				  "remedy",
				  "run `netctl set failover on` when the work on the network is finished"));
	kddm_for_each(n->sets.suspended, obj)
	{
		const struct suspended_record *v = obj->value;

		if (suspended_origin(obj) != OBJECT_APPS || time_left_ms(n, v) <= 0)
			continue;
		json_array_append_new(
			list,
			json_pack("{ss so so}", "severity", "notice", "problem",
				  json_sprintf("%s is suspended: it continues if %s returns within %lld s "
					       "without a reboot",
					       v->app, member_node_name(n->member, v->node),
					       (long long)time_left_ms(n, v) / 1000 + 1),
				  "remedy",
				  json_sprintf("wait, or give it up with `netctl signal %s KILL`", v->app)));
	}
}

int suspension_start(struct netd *n)
{
	static const struct kddm_observer_ops observer = {
		.insert = on_inserted, .remove = on_removed, .reset = on_reset};

	suspension.started_ms = uv_now(n->loop);
	suspension.check = (struct beat){.every_ms = CHECK_MS, .due = on_check, .arg = n};
	beat_start(&suspension.check);
	return kddm_add_observer(n->sets.suspended, &observer, n);
}

void suspension_stop(void)
{
	beat_stop(&suspension.check);
}
