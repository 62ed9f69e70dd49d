// SPDX-License-Identifier: GPL-2.0
/*
 * Completes a migration on the source, as dictated by the migration record. The frozen copy resumes only
 * after an abort is committed, and is terminated only after the switchover is committed.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/migration/source/methods/memory_stream.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/migration/check/requirements.h"
#include "userland/netd/migration/image_dirs.h"
#include "source.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/lib/proto/formats/queued.h"
#include "userland/netd/ctl/losses.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/volumes/volumes.h"

#define ABORT_RETRY_MS	 200
#define ASK_STEP_MS	 100
#define REMEDY_CANCELLED "run the same command again to migrate it"

/* Read this migration's current record. Returns false if there is none. */
static bool source_record_read(struct move_source *s, struct migration_record *m)
{
	return tables_read_migration_record(&s->netd->sets, s->app, m, nullptr) && m->id == s->id;
}

/* ---- querying the target about its copy ---- */

static void source_settle(struct move_source *s);

static void source_target_done(void *arg, int status, json_t *answer)
{
	struct move_source *s = arg;
	const struct move_failure failure = DECODE(move_failure, answer);
	json_t *error = json_object_get(answer, "error");
	struct migration_record m;

	if (s->state == SOURCE_ENDED) {
		move_source_unref(s);
		return;
	}
	s->copy = failure.returned		? COPY_RETURNED
		  : status < 0 || failure.later ? COPY_NO_REPLY
						: COPY_REPORTED;
	if (status == 0 && !error) {
		s->resumed = json_incref(answer);
		app_state_losses_add_from_message(s->app, answer);
	} else if (!*s->why || s->copy == COPY_RETURNED) {
		s->kind = error_cause(answer);
		snprintf(s->why, sizeof(s->why), "%s: %s", move_source_target_name(s),
			 rpc_reply_describe_failure(status, answer));
	}
	s->t_resumed = uv_hrtime();
	if (source_record_read(s, &m) && m.step == MOVE_FLIPPED)
		source_settle(s);
	else if (status < 0 || error)
		move_source_roll_back(s);
	/* Otherwise the copy is running on the target, and this node has yet to apply the record update. */
	move_source_unref(s);
}

/* This request starts nothing. The target replies when its copy is running or has failed. */
void move_source_query_restore_outcome(struct move_source *s)
{
	json_t *request = ENCODE(move_id, s->app, s->id);

	s->pending++;
	peer_call(s->netd->peers, s->dst, "move-restore", request, MOVE_ROUND_MS, source_target_done, s);
	json_decref(request);
}

static void source_ask_again(void *arg)
{
	struct move_source *s = arg;

	if (!s->netd->moves)
		return; /* netd is shutting down */
	if (s->state != SOURCE_ENDED)
		move_source_query_restore_outcome(s);
	move_source_unref(s);
}

/*
 * Query the target again shortly, since its netd may be restarting. If the node is declared dead, the
 * record is removed.
 */
static void source_schedule_query(struct move_source *s)
{
	s->copy = COPY_AWAITED;
	s->pending++;
	deferred_call_schedule(s->netd->loop, ASK_STEP_MS, source_ask_again, s);
}

/* ---- success: terminate the local copy ---- */

static uint64_t source_dumped_bytes(const struct move_source *s)
{
	return DECODE(dump_reply, s->dumped).bytes;
}

