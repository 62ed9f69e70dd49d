// SPDX-License-Identifier: GPL-2.0
/*
 * Lifetime and helpers of the source-side migration object. The steps are in step_table.c and completion is
 * in outcome.c.
 */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/netd/migration/fastpath_agreement.h"
#include "source.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/migration/loss_rule.h"

struct move_source *move_source_find(struct netd *n, const char *app)
{
	for (struct move_source *s = n->moves->sources; s; s = s->next)
		if (strcmp(s->app, app) == 0 && s->state != SOURCE_ENDED && s->how != MOVE_SHADOW)
			return s;
	return nullptr;
}

struct move_source *move_source_new(struct netd *n, const char *app, uint64_t id, uint32_t dst)
{
	struct move_source *s = must(calloc(1, sizeof(*s)));
	struct app_record v;

	s->netd = n;
	s->id = id;
	s->dst = dst;
	s->accepted = loss_rule_accepted_by_app(n, app);
	s->stream = s->queued = -1;
	s->pending = 1;
	s->t_start = s->t_freeze = s->t_resumed = uv_hrtime();
	if (tables_read_app_record(&n->sets, app, &v, nullptr) && v.state != APP_STARTING)
		s->since_ms = v.since_ms;
	snprintf(s->app, sizeof(s->app), "%s", app);
	snprintf(s->to, sizeof(s->to), "%s", member_node_name(n->member, dst));
	s->plan = move_plan_new(n, app, s->dir);
	s->plan.to = s->to;
	s->plan.awaits = true;
	s->next = n->moves->sources;
	n->moves->sources = s;
	return s;
}

void move_source_unref(struct move_source *s)
{
	struct move_source **p = &s->netd->moves->sources;
	struct netd *n = s->netd;
	char app[APP_NAME_MAX];

	if (--s->pending || s->state != SOURCE_ENDED)
		return;
	while (*p != s)
		p = &(*p)->next;
	*p = s->next;
	strcpy(app, s->app);
	close_fd(&s->stream);
	lane_set_close(&s->lanes.opened);
	pace_limiter_unref(s->bulk.pace);
	close_fd(&s->queued);
	move_connstate_free(&s->connstate);
	json_decref(s->checked.json);
	json_decref(s->plan.external);
	json_decref(s->plan.temporary);
	move_program_files_free(s->program);
	json_decref(s->refusals);
	json_decref(s->pipes);
	json_decref(s->dumped);
	json_decref(s->resumed);
	free(s);
	move_source_abort_orphan_record(n, app);
}

void move_source_set_state(struct move_source *s, enum source_state state)
{
	assert(move_source_transition_is_valid(s->state, state));
	s->state = state;
}

bool move_source_must_stop_steps(const struct move_source *s)
{
	return s->state > SOURCE_MOVES;
}

void move_source_finish_and_reply(struct move_source *s, json_t *answer)
{
	pause_watchdog_stop(&s->pause);
	pace_remove_rate_limit(s->bulk.pace);
	if ((s->call || s->resumed) && s->how != MOVE_DRY_RUN)
		loss_rule_conclude(s->netd, s->app, s->accepted, answer);
	if (s->call)
		peer_call_send_reply(s->call, answer);
	else
		json_decref(answer);
	s->call = nullptr;
	move_cancel_answer_pending_request(s);
	app_operation_end(&s->operation);
	move_source_set_state(s, SOURCE_ENDED);
}

struct supervisor *move_source_find_supervisor(struct move_source *s)
{
	return supervisors_find_by_app_name(apps_get_supervisor_connections(s->netd->apps), s->app);
}

const char *move_source_target_name(const struct move_source *s)
{
	return member_node_name(s->netd->member, s->dst);
}

bool move_source_app_still_owns_name(struct move_source *s)
{
	struct app_record v;

	return tables_read_app_record(&s->netd->sets, s->app, &v, nullptr) &&
	       v.node == member_own_node_number(s->netd->member) && v.since_ms == s->since_ms;
}

json_t *move_source_build_restore_hello(struct move_source *s, json_t *pipes, bool for_memory)
{
	const struct restore_hints hints = {.pipes = pipes,
					    .sockets = s->plan.fastpath ? s->checked.fast_sockets : nullptr,
					    .executed = s->checked.executed,
					    .free_pids = s->checked.free_pids,
					    .forks_workers = for_memory && s->plan.workers};

	/* The memory stream is patient, because the target may have to reclaim memory. */
	return ENCODE(move_stream, .move = {s->app, s->id}, .hints = hints,
		      .conns_apart = s->plan.conns_apart, .without_init = s->plan.without_init,
		      .group = s->id, .ahead = !for_memory, .patient = for_memory);
}

void move_source_ask_supervisor(struct move_source *s, json_t *request, unsigned int ms,
				supervisor_done_fn *done)
{
	s->pending++;
	supervisor_send_request(move_source_find_supervisor(s), request, -1, ms, done, s);
}

void move_source_submit_table_changes(struct move_source *s, struct kddm_batch *b, int err,
				      kddm_done_fn *done)
{
	const int op = err;
	struct kddm_batch_result failed = {.status = err, .n_ops = 1, .op = &op};

	s->pending++;
	if (err < 0) {
		kddm_batch_free(b);
		done(s, &failed);
		return;
	}
	kddm_batch_submit(b, done, s);
}
