// SPDX-License-Identifier: GPL-2.0
/*
 * Migration steps before the freeze: check for blockers, write the migration record, and do everything
 * that can be done while the application runs. step_table.c lists the order.
 */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/migration/check/requirements.h"
#include "userland/netd/migration/check/files/shared_paths.h"
#include "userland/netd/migration/check/criu_version.h"
#include "userland/netd/migration/source/methods/split_connections.h"
#include "userland/netd/migration/source/methods/memory_stream.h"
#include "source.h"
#include "userland/netd/migration/check/affinity.h"
#include "userland/netd/apps/options/constraints.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/ctl/losses.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/migration/loss_rule.h"

/* ---- check for blockers on the source ---- */

bool move_source_check_here(void *arg)
{
	struct move_source *s = arg;

	return step_runner_call_supervisor(
		&s->steps,
		REQUEST(check, .notes = true, .workers = move_worker_procs_detection_is_needed(s),
			.shadow = s->plan.shadow, .target = move_source_target_name(s),
			.streams = !s->plan.shadow && s->can_relay ? MAYBE_TRUE : MAYBE_FALSE),
		supervisor_get_status(move_source_find_supervisor(s))->data ? MOVE_BULK_MS : MOVE_CHECK_MS);
}

#define add_local_refusal(s, kind, ...) \
	json_array_append_new((s)->refusals, answer_blocker(kind, "", __VA_ARGS__))

/* An application that is waiting for its --data directories may migrate only to the node that has them. */
void move_source_check_data(struct move_source *s)
{
	const char *node = supervisor_get_status(move_source_find_supervisor(s))->data_node;

	if (!*node)
		data_dirs_append_migration_blockers(
			s->netd, s->app, supervisor_get_status_json(move_source_find_supervisor(s)),
			move_source_target_name(s), s->refusals);
	else if (member_find_node_by_name(s->netd->member, node) != s->dst)
		add_local_refusal(s, KIND_DATA_ELSEWHERE, "bring that node up, or stop the application",
				  "the application has not started yet: it is waiting for %s, "
				  "which has its --data directories",
				  node);
}

/* Check that the application's ports can be put on hold. The batch is only built, not submitted. */
static void check_ports(struct move_source *s)
{
	struct netd *n = s->netd;
	bool udp = false;
	uint16_t pinned = claims_find_app_port_pinned_to_own_node(n->claims, s->app, &udp);
	struct kddm_batch *b;
	char why[256] = "";
	int err;

	if (pinned) {
		char remedy[64];

		snprintf(remedy, sizeof(remedy), "run `netctl port del :%u%s` first", pinned,
			 udp ? "/udp" : "");
		add_local_refusal(s, KIND_PORT_PINNED, remedy,
				  "the application listens on port %u, which is pinned to %s", pinned,
				  member_own_node_name(n->member));
		return;
	}
	if (claims_app_has_reuseport_bpf_prog(n->claims, s->app, why, sizeof(why))) {
		add_local_refusal(s, KIND_BPF, CLAIMS_REUSEPORT_PROG_REMEDY, "%s", why);
		return;
	}
	connstate_check_ports(n, s->app, s->refusals);
	connstate_check_flows(n, s->app, s->refusals);
	b = kddm_batch_new(n->kddm, true);
	err = move_batch_put_ports_on_hold(b, n, s->app, s->dst);
	if (!err)
		err = claims_add_source_port_holds_to_batch(n->claims, b, s->app, s->dst, why, sizeof(why));
	datapath_add_orphan_conn_exceptions_to_batch(n->datapath, b, s->app, s->refusals);
	kddm_batch_free(b);
	if (err == -E2BIG)
		add_local_refusal(s, KIND_MANY_PORTS, "try again when it has fewer connections",
				  "the application uses more listening and source ports than can "
				  "be migrated at once");
	else if (err == -EADDRINUSE)
		add_local_refusal(s, KIND_PORT_TAKEN,
				  "stop the program that uses the port, or close the connection", "%s", why);
}

/* COMPAT(0.6): its supervisor would create the scope without the unit's filters. */
static void check_filters(struct move_source *s)
{
	json_t *hello = supervisor_get_status_json(move_source_find_supervisor(s));

	if (s->dst && json_object_get(json_object_get(hello, "settings"), "filters") &&
	    !member_node_has_feature_level(s->netd->member, s->dst, LEVEL_0_7))
		add_local_refusal(s, KIND_TARGET_RELEASE, "upgrade that node, or choose another",
				  "%s would not apply the unit's address and device filters",
				  move_source_target_name(s));
}

