// SPDX-License-Identifier: GPL-2.0
/* Completion and rollback of a checkpoint. A failed checkpoint leaves the application running. */
#include "checkpoint_int.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/proto/messages/message.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/apps/supervisor/await_start.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/ctl/losses.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/migration/check/requirements.h"
#include "userland/netd/migration/loss_rule.h"

struct supervisor *checkpoint_find_supervisor(const struct checkpoint_operation *c)
{
	return supervisors_find_by_app_name(apps_get_supervisor_connections(c->netd->apps), c->app);
}

void checkpoint_set_state(struct checkpoint_operation *c, enum checkpoint_state state)
{
	assert(checkpoint_transition_is_valid(c->state, state));
	c->state = state;
}

struct reply {
	struct peer_call *call;
	json_t *answer;
	char app[APP_NAME_MAX];
};

static void send_reply(void *arg)
{
	_free_ struct reply *r = arg;

	peer_call_send_reply(r->call, r->answer);
}

/* A restore on any node may follow at once, and needs the name. */
static void reply_after_release(struct checkpoint_operation *c, json_t *answer)
{
	struct reply *r = must(malloc(sizeof(*r)));

	*r = (struct reply){c->call, answer};
	strcpy(r->app, c->app);
	if (c->then == THEN_RUNS || json_object_get(answer, "error"))
		send_reply(r);
	else
		app_await_release(c->netd, r->app, send_reply, r);
}

static void finish_checkpoint(struct checkpoint_operation *c, json_t *answer)
{
	checkpoint_set_state(c, CHECKPOINT_ENDED);
	/* Queued packets of kept connections are dropped silently, like all later ones. */
	if (c->then == THEN_KEEPS)
		datapath_hold_release_packets(c->netd->datapath, c->app);
	app_operation_end(&c->operation);
	pause_watchdog_stop(&c->pause);
	claims_schedule_app_port_recheck(c->netd->claims, c->app);
	reply_after_release(c, loss_rule_conclude(c->netd, c->app, c->accepted, answer));
	vector_free(c->connstate);
	json_decref(c->checked.json);
	json_decref(c->about);
	json_decref(c->contents);
	json_decref(c->filled);
	json_decref(c->copies);
	json_decref(c->data);
	json_decref(c->image);
	program_files_free(&c->program);
	json_decref(c->error);
	free(c);
}

/* ---- success ---- */

void checkpoint_on_steps_completed(void *arg)
{
	struct checkpoint_operation *c = arg;
	json_t *o = json_pack("{s:s s:s s:s s:i s:b s:f s:I}", "app", c->app, "node",
			      member_own_node_name(c->netd->member), "dir", c->dir, "version", (int)c->number,
			      "running", c->then == THEN_RUNS, "frozen_ms", c->frozen_ms, "bytes", c->bytes);

	json_object_set_new(o, "notes", json_incref(c->checked.notes) ?: json_array());
	if (c->shared.since)
		json_object_set_new(o, "since", json_integer(c->shared.since));
	if (c->then == THEN_KEEPS) {
		json_object_set_new(o, "connections", json_integer(c->connections));
		ctl_json_set_time_field(o, "kept_until", c->since_ms + c->keep_s * 1000ULL);
	}
	finish_checkpoint(c, o);
}

/* ---- failure ---- */

static void on_rolled_back(void *arg)
{
	struct checkpoint_operation *c = arg;

	finish_checkpoint(c, take_ptr(c->error));
}

void checkpoint_roll_back_and_fail(struct checkpoint_operation *c, json_t *error)
{
	static const struct operation_step *const steps[] = {&checkpoint_release_ports, &checkpoint_thaw,
							     nullptr};
	static const struct operation_step_sequence give_back = {steps, on_rolled_back,
								 checkpoint_on_step_failed};
	static const struct operation_step_sequence thaw = {steps + 1, on_rolled_back,
							    checkpoint_on_step_failed};
	enum checkpoint_state next = checkpoint_state_after_failure(c->state, c->then);

	if (next == CHECKPOINT_ENDED) {
		finish_checkpoint(c, error);
		return;
	}
	c->error = error;
	step_runner_start_sequence(&c->steps, next == CHECKPOINT_RELEASES ? &give_back : &thaw);
}

void checkpoint_on_step_failed(void *arg, const char *what, int status, json_t *error)
{
	struct checkpoint_operation *c = arg;

	if (c->error && member_get_own_status(c->netd->member) == MEMBER_FENCED) {
		loss_report(c->app, KIND_FAILED, "it resumes when the cluster is available again",
			    "the application stays frozen, because this node has no lease");
		on_rolled_back(c);
		return;
	}
	/* After a timeout, report the timeout instead of the supervisor's reply to the abort. */
	if (*c->overdue && checkpoint_state_after_failure(c->state, c->then) != CHECKPOINT_ENDED)
		checkpoint_roll_back_and_fail(
			c, answer_error("check the disk and what CRIU is waiting for, or raise the "
					"timeout with `netctl set "
					"pause_ms`",
					"%s: %s", what, c->overdue));
	else
		checkpoint_roll_back_and_fail(
			c, answer_error_of(error_cause(error), DECODE(error_reply, error).remedy, "%s: %s",
					   what, rpc_reply_describe_failure(status, error)));
}
