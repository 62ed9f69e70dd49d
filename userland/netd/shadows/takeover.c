// SPDX-License-Identifier: GPL-2.0
#include "takeover.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "host.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/fault_point.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/supervisor/app_cgroup.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/apps/failure/exits.h"
#include "userland/netd/apps/failure/suspension.h"
#include "userland/netd/apps/failure/shadow_verdict.h"
#include "userland/netd/checkpoints/restore_int.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/ctl/losses.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_shutdown.h"
#include "userland/netd/migration/loss_rule.h"
#include "userland/netd/tables/engine/kddm_note.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/netd/tables/records/service_table.h"

#define ORPHAN_MS     30000 /* longer than a restart of netd on the shadow's node */
#define HELLO_POLL_MS 20

struct takeover {
	struct restore_operation restore; /* comes first, because the steps of a restore get the same pointer */
	uint64_t id;			  /* of the shadow */
	uint64_t age_ms;		  /* of its round, or 0 if that is unknown */
	bool has_name;
	char failure[sizeof(((struct shadow_record *)0)->problem)];
};

static struct supervisor *supervisor_of(struct netd *n, const char *app)
{
	return supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);
}

/* Returns NULL if the original has resumed, or if the takeover has ended. */
static const struct shadow_record *record_of(const struct takeover *t)
{
	const struct shadow_record *v = shadow_record_of(&t->restore.netd->sets, t->restore.app);

	return v && v->state != SHADOW_FOLLOWS && v->usable.id == t->id ? v : nullptr;
}

static const struct kddm_object *instance_of(struct netd *n, const char *app)
{
	const struct kddm_object *obj;

	if (!(shadow_record_of(&n->sets, app)->app.flags & APP_SERVICE))
		return nullptr;
	kddm_for_each(n->sets.services, obj)
	{
		if (!service_object_is_definition(obj) &&
		    !strcmp(((const struct service_instance_record *)obj->value)->app, app))
			break;
	}
	return obj;
}

/* ---- the last log entry ---- */

static int return_instance(struct kddm_batch *b, struct netd *n, const struct kddm_object *obj,
			   const char *why)
{
	struct service_instance_record v = *(const struct service_instance_record *)obj->value;

	v.last.is_replaced &= v.state == INSTANCE_UNPLACED;
	v.state = INSTANCE_UNPLACED;
	if (v.last.kind == END_NODE)
		snprintf(v.last.why, sizeof(v.last.why), "%s", why);
	return kddm_put_and_take_ownership(b, n->sets.services, obj->key, obj->key_len, &v, sizeof(v),
					   obj->version, 0);
}

/*
 * The reason passes through the record, from which the caller's node learns it. The unchanged suspension is a condition,
 * because either this entry or the end of the suspension reports the loss, whichever comes later.
 */
static int give_up(struct kddm_batch *b, struct netd *n, const char *app, const char *why)
{
	const struct kddm_object *obj = shadow_find(&n->sets, app), *instance = instance_of(n, app);
	const struct kddm_object *original = suspended_find_app(&n->sets, app, nullptr);
	json_auto_t *note = json_pack("{sb so}", "takeover", true, "failure", jsonline_string(why, SIZE_MAX));
	struct shadow_record v = *(const struct shadow_record *)obj->value;

	snprintf(v.problem, sizeof(v.problem), "%s", why);
	kddm_batch_set_note(b, note);
	if (original)
		kddm_require(b, kddm_put(b, n->sets.suspended, original->key, original->key_len,
					 original->value, original->value_len, original->version));
	kddm_require(b, kddm_put(b, n->sets.shadows, obj->key, obj->key_len, &v, sizeof(v), obj->version));
	kddm_require(b, kddm_remove(b, n->sets.shadows, obj->key, obj->key_len, KDDM_ANY));
	if (v.state == SHADOW_RESUMES) {
		kddm_require(b, kddm_remove(b, n->sets.apps, obj->key, obj->key_len, KDDM_ANY));
		datapath_kept_conns_release_ports_in_batch(n->datapath, b, app);
	}
	return instance ? return_instance(b, n, instance, why) : 0;
}