/* COMPAT(0.6): its supervisor keeps only the end of a job's output, so a job that it runs has nothing more to lose. */
static void check_job_output(struct move_source *s)
{
	const struct supervisor *k = move_source_find_supervisor(s);
	json_t *hello = supervisor_get_status_json(k);

	if (s->dst && field_true(json_object_get(hello, "rules"), "job") &&
	    field_contains(hello, "flags", "detached") && supervisor_get_status(k)->can.options >= 7 &&
	    !member_node_has_feature_level(s->netd->member, s->dst, LEVEL_0_7))
		add_local_refusal(s, KIND_STDIO, "upgrade that node, or choose another",
				  "%s would keep only the end of the job's output, and not its exit status",
				  move_source_target_name(s));
}

void move_source_take_check(struct move_source *s, json_t *answer)
{
	s->checked = DECODE(check_reply, json_incref(answer));
	s->plan.fastpath = s->checked.fastpath;
	move_omit_ssi_init_from_needed_files(s->checked.files);
	s->refusals = json_incref(s->checked.refusals) ?: json_array();
	move_criu_check(s->netd, s->refusals);
	check_filters(s);
	check_job_output(s);
}

static bool on_source_checked(void *s, json_t *answer)
{
	move_source_take_check(s, answer);
	move_source_check_data(s);
	check_ports(s);
	return true;
}

/* The supervisor refuses the check while a slow round of the shadow is being dumped. */
static enum step_failure on_source_check_failed(void *arg, int status, json_t *error)
{
	struct move_source *s = arg;

	if (error_kind_of(error) == KIND_BUSY) {
		s->again = AGAIN_MOMENTARY;
		move_source_schedule_retry_if_allowed(s);
	}
	return STEP_FAILS;
}

const struct operation_step source_check_here = {
	.begin = move_source_check_here,
	.done = on_source_checked,
	.failed = on_source_check_failed,
	.what = "cannot inspect the application",
};

/* ---- check for blockers on the target ---- */

bool move_source_ask_target(struct move_source *s, struct prepare_request request)
{
	request.move = (typeof(request.move)){s->app, s->id};
	request.dry_run = true;
	request.desc = supervisor_get_status_json(move_source_find_supervisor(s));
	request.cpu = s->checked.cpu;
	request.files = s->checked.files;
	request.from_home = move_localhost_leaves_home(s);
	return step_runner_call_peer(
		&s->steps, s->dst, "move-prepare", message_encode(prepare_request_fields, &request),
		MOVE_CHECK_MS + (s->program ? move_program_locate_timeout_ms(s->program) : 0));
}

bool move_source_check_there(void *arg)
{
	struct move_source *s = arg;
	json_auto_t *program = move_program_file_list_to_json(s->program);

	return move_source_ask_target(
		s, (struct prepare_request){.shadow = s->plan.shadow,
					    .footprint = move_footprint(s, move_memory_wants_stream(s)),
					    .program = program});
}

/*
 * Add a blocker reported by the target, prefixed with its name. It has no PID or fd, since those refer to
 * this node.
 */
static void add_target_refusal(struct move_source *s, json_t *r)
{
	const char *remedy = field_text(r, "remedy");

	json_array_append_new(s->refusals,
			      answer_blocker(error_kind_of(r) ?: KIND_FAILED, field_text(r, "path"),
					     *remedy ? remedy : "see `journalctl -u netd` on the target node",
					     "%s: %s", move_source_target_name(s),
					     field_string(r, "reason") ?: field_text(r, "error")));
}

/* If the target rejects the request outright, record that as one more blocker. */
static enum step_failure on_target_check_failed(void *arg, int status, json_t *error)
{
	struct move_source *s = arg;

	if (status < 0)
		return STEP_FAILS;
	if (field_true(error, "loading"))
		move_retry_extend_for_target_startup(s);
	add_target_refusal(s, error);
	return STEP_CONTINUES;
}

