// SPDX-License-Identifier: GPL-2.0
/*
 * Checkpoint steps that run before the freeze: check for blockers and write as much as possible in advance.
 */
#include "checkpoint_int.h"

#include "userland/netd/membership/member.h"
#include "userland/netd/migration/check/requirements.h"
#include "userland/netd/migration/check/files/shared_paths.h"
#include "userland/netd/migration/check/criu_version.h"
#include "userland/netd/migration/loss_rule.h"

/* ---- validate the directory ---- */

static bool request_place(void *arg)
{
	struct checkpoint_operation *c = arg;

	return step_runner_call_supervisor(&c->steps, REQUEST(place, .dir = c->dir), SUPERVISOR_MS);
}

static bool on_place_reply(void *arg, json_t *answer)
{
	struct checkpoint_operation *c = arg;

	c->number = DECODE(place_reply, answer).number;
	return true;
}

const struct operation_step checkpoint_place = {
	.begin = request_place, .done = on_place_reply, .what = "cannot create the checkpoint"};

/* ---- check for blockers ---- */

static constexpr unsigned int CHECK_TRIES = 10; /* for a transient state */
static constexpr unsigned int CHECK_AGAIN_MS = 500;

static bool request_check(void *arg)
{
	struct checkpoint_operation *c = arg;

	return step_runner_call_supervisor(
		&c->steps, REQUEST(check, .notes = true),
		supervisor_get_status(checkpoint_find_supervisor(c))->data ? MOVE_BULK_MS : MOVE_CHECK_MS);
}

bool checkpoint_admit(struct checkpoint_operation *c)
{
	move_shared_paths_drop(&c->checked, c->checked.notes);
	if (loss_rule_admits(c->checked.refusals, c->checked.notes, c->accepted))
		return true;
	checkpoint_roll_back_and_fail(c, move_check_refusals_to_error(c->checked.refusals, FOR_CHECKPOINT));
	return false;
}

static bool on_check_reply(void *arg, json_t *answer)
{
	struct checkpoint_operation *c = arg;

	json_decref(c->checked.json);
	c->checked = DECODE(check_reply, json_incref(answer));
	move_criu_check(c->steps.netd, c->checked.refusals);
	if (c->then == THEN_KEEPS)
		connstate_check_ports(c->netd, c->app, c->checked.notes);
	move_shared_paths_defer(&c->checked);
	if (!loss_rule_admits(c->checked.refusals, c->checked.notes, c->accepted) &&
	    c->steps.tries < CHECK_TRIES) {
		json_auto_t *error = move_check_refusals_to_error(c->checked.refusals, FOR_CHECKPOINT);

		if (error_is_transient(error))
			return !step_runner_retry_step_later(&c->steps);
	}
	return checkpoint_admit(c);
}

const struct operation_step checkpoint_check = {
	.begin = request_check,
	.done = on_check_reply,
	.what = "cannot inspect the application",
	.again_ms = CHECK_AGAIN_MS,
};

/* ---- reuse data from the previous version ---- */

static bool request_share(void *arg)
{
	struct checkpoint_operation *c = arg;

	return step_runner_call_supervisor(&c->steps, REQUEST(share, .plan = c->plan), MOVE_BULK_MS);
}

static bool on_share_reply(void *arg, json_t *answer)
{
	struct checkpoint_operation *c = arg;

	c->shared = DECODE(share_reply, answer);
	c->plan.rounds = c->shared.rounds;
	return true;
}

const struct operation_step checkpoint_share = {
	.begin = request_share, .done = on_share_reply, .what = "cannot create the checkpoint"};

/* ---- pre-dump an application that will keep running ---- */

/* After a pre-dump, the freeze has to cover only the changes made since. */
static bool request_predump(void *arg)
{
	struct checkpoint_operation *c = arg;
	bool tracks = c->checked.tracks;
	json_t *request;

	if (c->then != THEN_RUNS || !c->shared.links ||
	    (!tracks && !supervisor_get_status(checkpoint_find_supervisor(c))->data))
		return false;
	request = REQUEST(round, .plan = c->plan, .keep = true, .memory = tracks,
			  .limit_ms = pause_watchdog_timeout_ms(c->netd));
	return step_runner_call_supervisor(&c->steps, request, MOVE_ROUND_MS);
}

static bool on_predump_done(void *arg, json_t *answer)
{
	struct checkpoint_operation *c = arg;

	c->bytes = (json_int_t)DECODE(bytes_reply, answer).bytes;
	c->plan.rounds++;
	return true;
}

const struct operation_step checkpoint_round = {
	.begin = request_predump,
	.done = on_predump_done,
	.what = "cannot dump the application",
};

/* ---- notify the processes ---- */

static bool send_notice(void *arg)
{
	struct checkpoint_operation *c = arg;
	unsigned int ms;
	json_t *request;

	checkpoint_set_state(c, CHECKPOINT_NOTIFIES);
	if (!c->checked.notices)
		return false;
	request = move_build_app_advance_notice_request(c->netd, "saving",
							member_own_node_number(c->netd->member), &ms);
	return step_runner_call_supervisor(&c->steps, request, ms);
}

static enum step_failure on_notice_failed(void *arg, int status, json_t *error)
{
	struct checkpoint_operation *c = arg;

	blockers_add(c->checked.notes, move_notice_failure(status, error));
	return STEP_CONTINUES;
}

static bool on_notice_reply(void *arg, json_t *answer)
{
	return checkpoint_admit(arg);
}

const struct operation_step checkpoint_notice = {
	.begin = send_notice, .done = on_notice_reply, .failed = on_notice_failed};
