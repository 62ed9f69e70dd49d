// SPDX-License-Identifier: GPL-2.0
#include "onto_shadow.h"

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/migration/source/methods/memory_stream.h"
#include "userland/netd/migration/source/source.h"

#define FAILURES_MAX 2 /* if the obstacles were momentary */

void move_onto_shadow_decide_use(struct move_source *s, const struct prepare_reply *target)
{
	const struct supervisor_status *here = supervisor_get_status(move_source_find_supervisor(s));
	const struct shadow_record *v = shadow_record_of(&s->netd->sets, s->app);

	if (!v || !target->shadow_id || v->usable.id != target->shadow_id ||
	    here->shadow.id != v->usable.id || s->onto.failures >= FAILURES_MAX ||
	    !move_memory_permits_stream(s) || move_estimate_favours_full_copy(s, here->shadow.changing))
		return;
	s->onto.id = v->usable.id;
	s->plan.memory_stream = true;
}

bool move_onto_shadow_count_failure(struct move_source *s)
{
	struct member *m = s->netd->member;

	if (!s->onto.id || s->state != SOURCE_STAYS || !member_node_is_alive(m, s->dst) ||
	    member_node_is_drained(m, s->dst))
		return false;
	s->onto.failures++;
	if (s->again == AGAIN_NOT || s->again == AGAIN_RAN || s->kind == KIND_NEEDS_INIT)
		s->onto.failures = FAILURES_MAX;
	if (s->onto.failures == FAILURES_MAX)
		log_notice("the migration of %s continues without its shadow: %s", s->app, s->why);
	return true;
}

void move_onto_shadow_add_to_result(const struct move_source *s, json_t *result)
{
	if (s->onto.id)
		json_object_set_new(result, "uses_shadow", json_true());
}

/*
 * A stream of its own gives the migration its bandwidth limit, its progress and its priority. That priority would be
 * harmful while a new epoch copies all memory.
 */
static bool open_stream(void *arg)
{
	struct move_source *s = arg;
	const struct shadow_status *rounds = &supervisor_get_status(move_source_find_supervisor(s))->shadow;

	return s->onto.id &&
	       move_steps_open_stream_to_target(s, move_shadow_call.name,
						ENCODE(move_stream, .move = {s->app, s->id},
						       .shadow_id = s->onto.id, .patient = true,
						       .ahead = rounds->usable && !rounds->needs_stream));
}

const struct operation_step source_shadow_stream = {.begin = open_stream,
						    .what = "cannot open a stream to the target node"};

static bool borrow(void *arg)
{
	struct move_source *s = arg;
	_close_ int stream = s->onto.id ? take_fd(s->stream) : -1;
	json_auto_t *program = nullptr;

	if (!s->onto.id)
		return false;
	s->to_undo = true;
	program = move_program_target_path_map(s->program);
	return step_runner_call_supervisor_with_fd(
		&s->steps, REQUEST(shadow_lend, .id = s->onto.id, .program = program), stream, MOVE_ROUND_MS);
}

/* Returns the name of a setting that conflicts with the plan of the epoch, or NULL. */
static const char *find_changed_setting(const struct move_source *s, const struct migration_plan *epoch)
{
	if (epoch->verify != !!member_get_setting_uint(s->netd->member, "verify"))
		return "verify";
	return epoch->workers && member_get_setting_uint(s->netd->member, "workers") ? "workers" : nullptr;
}

/* The tracker and the target's CRIU were started with the plan of the epoch. */
static bool on_lent(void *arg, json_t *answer)
{
	const struct shadow_loan loan = DECODE(shadow_loan, answer);
	const struct migration_plan epoch = DECODE(migration_plan, loan.plan);
	struct move_source *s = arg;
	const char *changed = find_changed_setting(s, &epoch);

	if (changed) {
		move_source_fail(s, "the shadow does not follow the setting `%s` yet", changed);
		return false;
	}
	s->onto.bytes = loan.bytes;
	s->plan.without_init = epoch.without_init;
	s->plan.fastpath = epoch.fastpath;
	s->plan.data_stream = epoch.data_stream;
	s->plan.verify = epoch.verify;
	s->plan.workers = epoch.workers;
	s->plan.same_kernel = epoch.same_kernel;
	return true;
}

const struct operation_step source_shadow_loan = {
	.begin = borrow, .done = on_lent, .what = "cannot bring the shadow up to date"};