static json_t *dry_run_answer(struct move_source *s)
{
	json_t *answer = json_pack("{s:s s:s s:b s:O s:O*}", "app", s->app, "node",
				   move_source_target_name(s), "dry_run", 1, "refusals", s->refusals, "notes",
				   s->checked.notes);

	json_object_set_new(answer, "program", move_program_totals_to_send_json(s->program));
	json_array_append_new(json_object_get(answer, "notes"),
			      move_program_distro_mismatch_note(s->program, move_source_target_name(s)));
	if (s->plan.streams)
		move_note_conns_to_local_programs(s->checked.parted, json_object_get(answer, "notes"));
	if (json_array_size(s->checked.parted)) /* the balancer does not split them */
		json_object_set_new(answer, "local_connections",
				    json_integer((json_int_t)json_array_size(s->checked.parted)));
	move_conns_add_method_to_result(s, answer);
	move_worker_procs_add_to_result(s, answer);
	move_onto_shadow_add_to_result(s, answer);
	move_estimate_add_to_result(s, answer);
	return answer;
}

static void add_target_refusals(struct move_source *s, json_t *refusals)
{
	json_t *r;
	size_t i;

	json_array_foreach(refusals, i, r)
	{
		add_target_refusal(s, r);
	}
}

void move_source_take_target_check(struct move_source *s, const struct prepare_reply *reply)
{
	add_target_refusals(s, reply->refusals);
	blockers_merge(s->checked.notes, reply->notes);
	move_program_store_target_file_locations(s->program, reply->program);
	s->target_tmpfs_data = reply->tmpfs_data;
}

static bool on_target_checked(void *arg, json_t *answer)
{
	struct move_source *s = arg;
	const struct prepare_reply reply = DECODE(prepare_reply, answer);

	move_source_take_target_check(s, &reply);
	move_affinity_note_mismatches(s->checked.notes, s->checked.placement, reply.online);
	s->plan.streams = s->checked.parted; /* even if the list is still empty */
	move_data_dir_stream_decide_use(s);
	move_memory_stream_decide_use(s, &reply);
	move_worker_procs_decide_criu_bypass(s, &reply);
	move_estimate_set_target_speed_from_reply(s, reply.speed);
	move_onto_shadow_decide_use(s, &reply);
	move_conns_choose_method(s, &reply);
	if (answer) /* a target that has rejected the request has not reported its speed */
		json_array_append_new(s->refusals, move_estimate_refuse_if_over_max_pause(s));
	move_estimate_note_short_timeout(s);
	if (!loss_rule_admits(s->refusals, s->checked.notes, s->accepted))
		move_retry_schedule_if_refusals_transient(s);
	if (s->how == MOVE_DRY_RUN)
		move_source_finish_and_reply(s, dry_run_answer(s));
	else if (json_array_size(s->refusals))
		move_source_finish_and_reply(s, move_check_refusals_to_error(s->refusals, FOR_MIGRATION));
	else if (!move_source_app_still_owns_name(s))
		move_source_finish_and_reply(s, answer_error("`netctl apps` shows its current node",
							     "the application exited in the meantime"));
	return !move_source_must_stop_steps(s);
}

const struct operation_step source_check_there = {
	.begin = move_source_check_there,
	.done = on_target_checked,
	.failed = on_target_check_failed,
};

bool move_source_admit_losses(struct move_source *s)
{
	json_auto_t *error = nullptr;

	move_shared_paths_drop(&s->checked, s->checked.notes);
	if (loss_rule_admits(s->refusals, s->checked.notes, s->accepted))
		return true;
	error = move_check_refusals_to_error(s->refusals, FOR_MIGRATION);
	s->again = AGAIN_MOMENTARY; /* a new check tells whether the loss lasts or concerns shared storage */
	move_source_fail_as(s, error_cause(error), "%s", field_text(error, "error"));
	return false;
}

/* ---- write the migration record ---- */

static bool record(void *arg)
{
	struct move_source *s = arg;
	struct netd *n = s->netd;
	struct kddm_batch *b = kddm_batch_new(n->kddm, true);
	struct migration_record m = {
		.id = s->id,
		.src = (uint16_t)member_own_node_number(n->member),
		.dst = (uint16_t)s->dst,
		.step = MOVE_PREPARED,
		.order = s->ordered,
		.since_ms = datapath_unix_time_ms(),
	};
	int err = kddm_put_and_take_ownership(b, n->sets.moves, s->app, strlen(s->app), &m, sizeof(m),
					      KDDM_ABSENT, m.src);

	if (!err)
		err = move_batch_set_app_state(b, n, s->app, m.src, APP_MOVING, 0);
	if (!err)
		err = data_dirs_add_migration_copy_to_batch(
			b, n, s->app, supervisor_get_status_json(move_source_find_supervisor(s)),
			move_source_target_name(s));
	s->data_busy = err == -EAGAIN;
	return step_runner_submit_table_batch(&s->steps, b, err);
}