static int fill_outcome(void *arg, struct kddm_batch *b)
{
	struct takeover *t = arg;
	struct netd *n = t->restore.netd;
	const char *app = t->restore.app;
	json_auto_t *note = json_pack("{sb sI}", "takeover", true, "lost_ms", (json_int_t)t->age_ms);

	if (!n->apps || !record_of(t))
		return KDDM_NO_CHANGE;
	if (*t->failure)
		return give_up(b, n, app, t->failure);
	kddm_batch_set_note(b, note);
	return kddm_remove(b, n->sets.shadows, app, strlen(app), shadow_find(&n->sets, app)->version)
		       ?: move_batch_transfer_ports(b, n, app, member_own_node_number(n->member));
}

static void on_concluded(void *arg, int status, uint64_t index)
{
	_free_ struct takeover *t = arg;
	struct restore_operation *r = &t->restore;
	struct netd *n = r->netd;

	app_operation_end(&r->operation);
	json_decref(loss_rule_conclude(n, r->app, ALL_LOSSES, json_object()));
	if (!n->apps)
		return;
	datapath_hold_release_packets(n->datapath, r->app);
	claims_schedule_app_port_recheck(n->claims, r->app);
	data_dirs_reconcile_with_table();
	if (!*t->failure && !supervisor_runs_app(supervisor_of(n, r->app)))
		apps_release_name_claim_after_exit(n, r->app);
	if (!status)
		shadow_host_wake();
}

static void conclude(void *arg)
{
	static const struct kddm_write_retry_ops write = {.fill = fill_outcome, .done = on_concluded};
	struct takeover *t = arg;
	struct restore_operation *r = &t->restore;

	pause_watchdog_stop(&r->pause);
	if (*t->failure) {
		log_warn("the shadow of %s was not used: %s", r->app, t->failure);
	} else {
		log_notice("%s has resumed from its shadow", r->app);
		move_stdio_redirect_to_log_if_origin_down(r->netd, r->app);
	}
	kddm_write_with_retry(r->netd->kddm, &write, t);
}

/* ---- failures ---- */

static void kill_copy(struct restore_operation *r)
{
	struct supervisor *k = supervisor_of(r->netd, r->app);

	app_cgroup_kill(r->app);
	if (k)
		supervisor_send_signal(k, SIGKILL);
}

static void on_discarded(void *t, int status, json_t *ok, json_t *error)
{
	if (status < 0)
		kill_copy(t);
	conclude(t);
}

/* The copy may have run, so it must be gone before the name is free. Without the name, the shadow stays intact. */
static void fail(struct takeover *t, const char *why)
{
	snprintf(t->failure, sizeof(t->failure), "%s", why);
	if (t->has_name)
		supervisor_send_request(supervisor_of(t->restore.netd, t->restore.app), REQUEST(discard), -1,
					SUPERVISOR_MS, on_discarded, t);
	else
		conclude(t);
}

static void on_step_failed(void *arg, const char *what, int status, json_t *error)
{
	const struct restore_operation *r = arg;
	char why[512];

	if (what == restore_resume.what && supervisor_get_status(supervisor_of(r->netd, r->app))->data)
		what = "the data has returned to the last round (see `netctl data revert`), but the program "
		       "could not resume";
	snprintf(why, sizeof(why), "%s: %s", what,
		 *r->overdue	? r->overdue
		 : r->data_busy ? DATA_NOT_READY
				: rpc_reply_describe_failure(status, error));
	fail(arg, why);
}

/* The end of the supervisor fails the pending request. */
static void on_overdue(void *arg, const char *why)
{
	struct restore_operation *r = arg;

	snprintf(r->overdue, sizeof(r->overdue), "%s", why);
	if (r->netd->apps)
		kill_copy(r);
}

/* ---- the first log entry ---- */

static bool is_wanted(struct netd *n, const struct kddm_object *instance)
{
	const struct service_instance_record *v = instance->value;
	const struct service_record *service;
	const struct kddm_object *obj;
	char name[APP_NAME_MAX];

	service_name_from_key(instance, name);
	obj = service_find(&n->sets, name);
	service = obj ? obj->value : nullptr;
	return service && service->goal == SERVICE_RUN && v->index < service->instances && !instance->owner &&
	       v->last.kind == END_NODE && !v->last.is_replaced;
}

