// SPDX-License-Identifier: GPL-2.0
/*
 * Migration steps during the freeze: hold the ports, dump the application and send the images.
 * step_table.c lists the order.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "userland/netd/migration/check/files/shared_paths.h"
#include "userland/netd/migration/image_dirs.h"
#include "userland/netd/migration/source/methods/socket_precopy.h"
#include "source.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/fault_point.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/system/net/sockdiag.h"
#include "userland/netd/membership/member.h"

#define HOLDS_MAX     100
#define HOLD_AGAIN_MS 50

/* ---- freeze early if the application must not open more ports ---- */

static bool freeze_early(void *arg)
{
	struct move_source *s = arg;

	pace_remove_rate_limit(s->bulk.pace); /* --bandwidth limits only pre-copy */
	if (s->how != MOVE_STILL)
		return false;
	s->t_freeze = uv_hrtime();
	pause_watchdog_set_pause_reason(s->pause, FREEZE_FOR_MOVE);
	pause_watchdog_set_wait_condition(s->pause, 0, "all processes are frozen");
	return step_runner_call_supervisor(&s->steps, REQUEST(still), SUPERVISOR_MS);
}

const struct operation_step source_freeze_early = {.begin = freeze_early,
						   .what = "cannot freeze the application"};

/* ---- put the ports on hold ---- */

static bool hold_ports(void *arg)
{
	struct move_source *s = arg;
	struct netd *n = s->netd;
	struct kddm_batch *b = kddm_batch_new(n->kddm, true);
	int err = 0;
	struct lb_backend_conflict rival;

	if (claims_lb_node_has_other_backend(n->claims, s->app, s->dst, &rival)) {
		snprintf(s->why, sizeof(s->why), "%s has started to serve port %u on the target node",
			 rival.name, rival.port);
		err = -EADDRINUSE;
	}
	pause_watchdog_set_pause_reason(s->pause, FREEZE_FOR_MOVE);
	pause_watchdog_set_wait_condition(s->pause, 0, "the ports are on hold");
	/*
	 * If an abort from any node ends the hold, packets must not be released to the frozen application.
	 * Also start queuing only after the target does. A packet that arrives in between is then accepted
	 * here and queued there; in the opposite order it would be queued only here, and lost.
	 */
	datapath_hold_postpone_start(n->datapath, s->app);
	/*
	 * Rewrite the record in the same log entry. This keeps the batch from being empty and makes it fail
	 * as a whole if the target's failure has aborted the migration.
	 */
	if (!err)
		err = move_batch_set_record_step(b, n, s->app, MOVE_PREPARED, nullptr);
	if (!err)
		err = move_batch_put_ports_on_hold(b, n, s->app, s->dst);
	if (!err) /* an abort writes this too, so this ensures that the abort fits into one entry */
		err = move_batch_set_app_state(b, n, s->app, member_own_node_number(n->member), APP_MOVING,
					       0);
	if (!err)
		err = claims_add_source_port_holds_to_batch(n->claims, b, s->app, s->dst, s->why,
							    sizeof(s->why));
	if (err == -EAGAIN) /* -EAGAIN would be reported as a missing quorum */
		err = -EBUSY;
	if (!err)
		err = datapath_add_orphan_conn_exceptions_to_batch(n->datapath, b, s->app, nullptr);
	fault_trace("closed-connections-listed");
	return step_runner_submit_table_batch(&s->steps, b, err);
}

/*
 * Retry shortly if another application that shares a source port is also migrating, or if a port has just
 * changed.
 */
static enum step_failure on_hold_failed(void *arg, int status, json_t *error)
{
	struct move_source *s = arg;
	struct migration_record m;

	if ((status != -EBUSY && status != -EEXIST && status != -ENOENT && status != -ESTALE) ||
	    s->steps.tries >= HOLDS_MAX ||
	    !tables_read_migration_record(&s->netd->sets, s->app, &m, nullptr) || m.id != s->id ||
	    m.step != MOVE_PREPARED)
		return STEP_FAILS;
	*s->why = '\0';
	return STEP_AGAIN;
}

