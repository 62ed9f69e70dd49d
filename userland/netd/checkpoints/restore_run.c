// SPDX-License-Identifier: GPL-2.0
/* Restore steps from spawning the supervisor until the application runs. */
#include "checkpoint_program.h"
#include "restore_int.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/formats/queued.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/supervisor/app_cgroup.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/apps/failure/suspension.h"
#include "userland/netd/ctl/losses.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/migration/image_dirs.h"

#define HELLO_MS 15000

/* ---- spawn a supervisor that waits for images ---- */

static void on_supervisor_start_failed(struct netd *n, const char *app)
{
	struct restore_operation *r = restore_find_by_app_name(app);

	if (r && r->state == RESTORE_STARTS)
		step_runner_deliver_reply(&r->steps, -ECHILD, nullptr, nullptr);
}

static bool spawn_supervisor(void *arg)
{
	struct restore_operation *r = arg;
	int err = supervisors_spawn_for_restore(r->netd, r->app, json_object_get(r->dir.manifest, "desc"),
						on_supervisor_start_failed);

	if (err == 0)
		return step_runner_await_external_reply(&r->steps, HELLO_MS);
	restore_roll_back_and_fail(r, answer_error("check the installation with `netctl check` on that node",
						   "cannot start a supervisor: %s", strerror(-err)));
	return true;
}

bool restore_hello(struct netd *n, struct supervisor *k)
{
	struct restore_operation *r = restore_find_by_app_name(supervisor_get_app_name(k));

	if (r && r->state == RESTORE_STARTS && supervisor_get_lifecycle_state(k) == SUPERVISOR_WAITING)
		step_runner_deliver_reply(&r->steps, 0, nullptr, nullptr);
	return r != nullptr;
}

static bool on_supervisor_hello(void *arg, json_t *answer)
{
	restore_set_state(arg, RESTORE_LOADS);
	return true;
}

static enum step_failure on_no_hello(void *arg, int status, json_t *error)
{
	struct restore_operation *r = arg;

	r->error = answer_error("see `journalctl -u netd` on that node", "%s",
				status == -ETIMEDOUT ? "the new supervisor does not respond"
						     : "cannot start a supervisor");
	return STEP_FAILS;
}

const struct operation_step restore_supervisor = {
	.begin = spawn_supervisor, .done = on_supervisor_hello, .failed = on_no_hello};

/* ---- load the images ---- */

/* If the discard request times out too, kill the supervisor. That fails its pending requests. */
static void on_discard_reply(void *arg, int status, json_t *ok, json_t *error)
{
	_free_ char *app = arg;
	struct restore_operation *r = restore_find_by_app_name(app);
	struct supervisor *k =
		r && r->netd->apps
			? supervisors_find_by_app_name(apps_get_supervisor_connections(r->netd->apps), app)
			: nullptr;

	if (status != -ETIMEDOUT || !k)
		return;
	app_cgroup_kill(app);
	supervisor_send_signal(k, SIGKILL);
}

/* Asks the supervisor to discard the application, which makes the pending request fail. */
static void discard(struct restore_operation *r)
{
	struct supervisor *k =
		supervisors_find_by_app_name(apps_get_supervisor_connections(r->netd->apps), r->app);

	if (k)
		supervisor_send_request(k, REQUEST(discard), -1, SUPERVISOR_MS, on_discard_reply,
					must(strdup(r->app)));
}

static void on_pause_timeout(void *arg, const char *why)
{
	struct restore_operation *r = arg;

	snprintf(r->overdue, sizeof(r->overdue), "%s", why);
	discard(r);
}

void restore_on_memory_short(void *arg, json_t *blocker)
{
	struct restore_operation *r = arg;

	r->shortage = json_incref(blocker);
	if (r->netd->apps && r->state == RESTORE_LOADS)
		discard(r);
}

/* The shortage may have arisen when no request was pending that could fail. */
static bool has_memory(struct restore_operation *r)
{
	if (!r->shortage)
		return true;
	restore_on_step_failed(r, nullptr, -ENOMEM, nullptr);
	return false;
}

/* The pause timeout applies from this step on. */
static bool load(void *arg)
{
	struct restore_operation *r = arg;
	json_auto_t *program = checkpoint_binaries_map_changed_paths(
		json_object_get(r->dir.manifest, "program"), json_object_get(r->program, "there"));
	char dir[MOVE_DIR_MAX];
	json_t *request = REQUEST(load, .plan = move_plan_new(r->netd, r->app, dir), .from = r->dir.from,
				  .program = program);

	r->pause = pause_watchdog_start(r->netd, r->app, FREEZE_FOR_RESTORE, dir, on_pause_timeout, r);
	pause_watchdog_set_wait_condition(r->pause, (uint64_t)r->dir.bytes * FREEZE_DISK_FACTOR,
					  "%s has been read", r->dir.from);
	return step_runner_call_supervisor(&r->steps, request, MOVE_ROUND_MS);
}

static bool loaded(void *arg, json_t *answer)
{
	struct restore_operation *r = arg;

	r->dir.bytes = (json_int_t)DECODE(load_reply, answer).bytes;
	return has_memory(r);
}

const struct operation_step restore_load = {
	.begin = load, .done = loaded, .what = "cannot load the checkpoint, nothing was started"};

/* ---- restore the processes ---- */

/* Without clients there is nothing to renew, but the application may have connections between its own sockets. */
static bool restores_connections(const struct restore_operation *r)
{
	return r->renewed || r->kept_without_clients;
}

static bool import_connstate(void *arg)
{
	struct restore_operation *r = arg;
	char dir[MOVE_DIR_MAX];

	if (!restores_connections(r))
		return false;
	step_runner_deliver_reply(&r->steps,
				  connstate_read_file(&r->connstate, move_plan_new(r->netd, r->app, dir).dir)
					  ?: connstate_import(r->netd, &r->connstate, 0),
				  nullptr, nullptr);
	return true;
}