static json_t *source_summary(struct move_source *s)
{
	json_t *o = json_pack("{s:s s:s s:f s:f s:i}", "app", s->app, "node", move_source_target_name(s),
			      "frozen_ms", (double)(s->t_resumed - s->t_freeze) / 1e6, "total_ms",
			      (double)(s->t_resumed - s->t_start) / 1e6, "rounds", (int)s->sent.rounds + 1);
	json_int_t last = (json_int_t)source_dumped_bytes(s);

	move_conns_add_method_to_result(s, o);
	move_worker_procs_add_to_result(s, o);
	move_onto_shadow_add_to_result(s, o);
	move_estimate_add_to_result(s, o);
	if (s->program) /* NULL if netd was restarted during the migration */
		json_object_set_new(o, "program", move_program_totals_to_send_json(s->program));
	if (s->checked.notices)
		json_object_set_new(o, "notice_ms", json_integer(s->notice_ms));
	json_object_set_new(o, "rounds_end", json_string(s->sent.end ?: ""));
	if (s->progress.throttle)
		json_object_set_new(o, "throttle_percent", json_integer(s->progress.throttle));
	if (s->lanes.used)
		json_object_set_new(o, "memory_lanes", json_integer(s->lanes.used));
	move_data_dir_stream_add_to_result(s, o);
	if (s->plan.verify && (s->plan.memory_stream || s->plan.data_stream))
		json_object_set_new(o, "verified", json_true());
	last += s->data.frozen.sent;
	json_object_set_new(o, "frozen_bytes", json_integer(last));
	json_object_set_new(o, "bytes", json_integer(last + (json_int_t)s->sent.bytes));
	json_object_set_new(o, "notes", json_incref(s->checked.notes) ?: json_array());
	move_bulk_add_path_to_result(&s->bulk, o);
	json_object_update_missing(o, s->dumped);
	json_object_update_missing(o, s->resumed);
	return o;
}

/*
 * Connect the supervisor that stays on this node to the application's new node. Another application may
 * already have taken the name.
 */
static void source_connect_stdio(struct move_source *s)
{
	struct app_record v;

	if (tables_read_app_record(&s->netd->sets, s->app, &v, nullptr) && v.since_ms == s->since_ms)
		move_stdio_connect_to_app_node(s->netd, s->app);
	else if (s->resumed && member_node_is_alive(s->netd->member, s->dst))
		move_stdio_connect_for_exited_app_output(s->netd, s->app, s->dst);
	else
		apps_notify_supervisor_app_lost(s->netd, s->app, s->dst);
}

/* Returns 0 if the migration was rebuilt from its record after the freeze, as after a restart of netd. */
static double downtime_ms(const struct move_source *s)
{
	return s->resumed && s->t_freeze > s->t_start ? (double)(s->t_resumed - s->t_freeze) / 1e6 : 0;
}

static void note_success(struct move_source *s)
{
	if (!downtime_ms(s)) {
		log_notice("%s migrated to %s", s->app, move_source_target_name(s));
		return;
	}
	log_notice("%s migrated to %s: freeze %.0f ms, total %.0f ms", s->app, move_source_target_name(s),
		   downtime_ms(s), (double)(s->t_resumed - s->t_start) / 1e6);
	move_estimate_learn_from_freeze(s, downtime_ms(s));
}

static void source_discarded(void *arg, int status, json_t *ok, json_t *error)
{
	struct move_source *s = arg;
	struct migration_record m;

	apps_apply_source_option(s->netd, move_source_find_supervisor(s), false); /* its cgroup is gone */
	if (status == -ETIMEDOUT || error)
		loss_report(s->app, KIND_FAILED, "kill its supervisor on the source node",
			    "cannot remove the frozen copy on the source node: %s",
			    rpc_reply_describe_failure(status, error));
	datapath_destroy_migrated_app_connections(s->netd->datapath, s->app);
	move_connstate_finish_on_source(s);
	datapath_hold_release_packets(s->netd->datapath, s->app);
	if (source_record_read(s, &m))
		move_record_complete(s->netd, s->app, &s->ordered, downtime_ms(s));
	source_connect_stdio(s);
	if (s->resumed) {
		note_success(s);
		move_source_finish_and_reply(s, source_summary(s));
	} else {
		move_source_finish_and_reply(
			s, answer_error("`netctl apps` shows its state",
					"the application now belongs to %s, which has not confirmed "
					"that it is running",
					move_source_target_name(s)));
	}
	move_source_unref(s);
}

static void source_discard(struct move_source *s)
{
	const bool keeps_data = data_dirs_are_local(
		s->netd, s->app, supervisor_get_status_json(move_source_find_supervisor(s)));

	if (s->state == SOURCE_DISCARDS)
		return;
	move_source_set_state(s, SOURCE_DISCARDS);
	datapath_hold_end_on_source(s->netd->datapath, s->app); /* the killed copy must send nothing */
	move_source_ask_supervisor(
		s, REQUEST(discard, .node = keeps_data ? nullptr : move_source_target_name(s)), SUPERVISOR_MS,
		source_discarded);
}