/* Returns why the shadow must not be used, or NULL. */
static const char *find_obstacle(struct takeover *t, const struct shadow_record *v)
{
	struct netd *n = t->restore.netd;
	const struct shadow_status *kept = &supervisor_get_status(supervisor_of(n, t->restore.app))->shadow;
	const struct kddm_object *instance = instance_of(n, t->restore.app);
	struct shadow_verdict verdict;

	if (!kept->keeps || kept->id != t->id || !kept->usable)
		return kept->problem && *kept->problem ? kept->problem : "the shadow's supervisor has ended";
	t->age_ms = (uint64_t)clock_read_ns(CLOCK_BOOTTIME) / 1000000 - kept->frozen_boot_ms;
	verdict = shadow_judge(n, v, (int64_t)t->age_ms);
	if (verdict.fitness != SHADOW_USABLE && verdict.fitness != SHADOW_BLOCKED)
		return verdict.why;
	if (member_cluster_is_shut_down(n->member))
		return "the cluster is shut down";
	if (v->app.flags & APP_SERVICE && !(instance && is_wanted(n, instance)))
		return "the instance was starting or stopping";
	return datapath_last_error(n->datapath);
}

/* The packets of clients wait until the application runs. The restored sockets claim any other port. */
static void take_ports(struct kddm_batch *b, struct netd *n, const char *app, uint16_t self)
{
	const struct kddm_object *obj;
	struct port_claim_record v;
	struct port_claim_key key;

	kddm_for_each(n->sets.suspended, obj)
	{
		const struct kddm_object port = suspended_original(obj);

		tables_copy_value_zero_padded(&port, &v, sizeof(v));
		if (!suspended_port(obj, &key) || strcmp(v.app, app) || v.flags & PORT_SOURCE)
			continue;
		v.node = v.next = self;
		v.state = PORT_HOLD;
		v.pid = 0;
		kddm_require(b, kddm_put_and_take_ownership(b, n->sets.ports, &key, sizeof(key), &v,
							    sizeof(v), KDDM_ABSENT, self));
	}
}

/* If the supervisor has missed an update, the instance is outdated and gets the update again. */
static void take_instance(struct kddm_batch *b, struct netd *n, const struct kddm_object *obj, json_t *hello)
{
	struct service_instance_record v = *(const struct service_instance_record *)obj->value;

	v.state = INSTANCE_RUNNING;
	v.generation = (uint64_t)field_int(hello, "generation") ?: v.generation;
	v.since_ms = v.last.time_ms = (uint64_t)realtime_ms();
	v.last.is_replaced = true;
	kddm_require(b,
		     kddm_put_and_take_ownership(b, n->sets.services, obj->key, obj->key_len, &v, sizeof(v),
						 obj->version, member_own_node_number(n->member)));
}

/* The version of the record is the condition. The state machine sets SHADOW_RESUMES. */
static int take_all(struct kddm_batch *b, struct netd *n, const char *name, uint64_t age_ms)
{
	const struct kddm_object *obj = shadow_find(&n->sets, name), *instance = instance_of(n, name);
	struct shadow_record v = *(const struct shadow_record *)obj->value;
	struct app_record app = v.app;
	json_t *hello = supervisor_get_status_json(supervisor_of(n, name));
	json_auto_t *note = json_pack("{sb}", "takeover", true);

	app.node = (uint16_t)member_own_node_number(n->member);
	app.state = APP_STARTING;
	app.flags &= (uint8_t)~APP_FROZEN;
	app.pid = 0;
	app.moved_ms = (uint64_t)realtime_ms();
	kddm_batch_set_note(b, note);
	v.usable.age_ms = (uint32_t)MIN(age_ms, UINT32_MAX);
	kddm_require(b, kddm_put(b, n->sets.shadows, obj->key, obj->key_len, &v, sizeof(v), obj->version));
	suspension_announce_successor(n, b, name, app.since_ms);
	kddm_require(b, kddm_put_and_take_ownership(b, n->sets.apps, obj->key, obj->key_len, &app,
						    sizeof(app), KDDM_ABSENT, app.node));
	if (instance)
		take_instance(b, n, instance, hello);
	take_ports(b, n, name, app.node);
	return data_dirs_add_restore_copy_to_batch(b, n, name, hello);
}