static bool recorded(void *arg, json_t *answer)
{
	struct move_source *s = arg;
	json_t *refusal = placement_rules_check_migration(s->netd, s->app, s->dst, s->steps.entry);
	bool allowed = !refusal;

	move_source_set_state(s, SOURCE_MOVES);
	if (refusal) /* a member of its --apart group claimed the target first */
		move_source_fail_as(s, error_cause(refusal), "%s", rpc_reply_describe_failure(0, refusal));
	json_decref(refusal);
	return allowed;
}

static enum step_failure on_record_failed(void *arg, int status, json_t *error)
{
	struct move_source *s = arg;

	/* -ESTALE: a node has recorded a task in the meantime; see apps/data/data_settle.c */
	if ((s->data_busy || status == -ESTALE) && s->steps.tries < DATA_TRIES &&
	    move_source_app_still_owns_name(s))
		return STEP_AGAIN;
	if (s->data_busy)
		snprintf(s->why, sizeof(s->why), DATA_NOT_READY);
	if (status == -EEXIST)
		snprintf(s->why, sizeof(s->why), "the application is already being migrated");
	return STEP_FAILS;
}

const struct operation_step source_record = {
	.begin = record,
	.done = recorded,
	.failed = on_record_failed,
	.what = "cannot record the migration",
	.again_ms = DATA_AGAIN_MS,
};

/* ---- start a supervisor on the target ---- */

static bool prepare(void *arg)
{
	struct move_source *s = arg;
	json_auto_t *program = move_program_target_path_map(s->program);
	json_t *request = ENCODE(prepare_request, .move = {s->app, s->id}, .program = program,
				 .shadow_id = s->onto.id,
				 .footprint = move_footprint(s, s->plan.memory_stream),
				 .desc = supervisor_get_status_json(move_source_find_supervisor(s)));

	return step_runner_call_peer(&s->steps, s->dst, "move-prepare", request, MOVE_PEER_MS);
}

static bool prepared(void *arg, json_t *answer)
{
	const struct prepare_reply reply = DECODE(prepare_reply, answer);
	struct move_source *s = arg;

	s->plan.verify = member_get_setting_uint(s->netd->member, "verify");
	/* an application that keeps opening ports probably forks too; see retry.c */
	s->plan.without_init = s->how != MOVE_STILL;
	s->plan.queues = reply.queues && datapath_can_restore_accept_queue(s->netd->datapath);
	s->connstate.target_tracks = reply.conntrack;
	return true;
}

static enum step_failure on_prepare_failed(void *arg, int status, json_t *error)
{
	struct move_source *s = arg;

	json_array_append(s->refusals, error); /* for its remedy */
	return STEP_FAILS;
}

const struct operation_step source_prepare = {
	.begin = prepare, .done = prepared, .failed = on_prepare_failed};

/* ---- pre-copy ---- */

/*
 * True if pre-copy would be worthwhile but the kernel cannot track dirty pages. All memory is then sent
 * during the freeze.
 */
static bool is_untracked(const struct move_source *s)
{
	return !s->checked.tracks && !s->plan.memory_stream &&
	       move_precopy_check_convergence(s->checked.memory, nullptr, 0) == ENOUGH_NOT;
}

/* Memory can be pre-copied only if this kernel tracks dirty pages. --data directories always can. */
static bool rounds(void *arg)
{
	struct move_source *s = arg;
	const bool data = s->plan.data_stream;

	s->to_undo = true; /* from here on an abort must roll back the supervisor's work */
	if (s->plan.memory_stream)
		return move_steps_run_precopy(s, 0);
	if (is_untracked(s))
		s->sent.end = "untracked";
	else if (!s->checked.tracks && !data)
		s->sent.end =
			move_precopy_stop_reason_name(ENOUGH_SMALL); /* there is too little to pre-copy */
	if (!s->checked.tracks && !data)
		return false;
	return move_steps_run_precopy(s, s->checked.tracks ? s->checked.memory : 0);
}