/* ---- rollback: resume the local copy ---- */

/*
 * True if the application has exited: its supervisor is gone, or is only waiting for the last output to be
 * read.
 */
static bool source_has_ended(struct move_source *s, int status)
{
	return status == -ENOTCONN ||
	       supervisor_get_lifecycle_state(move_source_find_supervisor(s)) == SUPERVISOR_EXITED;
}

static const char *rollback_remedy(const struct move_source *s)
{
	if (s->cancel)
		return REMEDY_CANCELLED;
	return field_string(json_array_get(s->refusals, 0), "remedy");
}

static void source_thawed(void *arg, int status, json_t *ok, json_t *error)
{
	struct move_source *s = arg;
	bool over = source_has_ended(s, status);

	if (s->state != SOURCE_STAYS) { /* this node was declared dead in the meantime */
		move_source_unref(s);
		return;
	}
	if (!over && (status < 0 || error))
		loss_report(s->app, KIND_FAILED, "check its state with `netctl apps`",
			    "cannot resume the application: %s", rpc_reply_describe_failure(status, error));
	if (!over && s->copy == COPY_RETURNED && !datapath_hold_has_all_packets(s->netd->datapath, s->app))
		loss_report(s->app, KIND_CONNECTIONS, "clients must repeat those requests",
			    "datagrams and connection attempts that arrived during the freeze may be lost");
	if (over && move_source_app_still_owns_name(s))
		apps_release_name_claim(s->netd, s->app);
	move_images_reinject_socket_queues_from_fd(s->netd->datapath, s->app, s->queued, QUEUED_CONNECTION);
	datapath_hold_release_packets(s->netd->datapath, s->app);
	move_record_complete(s->netd, s->app, &s->ordered, 0);
	if (!over && status == 0 && !error && !s->cancel)
		move_source_schedule_retry_if_allowed(s);
	move_source_finish_and_reply(
		s, answer_error_of(s->kind, rollback_remedy(s),
				   over ? "not migrated, and exited on the source node: %s"
					: "not migrated, still running on the source node: %s",
				   s->why));
	move_source_unref(s);
}

static void source_roll_back(struct move_source *s, const char *reason)
{
	if (s->state > SOURCE_ABORTS)
		return; /* duplicate notification */
	move_source_set_state(s, SOURCE_STAYS);
	if (!*s->why)
		snprintf(s->why, sizeof(s->why), "%s", reason);
	pause_watchdog_set_wait_condition(s->pause, 0, "the supervisor resumes the application");
	if (!s->cancel && s->again == AGAIN_NOT && s->dumped &&
	    (s->kind == KIND_FILE_CHANGED || move_program_restore_hit_changed_file(s->program, s->why) ||
	     move_worker_procs_disable_for_retry(s)))
		s->again = AGAIN_RAN;
	if (s->to_undo) {
		if (s->queued < 0) /* netd has restarted */
			move_images_reinject_socket_queues(s->netd->datapath, s->app, nullptr,
							   QUEUED_CONNECTION);
		move_source_ask_supervisor(s, REQUEST(thaw), MOVE_BULK_MS, source_thawed);
	} else {
		s->pending++;
		source_thawed(s, move_source_find_supervisor(s) ? 0 : -ENOTCONN, nullptr, nullptr);
	}
}

/* ---- submitting the abort ---- */

static void source_abort(struct move_source *s);

static bool source_can_abort(struct move_source *s)
{
	enum source_does does;
	struct migration_record m;

	if (s->state == SOURCE_ENDED || !source_record_read(s, &m))
		return false;
	does = move_source_decide_action(m.step, s->copy);
	return does == SOURCE_CONTINUES || does == SOURCE_TAKES_BACK;
}

/*
 * Finish a migration whose record was removed because a node, possibly this one, was declared dead. A copy
 * that is still frozen here no longer owns the name and is discarded.
 */