const struct operation_step source_hold = {
	.begin = hold_ports,
	.failed = on_hold_failed,
	.what = "cannot put the application's ports on hold",
	.again_ms = HOLD_AGAIN_MS,
};

/* An exception would keep the packets of a new connection from the hold, and from the target. */
static bool unpin_reused_flows(void *arg)
{
	struct move_source *s = arg;
	struct kddm_batch *b = kddm_batch_new(s->netd->kddm, false);
	const int n = datapath_remove_reused_exceptions_in_batch(s->netd->datapath, b, s->app);

	if (n)
		return step_runner_submit_table_batch(&s->steps, b, n < 0 ? n : 0);
	kddm_batch_free(b);
	return false;
}

/* The periodic poll may have removed one of the exceptions first. */
static enum step_failure on_unpin_failed(void *arg, int status, json_t *error)
{
	return status == -ENOENT || status == -ESTALE ? STEP_CONTINUES : STEP_FAILS;
}

const struct operation_step source_unpin_flows = {
	.begin = unpin_reused_flows,
	.failed = on_unpin_failed,
	.what = "cannot remove the flow exceptions of reopened connections",
};

/* Before the freeze, wait until both nodes have applied the hold, so that both queue incoming packets. */
static bool wait_for_hold(void *arg)
{
	struct move_source *s = arg;
	uint32_t nodes[] = {member_own_node_number(s->netd->member), s->dst};

	return step_runner_await_batch_applied(&s->steps, nodes, 2, MOVE_APPLIED_MS);
}

/* Two backends of one port may have started migrating to the same node at the same time. */
static bool check_no_rival(void *arg, json_t *answer)
{
	struct move_source *s = arg;
	struct lb_backend_conflict rival;

	if (!claims_lb_node_has_other_backend(s->netd->claims, s->app, s->dst, &rival))
		return true;
	move_source_fail_as(s, KIND_PORT_TAKEN, "%s has started to serve port %u on the target node",
			    rival.name, rival.port);
	return false;
}

const struct operation_step source_held = {
	.begin = wait_for_hold, .done = check_no_rival, .what = "cannot put the application's ports on hold"};

/* ---- freeze and dump ---- */

/* A scan of many connections at real-time priority would delay the steps that stop the processes. */
static bool scans_when_seized(struct move_source *s)
{
	return move_sockets_wants_precopy(s) && !s->plan.conns_apart;
}

static bool dump(void *arg)
{
	struct move_source *s = arg;
	_close_ int stream = take_fd(s->stream);

	datapath_hold_start_now(s->netd->datapath, s->app);
	if (s->how != MOVE_STILL)
		s->t_freeze = uv_hrtime();
	if (s->plan.queues) /* no final handshake ACK can reach this node any more */
		move_images_save_half_open_conns(s->netd->datapath, s->app);
	s->queued = move_images_open_socket_queue_file(s->app);
	pause_watchdog_set_wait_condition(s->pause, 0, "CRIU has dumped the application");
	s->pending++; /* a request that fails at once can end the migration */
	step_runner_call_supervisor_with_fd(&s->steps, REQUEST(dump, .plan = s->plan), stream, MOVE_ROUND_MS);
	if (!move_source_must_stop_steps(s) && !scans_when_seized(s))
		move_connstate_send_accepted(s);
	move_source_unref(s);
	return true;
}