static bool rounds_done(void *arg, json_t *answer)
{
	struct move_source *s = arg;

	if (is_untracked(s))
		s->sent.end = "untracked";
	if (s->onto.id) {
		s->sent.end = "shadow";
		s->sent.left += s->sent.bytes; /* the shadow's node applies them only in the freeze */
		s->sent.bytes += s->onto.bytes;
	}
	return true;
}

static enum step_failure on_rounds_failed(void *arg, int status, json_t *error)
{
	struct move_source *s = arg;

	if (s->sent.momentary)
		s->again = AGAIN_MOMENTARY;
	return STEP_FAILS;
}

const struct operation_step source_rounds = {
	.begin = rounds,
	.done = rounds_done,
	.failed = on_rounds_failed,
	.what = "pre-copy failed",
};

/* Estimate the freeze again, now that the result of pre-copy and the path of the connections are known. */
static bool check_limit(void *arg)
{
	struct move_source *s = arg;
	json_t *blocker = move_estimate_refuse_if_over_max_pause(s), *error;

	if (!blocker)
		return false;
	json_array_append(s->refusals, blocker); /* for its remedy */
	error = answer_error_of(KIND_MAX_PAUSE, REMEDY_BY_CALLER, "%s", field_string(blocker, "reason"));
	step_runner_deliver_reply(&s->steps, 0, nullptr, error);
	json_decref(error);
	json_decref(blocker);
	return true;
}

const struct operation_step source_limit = {.begin = check_limit, .what = "refused by --max-pause"};

/* ---- notify the application's processes ---- */

/*
 * This runs as late as possible but before the hold, so that the processes can still use the network while
 * they prepare.
 */
static bool notice(void *arg)
{
	struct move_source *s = arg;
	unsigned int ms;
	json_t *request;

	if (!s->checked.notices)
		return false;
	request = move_build_app_advance_notice_request(s->netd, "moving", s->dst, &ms);
	return step_runner_call_supervisor(&s->steps, request, ms);
}

static bool on_notice_reply(void *arg, json_t *answer)
{
	struct move_source *s = arg;

	s->notice_ms = (json_int_t)DECODE(notice_reply, answer).ms;
	return move_source_admit_losses(s);
}

static enum step_failure on_notice_failed(void *arg, int status, json_t *error)
{
	struct move_source *s = arg;

	blockers_add(s->checked.notes, move_notice_failure(status, error));
	return STEP_CONTINUES;
}

const struct operation_step source_notice = {
	.begin = notice,
	.done = on_notice_reply,
	.failed = on_notice_failed,
};

/* ---- start CRIU on both nodes ---- */

/*
 * Timeout handler. Aborts the migration like a cancel. The supervisor must thaw the application but may
 * itself be stopped, so send it SIGCONT.
 */
static void on_pause_timeout(void *arg, const char *why)
{
	struct move_source *s = arg;
	struct supervisor *k = move_source_find_supervisor(s);

	if (k)
		supervisor_send_signal(k, SIGCONT);
	move_source_fail(s, "%s", why);
}

/* Start CRIU, which waits just before the freeze. The pause timeout applies from this step on. */
static bool ready(void *arg)
{
	struct move_source *s = arg;

	s->plan.external = move_program_list_unlinked_files(s->program);
	s->pause = pause_watchdog_start(s->netd, s->app, FREEZE_NONE, s->dir, on_pause_timeout, s);
	pause_watchdog_set_wait_condition(s->pause, 0, "CRIU is ready");
	return step_runner_call_supervisor(&s->steps, REQUEST(ready, .plan = s->plan), MOVE_BULK_MS);
}

static bool on_criu_ready(void *arg, json_t *answer)
{
	const struct ready_reply reply = DECODE(ready_reply, answer);
	struct move_source *s = arg;

	s->plan.without_init = reply.without_init;
	s->pipes = json_incref(reply.pipes);
	blockers_merge(s->checked.notes, reply.notes);
	return move_source_admit_losses(s);
}

const struct operation_step source_ready = {
	.begin = ready,
	.done = on_criu_ready,
	.failed = move_retry_classify_supervisor_failure,
	.what = "cannot prepare the dump",
};

