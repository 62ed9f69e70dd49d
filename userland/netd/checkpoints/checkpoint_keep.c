// SPDX-License-Identifier: GPL-2.0
/*
 * Checkpoint steps for --keep-connections (see datapath_kept.c). The application's ports are put on hold
 * before the freeze. Once the checkpoint is on disk, one log entry marks its connections as ownerless.
 */
#include "checkpoint_int.h"

#include <errno.h>

#include "userland/lib/proto/formats/queued.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/ctl/losses.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/migration/image_dirs.h"

/* ---- before the freeze -------------------------------------------------------------------------- */

/*
 * Packets that arrive from now on are not in the images, so they are queued. They are dropped if the
 * checkpoint succeeds and delivered if the application resumes.
 */
static bool hold_ports(void *arg)
{
	struct checkpoint_operation *c = arg;
	struct netd *n = c->netd;
	struct kddm_batch *b;

	if (c->then != THEN_KEEPS)
		return false;
	if (claims_app_has_unheld_source_ports(n->claims, c->app)) {
		checkpoint_roll_back_and_fail(
			c, answer_error("checkpoint it without --keep-connections",
					"the application has outgoing connections; only connections "
					"opened by clients can be kept"));
		return true;
	}
	checkpoint_set_state(c, CHECKPOINT_HOLDS);
	b = kddm_batch_new(n->kddm, true);
	datapath_hold_defer_release(n->datapath, c->app);
	return step_runner_submit_table_batch(
		&c->steps, b, move_batch_put_ports_on_hold(b, n, c->app, member_own_node_number(n->member)));
}

const struct operation_step checkpoint_hold = {.begin = hold_ports,
					       .what = "cannot put the application's ports on hold"};

static bool wait_for_hold(void *arg)
{
	struct checkpoint_operation *c = arg;
	uint32_t self = member_own_node_number(c->netd->member);

	return c->then == THEN_KEEPS && step_runner_await_batch_applied(&c->steps, &self, 1, MOVE_APPLIED_MS);
}

const struct operation_step checkpoint_held = {.begin = wait_for_hold,
					       .what = "cannot put the application's ports on hold"};

/* ---- after the dump ---- */

int checkpoint_count_connections_to_keep(struct checkpoint_operation *c)
{
	struct kddm_batch *b = kddm_batch_new(c->netd->kddm, false);

	c->connections = datapath_kept_conns_add_to_batch(c->netd->datapath, b, c->app, c->since_ms, 0);
	kddm_batch_free(b);
	return c->connections;
}

/* ---- after the checkpoint is on disk ---- */

/*
 * In one log entry, mark the connections as ownerless and take the ports off hold. The application is
 * terminated right afterwards.
 */
static bool reserve_connections(void *arg)
{
	struct checkpoint_operation *c = arg;
	struct netd *n = c->netd;
	struct kddm_batch *b;
	int err;

	if (c->then != THEN_KEEPS)
		return false;
	b = kddm_batch_new(n->kddm, true);
	err = move_batch_transfer_ports(b, n, c->app, member_own_node_number(n->member));
	if (!err)
		err = datapath_add_orphan_conn_exceptions_to_batch(n->datapath, b, c->app, c->checked.notes);
	if (err >= 0)
		err = datapath_kept_conns_add_to_batch(n->datapath, b, c->app, c->since_ms,
						       c->since_ms + c->keep_s * 1000ULL);
	if (err >= 0 && err != c->connections)
		err = -EAGAIN;
	return step_runner_submit_table_batch(&c->steps, b, err);
}

const struct operation_step checkpoint_reserve = {
	.begin = reserve_connections,
	.what = "cannot keep the connections, so the application continues to run",
};

static bool wait_for_reservation(void *arg)
{
	struct checkpoint_operation *c = arg;

	return c->then == THEN_KEEPS &&
	       step_runner_await_batch_applied(&c->steps, nullptr, 0, MOVE_APPLIED_MS);
}

static enum step_failure on_reservation_unconfirmed(void *arg, int status, json_t *error)
{
	struct checkpoint_operation *c = arg;

	loss_report(c->app, KIND_CONNECTIONS, "clients whose connections are reset must connect again",
		    "not all nodes confirmed that they keep the application's connections");
	return STEP_CONTINUES;
}

const struct operation_step checkpoint_reserved = {.begin = wait_for_reservation,
						   .failed = on_reservation_unconfirmed};

/* ---- rollback: the application resumes unchanged ---- */

static bool release_ports(void *arg)
{
	struct checkpoint_operation *c = arg;
	struct netd *n = c->netd;
	struct kddm_batch *b = kddm_batch_new(n->kddm, false);

	checkpoint_set_state(c, CHECKPOINT_RELEASES);
	move_images_reinject_socket_queues(n->datapath, c->app, c->images, QUEUED_CONNECTION);
	return step_runner_submit_table_batch(
		&c->steps, b, move_batch_transfer_ports(b, n, c->app, member_own_node_number(n->member)));
}

static enum step_failure on_release_failed(void *arg, int status, json_t *error)
{
	struct checkpoint_operation *c = arg;

	loss_report(c->app, KIND_FAILED, "they reopen when the cluster is available again",
		    "the application's ports are still on hold: %s",
		    rpc_reply_describe_failure(status, error));
	return STEP_CONTINUES;
}

const struct operation_step checkpoint_release_ports = {.begin = release_ports, .failed = on_release_failed};

/* ---- queries about held ports and kept connections ---- */

bool checkpoint_busy(struct netd *n, const char *app)
{
	return app_operation_is_running(n, app, APP_OP_CHECKPOINT) || app_is_being_restored(app);
}

bool checkpoint_kept_obsolete(struct netd *n, const char *app)
{
	struct supervisor *k =
		checkpoint_busy(n, app)
			? nullptr
			: supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);

	return supervisor_get_lifecycle_state(k) == SUPERVISOR_RUNNING;
}