/* With thousands of connections, a scan after the dump would be a tenth of the freeze. */
void move_source_on_processes_seized(struct netd *n, const char *app)
{
	struct move_source *s = move_source_find(n, app);
	struct sockdiag *diag = datapath_get_sock_diag(n->datapath);
	struct kddm_batch *trial = s && !move_source_must_stop_steps(s) ? kddm_batch_new(n->kddm, false)
									: nullptr;

	if (!trial)
		return;
	sockdiag_note_closing(diag, true);
	if (!claims_app_has_unheld_source_ports(n->claims, app))
		s->scan = datapath_add_orphan_conn_exceptions_to_batch(n->datapath, trial, app,
								       s->checked.notes)
				  ? SCAN_PORTS_HELD
				  : SCAN_NOTHING_TO_PIN;
	sockdiag_note_closing(diag, false);
	kddm_batch_free(trial);
	move_connstate_send_accepted(s);
}

/* The application is frozen, so pin_remaining_flows(), which runs next, can reuse this connection scan. */
static bool dumped(void *arg, json_t *answer)
{
	struct move_source *s = arg;
	struct sockdiag *diag = datapath_get_sock_diag(s->netd->datapath);

	sockdiag_note_closing(diag, true);
	if ((s->scan == SCAN_NONE && claims_app_has_unheld_source_ports(s->netd->claims, s->app)) ||
	    move_app_has_ports_not_on_hold(s->netd, s->app)) {
		sockdiag_note_closing(diag, false);
		s->again = AGAIN_OPENED;
		move_source_fail_as(
			s, KIND_BUSY,
			"the application opened a connection or a port while it was being frozen; try again");
		return false;
	}
	blockers_merge(s->checked.notes, DECODE(dump_reply, answer).notes);
	move_images_check_socket_queues(s->queued, s->checked.notes);
	move_shared_paths_defer(&s->checked);
	if (!move_source_admit_losses(s)) {
		sockdiag_note_closing(diag, false);
		return false;
	}
	s->dumped = json_copy(answer);
	json_object_del(s->dumped, "state");
	s->sent.bytes += DECODE(dump_memory, answer).followed;
	json_object_del(s->dumped, "followed_bytes");
	return true;
}

const struct operation_step source_dump = {
	.begin = dump,
	.done = dumped,
	.failed = move_retry_classify_supervisor_failure,
	.what = "cannot dump the application",
};

/* ---- connections that remain on the source ---- */

/*
 * Pin to this node the connections that the application closed between the hold and the freeze, and those
 * that other programs opened from its source ports in that time. All nodes must know about them before the
 * target owns the ports.
 */
static bool pin_remaining_flows(void *arg)
{
	struct move_source *s = arg;
	struct kddm_batch *b = kddm_batch_new(s->netd->kddm, false);
	int n = s->scan == SCAN_NOTHING_TO_PIN
			? 0
			: datapath_add_orphan_conn_exceptions_to_batch(s->netd->datapath, b, s->app,
								       s->checked.notes);
	int others = n < 0 ? 0 : claims_add_new_flow_exceptions_to_batch(s->netd->claims, b, s->app);

	sockdiag_note_closing(datapath_get_sock_diag(s->netd->datapath), false);
	n = others < 0 ? others : n + others;
	pause_watchdog_set_wait_condition(s->pause, 0, "the cluster has recorded the closed connections");
	if (n)
		return step_runner_submit_table_batch(&s->steps, b, n < 0 ? n : 0);
	kddm_batch_free(b);
	return false;
}

const struct operation_step source_pin_flows = {.begin = pin_remaining_flows,
						.what = "cannot record the recently closed connections"};

/* ---- send the images ---- */

static bool send_images(void *arg)
{
	struct move_source *s = arg;
	_close_ int stream = take_fd(s->stream);

	pause_watchdog_set_wait_condition(s->pause, 0, "%s has received the images",
					  move_source_target_name(s));
	move_source_query_restore_outcome(s);
	return step_runner_call_supervisor_with_fd(&s->steps, REQUEST(send, .plan.dir = s->dir), stream,
						   MOVE_ROUND_MS);
}

const struct operation_step source_send = {.begin = send_images, .what = "cannot send the images"};
