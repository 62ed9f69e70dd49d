// SPDX-License-Identifier: GPL-2.0
/* These steps write no record and leave nothing to undo. A migration may begin at any time, and ends them. */
#include "shadow_setup.h"

#include <stdio.h>

#include "source.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/migration/check/requirements.h"
#include "userland/netd/migration/check/files/shared_paths.h"
#include "userland/netd/migration/fastpath_agreement.h"
#include "userland/netd/migration/source/methods/memory_stream.h"

/* Returns false if there is a blocker. */
static bool passes(struct move_source *s, enum connect_outcome otherwise)
{
	json_auto_t *error = nullptr;

	if (!json_array_size(s->refusals))
		return true;
	error = move_check_refusals_to_error(s->refusals, FOR_SHADOW);
	if (kind_is_loss(error_kind_of(error)))
		blocker_describe(json_array_get(s->refusals, 0), s->why, sizeof(s->why));
	else
		snprintf(s->why, sizeof(s->why), "%s; %s", field_text(error, "error"),
			 field_text(error, "remedy"));
	s->shadow.outcome = otherwise == CONNECT_REFUSED && error_is_transient(error) ? CONNECT_DELAYED
										      : otherwise;
	return false;
}

static bool on_source_checked(void *arg, json_t *answer)
{
	move_source_take_check(arg, answer);
	return passes(arg, CONNECT_BLOCKED);
}

static const struct operation_step check_here = {
	.begin = move_source_check_here, .done = on_source_checked, .what = "cannot inspect the application"};

/* The application changes, so the plan only permits methods. The supervisor selects them for each epoch. */
static bool on_target_checked(void *arg, json_t *answer)
{
	const struct prepare_reply reply = DECODE(prepare_reply, answer);
	struct move_source *s = arg;

	/* COMPAT(0.6): its notes stay without kinds here, so that the upgrade ends no shadow. */
	blockers_sort(s->refusals, s->checked.notes, s->accepted);
	if (!passes(s, CONNECT_BLOCKED)) /* another node would not help */
		return false;
	move_source_check_data(s);
	move_source_take_target_check(s, &reply);
	s->plan.memory_stream = move_memory_permits_stream(s);
	move_worker_procs_permit(s, &reply);
	blockers_sort(s->refusals, s->checked.notes, s->accepted);
	return passes(s, CONNECT_REFUSED);
}

static const struct operation_step check_there = {.begin = move_source_check_there,
						  .done = on_target_checked};

static bool agree_on_fastpath(void *arg)
{
	struct move_source *s = arg;

	s->plan.fastpath = true;
	return move_tcp_fastpath_negotiate(&s->steps, &s->plan.fastpath, s->dst);
}

static const struct operation_step fastpath = {.begin = agree_on_fastpath};

static bool ask_for_supervisor(void *arg)
{
	struct move_source *s = arg;
	json_auto_t *program = move_program_target_path_map(s->program);
	json_t *order = ENCODE(shadow_order, .app = s->app, .id = s->id, .program = program,
			       .footprint = move_footprint(s, move_memory_wants_stream(s)),
			       .desc = supervisor_get_status_json(move_source_find_supervisor(s)));

	return step_runner_call_peer(&s->steps, s->dst, shadow_prepare_call.name, order, MOVE_PEER_MS);
}

static bool on_prepared(void *arg, json_t *answer)
{
	((struct move_source *)arg)->plan.overcommits = DECODE(shadow_offer, answer).overcommits;
	return true;
}

static const struct operation_step prepare = {.begin = ask_for_supervisor, .done = on_prepared};

static bool open_stream(void *arg)
{
	struct move_source *s = arg;

	return move_steps_open_stream_to_target(s, shadow_stream_call.name,
						ENCODE(shadow_order, .app = s->app, .id = s->id,
						       .patient = true));
}

static const struct operation_step stream = {.begin = open_stream};

static bool pass_stream(void *arg)
{
	struct move_source *s = arg;
	json_auto_t *program = move_program_target_path_map(s->program);
	const uint32_t percent = member_get_setting_uint(s->netd->member, "shadow_freeze_percent");

	s->plan.verify = member_get_setting_uint(s->netd->member, "verify");
	s->plan.external = move_program_list_unlinked_files(s->program);
	/* COMPAT(0.6): its supervisor checks rounds and sends the paths of program files only on request. */
	return step_runner_call_supervisor_with_fd(
		&s->steps,
		REQUEST(shadow_send, .id = s->id, .plan = s->plan, .program = program, .checks_rounds = true,
			.carries_program = true, .freeze_percent = percent),
		s->stream, SUPERVISOR_MS);
}

static const struct operation_step start_rounds = {.begin = pass_stream, .what = "cannot start the rounds"};

static const struct operation_step *const steps[] = {
	&check_here,	 &source_shared_paths,
	&source_program, &check_there,
	&source_bulk,	 &source_files_way,
	&source_files,	 &fastpath,
	&prepare,	 &stream,
	&start_rounds,	 nullptr,
};

static bool is_obsolete(void *arg)
{
	struct move_source *s = arg;
	const struct shadow_record *v = shadow_record_of(&s->netd->sets, s->app);

	return !v || v->state != SHADOW_FOLLOWS || shadow_newest_place(v).id != s->id ||
	       !app_operation_is_admitted(s->netd, s->app, APP_OP_SHADOW_SETUP);
}

static void on_failed(void *arg, const char *what, int status, json_t *error)
{
	struct move_source *s = arg;
	const struct operation_step *step = steps[s->steps.at];

	if (!*s->why)
		snprintf(s->why, sizeof(s->why), "%s: %s", what ?: s->to,
			 rpc_reply_describe_failure(status, error));
	if (step == &check_here || step == &source_program || step == &start_rounds)
		s->shadow.outcome = CONNECT_BLOCKED;
	else
		s->shadow.outcome = status < 0 || error_is_transient(error) ? CONNECT_DELAYED
									    : CONNECT_REFUSED;
}

static void on_done(void *arg)
{
	((struct move_source *)arg)->shadow.outcome = CONNECT_DONE;
}

static void release(void *arg)
{
	struct move_source *s = arg;

	s->shadow.done(s->shadow.arg, s->shadow.outcome, s->why, s->checked.notes);
	move_source_set_state(s, SOURCE_ENDED);
	move_source_unref(s);
}

void move_shadow_connect(struct netd *n, const char *app, struct shadow_place place, move_shadow_fn *done,
			 void *arg)
{
	static const struct operation_step_sequence sequence = {
		.steps = steps, .end = on_done, .fail = on_failed, .over = is_obsolete, .release = release};
	struct move_source *s = move_source_new(n, app, place.id, place.node);

	s->how = MOVE_SHADOW;
	s->shadow = (struct move_shadow){done, arg, CONNECT_OBSOLETE};
	s->plan.shadow = s->plan.closed = s->plan.without_init = true;
	s->steps = (struct step_runner){.netd = n, .app = s->app, .arg = s};
	step_runner_start_sequence(&s->steps, &sequence);
}
