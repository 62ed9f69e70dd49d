// SPDX-License-Identifier: GPL-2.0
#include "data_stream.h"

#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/migration/check/files/temporary_files.h"
#include "userland/netd/migration/source/source.h"
#include "userland/lib/util/cleanup.h"

#define WHAT "cannot copy the data directories"

void move_data_dir_stream_decide_use(struct move_source *s)
{
	const struct supervisor_status *here = supervisor_get_status(move_source_find_supervisor(s));

	s->plan.data_stream = here->data && !*here->data_node;
}

void move_data_dir_stream_record_totals(struct move_source *s, const struct transfer_progress *event)
{
	s->sent.bytes += event->followed;
	s->data.frozen.sent += (json_int_t)event->frozen;
	s->data.frozen.compared += (json_int_t)event->compared;
	s->data.frozen.examined += (json_int_t)event->examined;
}

void move_data_dir_stream_add_to_result(const struct move_source *s, json_t *result)
{
	if (s->plan.data_stream)
		json_object_update_new(result,
				       json_pack("{sI sI}", "data_compared_bytes", s->data.frozen.compared,
						 "data_examined", s->data.frozen.examined));
}

static bool needs_stream(const struct move_source *s)
{
	return s->plan.data_stream && !s->onto.id;
}

/* The target's disk can keep the receiver busy for a long time. */
static bool open_stream(void *arg)
{
	struct move_source *s = arg;

	/* COMPAT(0.6): it takes the temporary files from the images. */
	if (!s->onto.id && member_node_has_feature_level(s->netd->member, s->dst, LEVEL_0_7))
		s->plan.temporary = move_temporary_files_name_staging(s->checked.files);
	s->plan.data_stream |= s->plan.temporary != nullptr;
	return needs_stream(s) &&
	       move_steps_open_stream_to_target(s, "move-data",
						ENCODE(move_stream, .move = {s->app, s->id}, .group = s->id,
						       .temporary = s->plan.temporary, .patient = true));
}

const struct operation_step source_data_stream = {.begin = open_stream, .what = WHAT};

static bool hand_over(void *arg)
{
	struct move_source *s = arg;
	_close_ int stream = needs_stream(s) ? take_fd(s->stream) : -1;

	s->to_undo |= s->plan.data_stream;
	return needs_stream(s) &&
	       step_runner_call_supervisor_with_fd(&s->steps, REQUEST(data_send, .plan = s->plan), stream,
						   SUPERVISOR_MS);
}

const struct operation_step source_data_send = {.begin = hand_over, .what = WHAT};

static bool follow(void *arg)
{
	struct move_source *s = arg;

	return s->plan.data_stream &&
	       step_runner_call_supervisor(&s->steps, REQUEST(data_round, .follow = true), MOVE_ROUND_MS);
}

static bool follows(void *arg, json_t *answer)
{
	const struct data_round_reply reply = DECODE(data_round_reply, answer);
	struct move_source *s = arg;

	s->sent.bytes += reply.bytes;
	s->data.left = reply.left;
	s->data.compared = reply.compared;
	s->data.walked = reply.walked;
	return true;
}

const struct operation_step source_data_follow = {.begin = follow, .done = follows, .what = WHAT};