const struct operation_step restore_connstate = {.begin = import_connstate,
						 .what = "cannot restore the connection tracking entries"};

static bool restore(void *arg)
{
	struct restore_operation *r = arg;
	char dir[MOVE_DIR_MAX];
	json_t *request = move_build_restore_request(r->netd, r->app, move_plan_new(r->netd, r->app, dir),
						     restores_connections(r));

	datapath_destroy_stray_time_wait_sockets(r->netd->datapath);
	pause_watchdog_set_wait_condition(r->pause, (uint64_t)r->dir.bytes * FREEZE_DISK_FACTOR,
					  "CRIU has restored the application");
	return step_runner_call_supervisor(&r->steps, request, MOVE_ROUND_MS);
}

static bool restored(void *arg, json_t *answer)
{
	struct restore_operation *r = arg;
	int err;

	capacity_end_arrival(&r->arrival);
	err = connstate_complete(r->netd, r->app, &r->connstate);
	if (err)
		loss_report(r->app, KIND_CONNECTIONS,
			    "if the firewall drops their packets, the peers must connect again",
			    "cannot add connections to the connection tracking table: %s", strerror(-err));
	return has_memory(r);
}

const struct operation_step restore_processes = {
	.begin = restore, .done = restored, .what = "cannot restore the application"};

static bool adopt(void *arg)
{
	struct restore_operation *r = arg;
	struct kddm_batch *b;

	if (!r->as_service)
		return false;
	b = kddm_batch_new(r->netd->kddm, true);
	return step_runner_submit_table_batch(
		&r->steps, b,
		restore_service_hooks.adopt(r->netd, json_object_get(r->dir.manifest, "desc"), b));
}

static enum step_failure on_adopt_failed(void *arg, int status, json_t *error)
{
	struct restore_operation *r = arg;

	if (status == -ESTALE)
		r->error = answer_error("stop the service, and repeat the restore",
					"service %s was changed by another command meanwhile", r->app);
	return STEP_FAILS;
}

const struct operation_step restore_adopt = {
	.begin = adopt, .failed = on_adopt_failed, .what = "cannot start the service"};

static void on_recorded(void *arg, int status)
{
	struct restore_operation *r = arg;

	step_runner_deliver_reply(&r->steps, status, nullptr, nullptr);
}

static void on_suspension_ended(void *arg, int status)
{
	struct restore_operation *r = arg;
	json_auto_t *error = status == -ESRCH ? answer_error("see `netctl apps`", SUSPENSION_RESUMED)
					      : nullptr;

	step_runner_deliver_reply(&r->steps, error ? 0 : status, nullptr, error);
}

static bool end_suspension(void *arg)
{
	struct restore_operation *r = arg;

	suspension_end_for_successor(r->netd, r->app, on_suspension_ended, r);
	return true;
}

const struct operation_step restore_succeed = {.begin = end_suspension,
					       .what = "the restored processes were discarded"};

static bool switch_data(void *arg)
{
	struct restore_operation *r = arg;

	data_dirs_commit_switchover(r->netd, r->app, true, on_recorded, r);
	return true;
}

const struct operation_step restore_data = {.begin = switch_data,
					    .what = "cannot record the data directories"};

static bool resume(void *arg)
{
	struct restore_operation *r = arg;

	/*
	 * Always reinject unread datagrams. Skip connections that were not kept: their peers were told when
	 * they expired.
	 */
	move_images_reinject_socket_queues(r->netd->datapath, r->app, nullptr,
					   restores_connections(r) ? 0 : QUEUED_DATAGRAM);
	pause_watchdog_set_wait_condition(r->pause, 0, "the application is running");
	return step_runner_call_supervisor(
		&r->steps, REQUEST(resume, .node = member_own_node_name(r->netd->member)), MOVE_BULK_MS);
}

static bool resumed(void *arg, json_t *answer)
{
	struct restore_operation *r = arg;

	r->pid = (uint32_t)DECODE(restore_reply, answer).pid;
	vector_free(r->connstate);
	apps_mark_running(r->netd, r->app, r->pid);
	return true;
}

const struct operation_step restore_resume = {
	.begin = resume,
	.done = resumed,
	.what = "the application was restored but could not be resumed",
};

/* ---- release the kept connections ---- */

/* It is not an error if another application has claimed one of the ports in the meantime. */
static void released(void *arg, const struct kddm_batch_result *result)
{
	struct restore_operation *r = arg;

	step_runner_deliver_reply(&r->steps, result->status, nullptr, nullptr);
}

/* In one log entry, steer the application's ports and kept connections to this node. */
static bool release(void *arg)
{
	struct restore_operation *r = arg;
	struct netd *n = r->netd;
	struct kddm_batch *b;

	if (!r->renewed)
		return false;
	b = kddm_batch_new(n->kddm, false);
	if (move_batch_transfer_ports(b, n, r->app, member_own_node_number(n->member)) == 0 &&
	    datapath_kept_conns_remove_in_batch(n->datapath, b, r->app, r->kept_since_ms) >= 0) {
		kddm_batch_submit(b, released, r);
		return true;
	}
	return step_runner_submit_table_batch(&r->steps, b, -ENOMEM);
}

static enum step_failure on_release_failed(void *arg, int status, json_t *error)
{
	struct restore_operation *r = arg;

	loss_report(r->app, KIND_FAILED, "they resume when the cluster is available again",
		    "the restored connections are still on hold: %s",
		    rpc_reply_describe_failure(status, error));
	return STEP_CONTINUES;
}

const struct operation_step restore_release = {.begin = release, .failed = on_release_failed};