static void source_finish_unrecorded(struct move_source *s)
{
	enum supervisor_state state = s->netd->apps
					      ? supervisor_get_lifecycle_state(move_source_find_supervisor(s))
					      : SUPERVISOR_UNKNOWN;
	struct migration_record m;

	if (s->state >= SOURCE_DISCARDS || source_record_read(s, &m))
		return;
	if (state == SUPERVISOR_DUMPED || state == SUPERVISOR_MOVED) {
		source_discard(s);
		return;
	}
	datapath_hold_release_packets(s->netd->datapath, s->app);
	move_source_finish_and_reply(
		s, answer_error_of(s->kind, s->cancel ? REMEDY_CANCELLED : REMEDY_BY_CALLER, "%s", s->why));
}

/* Retry the abort unless the outcome has been decided in the meantime. */
static void source_abort_again(void *arg)
{
	struct move_source *s = arg;

	if (!s->netd->moves)
		return; /* netd is shutting down */
	if (source_can_abort(s))
		source_abort(s);
	source_finish_unrecorded(s);
	move_source_unref(s);
}

/*
 * If the abort was committed, applying the record update does the rest. If it was rejected because of a
 * concurrent change or a missing quorum, retry while the outcome is undecided.
 */
static void source_abort_committed(void *arg, const struct kddm_batch_result *result)
{
	struct move_source *s = arg;

	if (kddm_result_error(result) < 0 && source_can_abort(s)) {
		deferred_call_schedule(s->netd->loop, ABORT_RETRY_MS, source_abort_again, s);
		return;
	}
	source_finish_unrecorded(s);
	move_source_unref(s);
}

static void source_abort(struct move_source *s)
{
	struct netd *n = s->netd;
	struct kddm_batch *b;
	int err;

	if (s->state == SOURCE_MOVES)
		move_source_set_state(s, SOURCE_ABORTS);
	close_fd(&s->stream);
	s->stream = -1;
	log_warn("migration of %s: %s", s->app, s->why);
	pause_watchdog_set_wait_condition(s->pause, 0, "the cluster commits the abort of the migration");
	b = kddm_batch_new(n->kddm, true);
	err = move_batch_set_record_step(b, n, s->app, MOVE_ABORTED, s->why);
	if (!err)
		err = move_batch_transfer_ports(b, n, s->app, member_own_node_number(n->member));
	if (!err && s->copy == COPY_RETURNED)
		err = move_batch_return_app_to_source(
			b, n, s->app, s->dst, supervisor_get_status(move_source_find_supervisor(s))->pid);
	if (!err && s->copy == COPY_RETURNED)
		err = data_dirs_add_switchover_undo_to_batch(
			      b, n, s->app, supervisor_get_status_json(move_source_find_supervisor(s)))
			      ?: volumes_batch_add_switchover_undo(b, n, s->app);
	if (!err &&
	    move_source_app_still_owns_name(s)) /* otherwise it exited, and the name may have a new owner */
		err = move_batch_set_app_state(b, n, s->app, member_own_node_number(n->member), APP_RUNNING,
					       0);
	move_source_submit_table_changes(s, b, err, source_abort_committed);
}

void move_source_roll_back(struct move_source *s)
{
	switch (s->state) {
	case SOURCE_CHECKS:
		move_source_finish_and_reply(
			s, answer_error_of(s->kind, s->cancel ? REMEDY_CANCELLED : REMEDY_BY_CALLER, "%s",
					   s->why));
		break;
	case SOURCE_MOVES:
	case SOURCE_ABORTS:
	case SOURCE_STAYS:
		if (!source_can_abort(s)) /* already decided but not applied yet, or the record is gone */
			source_finish_unrecorded(s);
		else if (s->state == SOURCE_MOVES)
			source_abort(s);
		break;
	case SOURCE_DISCARDS:
	case SOURCE_ENDED:
		break;
	}
}

void move_source_fail_as(struct move_source *s, enum error_kind kind, const char *fmt, ...)
{
	va_list ap;

	if (!*s->why) {
		s->kind = kind;
		va_start(ap, fmt);
		vsnprintf(s->why, sizeof(s->why), fmt, ap);
		va_end(ap);
	}
	move_source_roll_back(s);
}

/* ---- reacting to the migration record ---- */

/*
 * Act on the record's current step. The target may resume its copy right after the switchover, and its
 * reply may arrive later.
 */