static bool claim(void *arg)
{
	struct restore_operation *r = arg;
	const struct shadow_record *v = record_of(arg);
	const char *obstacle;
	struct kddm_batch *b;
	int err;

	if (v && v->state == SHADOW_RESUMES) /* an attempt with an unknown outcome has succeeded */
		return false;
	obstacle = v ? find_obstacle(arg, v) : "the application has continued or was given up";
	if (obstacle) {
		fail(arg, obstacle);
		return true;
	}
	b = kddm_batch_new(r->netd->kddm, true);
	err = take_all(b, r->netd, r->app, ((struct takeover *)arg)->age_ms);
	r->data_busy = err == -EAGAIN;
	app_operation_set_awaits_data(r->operation, r->data_busy);
	return step_runner_submit_table_batch(&r->steps, b, err);
}

static enum step_failure on_claim_failed(void *arg, int status, json_t *error)
{
	return ((struct restore_operation *)arg)->steps.tries < DATA_TRIES ? STEP_AGAIN : STEP_FAILS;
}

/* ---- the steps, all of which a restarted netd can repeat ---- */

static bool await_supervisor(void *arg)
{
	struct restore_operation *r = arg;

	return !shadow_host_knows_supervisor(r->app) && step_runner_retry_step_later(&r->steps);
}

/* An earlier netd may have resumed the application, which may even have exited since. */
static bool conclude_if_resumed(void *arg)
{
	struct takeover *t = arg;
	struct restore_operation *r = &t->restore;
	const struct supervisor *k = supervisor_of(r->netd, r->app);
	const struct shadow_record *v = record_of(t);

	if (!v || !t->has_name)
		return false;
	if (supervisor_runs_app(k))
		apps_mark_running(r->netd, r->app, supervisor_get_status(k)->pid);
	else if (supervisor_get_lifecycle_state(k) != SUPERVISOR_EXITED &&
		 !exits_include(r->app, v->app.since_ms))
		return false;
	conclude(t);
	return true;
}

static bool complete_round(void *arg)
{
	struct takeover *t = arg;
	struct restore_operation *r = &t->restore;

	t->has_name = true;
	r->pause = pause_watchdog_start(r->netd, r->app, FREEZE_FOR_RESTORE, nullptr, on_overdue, r);
	pause_watchdog_set_wait_condition(r->pause, (uint64_t)r->dir.bytes * FREEZE_DISK_FACTOR,
					  "the shadow has applied its last round");
	return step_runner_call_supervisor(&r->steps, REQUEST(shadow_take), MOVE_ROUND_MS);
}

/* `restore` ends the shadow. If an earlier netd has sent it, `shadow-take` replies with its result. */
static bool restore_once(void *arg)
{
	struct restore_operation *r = arg;

	return supervisor_get_status(supervisor_of(r->netd, r->app))->shadow.keeps
		       ? restore_processes.begin(r)
		       : step_runner_call_supervisor(&r->steps, REQUEST(shadow_take), MOVE_ROUND_MS);
}

static bool on_restored(void *arg, json_t *answer)
{
	return restore_processes.done(arg, answer);
}

/* The cgroup may be newer than the supervisor's hello. */
static bool set_source_address(void *arg)
{
	struct restore_operation *r = arg;

	apps_apply_source_option(r->netd, supervisor_of(r->netd, r->app), true);
	return false;
}

static const struct operation_step *const steps[] = {
	&(const struct operation_step){.begin = await_supervisor, .again_ms = HELLO_POLL_MS},
	&(const struct operation_step){.begin = conclude_if_resumed},
	&restore_address,
	&(const struct operation_step){.begin = claim,
				       .failed = on_claim_failed,
				       .what = "cannot take the application's name",
				       .again_ms = DATA_AGAIN_MS},
	&(const struct operation_step){.begin = complete_round, .what = "cannot apply the last round"},
	&(const struct operation_step){
		.begin = restore_once, .done = on_restored, .what = "cannot restore the application"},
	&(const struct operation_step){.begin = set_source_address},
	&restore_succeed,
	&restore_data,
	&restore_resume,
	nullptr,
};