static bool stream(void *arg)
{
	struct move_source *s = arg;

	return !s->onto.id && move_steps_open_stream_to_target(
				      s, "move-image", move_source_build_restore_hello(s, s->pipes, false));
}

const struct operation_step source_stream = {.begin = stream,
					     .what = "cannot open a stream to the target node"};

/*
 * Opening the stream makes the target prepare its restore. A busy target can need seconds for that, which
 * should not become freeze.
 */
static bool await(void *arg)
{
	struct move_source *s = arg;

	pause_watchdog_set_wait_condition(s->pause, 0, "%s is ready for the images",
					  move_source_target_name(s));
	return step_runner_call_peer(&s->steps, s->dst, "move-await", ENCODE(move_id, s->app, s->id),
				     MOVE_AWAIT_MS);
}

/* After a timeout, the rest of the preparation lengthens the freeze by an unknown amount. */
static enum step_failure on_await_failed(void *arg, int status, json_t *error)
{
	struct move_source *s = arg;

	if (status != -ETIMEDOUT)
		return STEP_FAILS;
	if (!s->max_pause_ms)
		return STEP_CONTINUES;
	s->kind = KIND_BUSY;
	snprintf(s->why, sizeof(s->why),
		 "refused by --max-pause: %s is not ready after %d s; try again when it is less busy",
		 move_source_target_name(s), MOVE_AWAIT_MS / 1000);
	return STEP_FAILS;
}

const struct operation_step source_await = {.begin = await, .failed = on_await_failed};

/* ---- entry points ---- */

/* Returns an error if this migration cannot be attempted at all, otherwise NULL. The caller ends `*op` in both cases. */
static json_t *admit(struct netd *n, const char *app, const struct move_attempt_params *order,
		     struct app_operation **op)
{
	const uint32_t self = member_own_node_number(n->member), dst = order->dst;
	struct lb_backend_conflict rival;
	struct app_record v;

	if (!tables_read_app_record(&n->sets, app, &v, nullptr) || v.node != self)
		return answer_error("`netctl apps` shows its current node",
				    "the application is no longer running on this node");
	if (dst == self)
		return answer_error("`netctl nodes` lists the other nodes",
				    "the application is already running on %s",
				    member_node_name(n->member, dst));
	if (!member_node_is_alive(n->member, dst))
		return answer_error("`netctl nodes` shows which nodes are up", "%s is not up",
				    member_node_name(n->member, dst));
	/* While the backend migrates or is examined, that conflict is the more useful answer. */
	if (!move_source_find(n, app) && !app_status(n, app).migration_step &&
	    claims_lb_node_has_other_backend(n->claims, app, dst, &rival))
		return answer_error(
			"choose a node that does not serve the port, or stop one of the two backends",
			"%s already serves port %u on %s", rival.name, rival.port,
			member_node_name(n->member, dst));
	return app_operation_begin(n, app, order->how == MOVE_DRY_RUN ? APP_OP_DRY_RUN : APP_OP_MIGRATION, op)
		       ?: placement_rules_check_migration(n, app, dst, 0);
}

void move_source_begin_migration(struct netd *n, const char *app, const struct move_attempt_params *order,
				 struct peer_call *call)
{
	struct app_operation *op = nullptr;
	json_t *refused = admit(n, app, order, &op);
	uint64_t id = (uv_hrtime() << 10 | member_own_node_number(n->member)) & INT64_MAX;
	struct move_source *s = refused ? nullptr : move_source_new(n, app, id, order->dst);

	if (!s)
		app_operation_end(&op);
	if (error_is_transient(refused) && move_retry_schedule(n, app, *order, call)) {
		json_decref(refused);
		return;
	}
	if (!s) {
		peer_call_send_reply(call, refused);
		return;
	}
	s->how = order->how;
	s->ordered = order->ordered;
	s->max_pause_ms = order->max_pause_ms;
	s->bandwidth = order->bandwidth;
	s->accepted |= order->accept;
	s->hurried = order->hurried;
	s->bulk.pace = pace_limiter_new(order->bandwidth);
	s->retries = order->retries;
	s->until_ns = order->until_ns;
	s->conns.avoided = order->avoids_module;
	s->onto.failures = order->shadow_failures;
	s->call = call;
	s->operation = op;
	if (s->how != MOVE_DRY_RUN)
		app_state_losses_begin_collecting(s->app);
	move_steps_run(s);
	move_source_unref(s);
}