static void source_settle(struct move_source *s)
{
	struct migration_record m;

	if (!source_record_read(s, &m))
		return;
	switch (move_source_decide_action(m.step, s->copy)) {
	case SOURCE_CONTINUES:
		break;
	case SOURCE_THAWS:
		source_roll_back(s, m.reason);
		break;
	case SOURCE_WAITS:
		pause_watchdog_wait_without_timeout(s->pause, "%s resumes the application",
						    move_source_target_name(s));
		break;
	case SOURCE_ASKS:
		source_schedule_query(s);
		break;
	case SOURCE_TAKES_BACK:
		source_abort(s); /* also if an earlier abort lost to the switchover */
		break;
	case SOURCE_RELEASES:
		source_discard(s);
		break;
	}
}

/*
 * Abort a record that has no migration object. Its write was committed after the migration had been
 * abandoned.
 */
void move_source_abort_orphan_record(struct netd *n, const char *app)
{
	struct migration_record m;

	if (apps_initial_reconcile_is_done(n) && !move_source_find(n, app) &&
	    tables_read_migration_record(&n->sets, app, &m, nullptr) &&
	    m.src == member_own_node_number(n->member) && m.step < MOVE_FLIPPED)
		move_source_reconcile_with_record(n, app, &m);
}

void move_source_on_record_changed(struct netd *n, const char *app, const struct migration_record *m)
{
	struct move_source *s = move_source_find(n, app);

	if (!s)
		move_source_abort_orphan_record(n, app);
	if (!s || s->id != m->id)
		return;
	/* drained after it accepted the migration */
	if (m->step == MOVE_PREPARED && member_node_is_drained(n->member, s->dst))
		move_source_fail(s, "%s is drained", move_source_target_name(s));
	else if (m->step == MOVE_IMAGE_COMPLETE && s->state == SOURCE_MOVES)
		pause_watchdog_set_wait_condition(s->pause, s->sent.bytes + source_dumped_bytes(s),
						  "%s has restored the application",
						  move_source_target_name(s));
	else
		source_settle(s);
}

/*
 * Another node removed the record: the application exited on the target before this node learned that it
 * was running.
 */
void move_source_on_record_removed(struct netd *n, const char *app, const struct migration_record *m)
{
	struct move_source *s = move_source_find(n, app);

	if (s && s->id == m->id && m->step == MOVE_FLIPPED)
		source_discard(s);
}

/* ---- recovery after netd restarts ---- */

void move_source_reconcile_with_record(struct netd *n, const char *app, const struct migration_record *m)
{
	struct supervisors *ks = apps_get_supervisor_connections(n->apps);
	struct move_source *s;

	if (move_source_find(n, app) ||
	    (!supervisors_find_by_app_name(ks, app) && supervisors_connect_by_app_name(ks, app) == 0))
		return; /* already handled, or the supervisor's hello must arrive first */
	s = move_source_new(n, app, m->id, m->dst);
	move_source_set_state(s, SOURCE_MOVES);
	s->operation = app_operation_adopt(app, APP_OP_MIGRATION);
	s->how = MOVE_RUNNING;
	app_state_losses_begin_collecting(app);
	s->to_undo = true;
	s->copy = COPY_NO_REPLY;
	if (m->step >= MOVE_FLIPPED)
		source_settle(s);
	else
		move_source_fail(s, "the migration was abandoned: netd restarted, or the cluster had no "
				    "quorum for too long");
	move_source_unref(s);
}

void move_source_finish_all_with_removed_record(struct netd *n)
{
	for (struct move_source *s = n->moves->sources, *next; s; s = next) {
		next = s->next;
		if (s->state != SOURCE_CHECKS)
			source_finish_unrecorded(s);
	}
}

void move_source_on_app_exited(struct netd *n, const char *app)
{
	struct move_source *s = move_source_find(n, app);

	if (s && s->state != SOURCE_CHECKS)
		move_source_fail(s, "the application exited");
}

void move_source_on_supervisor_gone(struct netd *n, const char *app)
{
	struct move_source *s = move_source_find(n, app);

	if (s && s->state != SOURCE_CHECKS && !s->dumped)
		move_source_fail(s, "the supervisor disconnected");
}