/* Is called at the beginning, and with each reply. It never ends the sequence. */
static bool pass_fault_point(void *arg)
{
	char name[32];

	snprintf(name, sizeof(name), "takeover-%u",
		 (unsigned int)((struct restore_operation *)arg)->steps.at);
	fault_trace(name);
	return false;
}

void takeover_begin(struct netd *n, const char *app)
{
	static const struct operation_step_sequence sequence = {
		.steps = steps, .end = conclude, .fail = on_step_failed, .over = pass_fault_point};
	const struct shadow_record *v = shadow_record_of(&n->sets, app);
	struct takeover *t = must(calloc(1, sizeof(*t)));
	struct restore_operation *r = &t->restore;
	json_auto_t *conflict = app_operation_begin(n, app, APP_OP_TAKEOVER, &r->operation);

	if (conflict) {
		free(t);
		return;
	}
	t->id = v->usable.id;
	t->has_name = v->state == SHADOW_RESUMES;
	t->age_ms = v->usable.age_ms;
	r->netd = n;
	r->dir.bytes = (json_int_t)v->bytes;
	r->steps = (struct step_runner){.netd = n, .app = r->app, .arg = t};
	snprintf(r->app, sizeof(r->app), "%s", app);
	app_state_losses_begin_collecting(r->app);
	datapath_hold_defer_release(n->datapath, app);
	step_runner_start_sequence(&r->steps, &sequence);
}

void takeover_continue_all(struct netd *n)
{
	const struct kddm_object *obj;
	char app[APP_NAME_MAX];

	kddm_for_each(n->sets.shadows, obj)
	{
		const struct shadow_record *v = obj->value;

		tables_key_to_app_name(obj, app);
		if (v->state == SHADOW_RESUMES && v->usable.node == member_own_node_number(n->member))
			takeover_begin(n, app);
	}
}

/* ---- the other nodes ---- */

static struct {
	uint64_t version, seen_ms; /* of the newest orphan, and uv_now() when this node first saw it */
	unsigned int writes;
} orphans;

static void on_given_up(void *arg, const struct kddm_batch_result *result)
{
	orphans.writes--;
}

void takeover_watch(struct netd *n, const char *app)
{
	const struct kddm_object *obj = shadow_find(&n->sets, app);
	const struct shadow_record *v = obj->value;
	struct kddm_batch *b;

	if (obj->version > orphans.version || uv_now(n->loop) - orphans.seen_ms > 2 * ORPHAN_MS) {
		orphans.version = obj->version;
		orphans.seen_ms = uv_now(n->loop);
	}
	if (orphans.writes || (v->usable.node && uv_now(n->loop) - orphans.seen_ms < ORPHAN_MS))
		return;
	b = kddm_batch_new(n->kddm, true);
	give_up(b, n, app,
		v->usable.node ? "the shadow's node has not taken over in time"
		: *v->problem  ? v->problem
			       : "no live node has a complete round");
	orphans.writes++;
	kddm_batch_submit(b, on_given_up, nullptr);
}

void takeover_tell_caller(struct netd *n, const struct kddm_object *old)
{
	const struct shadow_record *v = old->value;
	char name[APP_NAME_MAX], text[sizeof(v->problem) + APP_NAME_MAX + 2 * NODE_NAME_MAX];
	struct app_record app;
	bool has_resumed;

	tables_key_to_app_name(old, name);
	if (v->state == SHADOW_FOLLOWS || v->app.flags & APP_DETACHED ||
	    v->app.origin != member_own_node_number(n->member))
		return;
	has_resumed = tables_read_app_record(&n->sets, name, &app, nullptr) &&
		      app.since_ms == v->app.since_ms;
	if (has_resumed)
		snprintf(text, sizeof(text),
			 "%s has failed; %s resumes on %s, and repeats its work since the last round",
			 member_node_name(n->member, v->app.node), name,
			 member_node_name(n->member, app.node));
	else
		snprintf(text, sizeof(text), "the shadow was not used%s%s", *v->problem ? ": " : "",
			 v->problem);
	apps_show_message_to_user(n, name, text);
	if (has_resumed)
		move_stdio_connect_to_app_node(n, name);
	else
		apps_notify_supervisor_app_lost(n, name, v->app.node);
}
