// SPDX-License-Identifier: GPL-2.0
#include "move_data_stream.h"

#include "userland/netd/moves/source/move_source.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json_fields.h"

#define WHAT "cannot copy the data directories"

void move_data_dir_stream_decide_use(struct move_source *s, json_t *answer)
{
	struct supervisor *k = move_source_find_supervisor(s);

	s->data.used = supervisor_get_status(k)->data && !*supervisor_get_status(k)->data_node &&
		       field_true(supervisor_get_status_json(k), "data_stream") &&
		       field_true(answer, "data_stream");
}

void move_data_dir_stream_record_totals(struct move_source *s, json_t *event)
{
	s->sent.bytes += (uint64_t)field_int(event, "followed");
	s->data.frozen.sent += field_int(event, "frozen");
	s->data.frozen.compared += field_int(event, "compared");
	s->data.frozen.examined += field_int(event, "examined");
}

void move_data_dir_stream_add_to_result(const struct move_source *s, json_t *result)
{
	if (s->data.used)
		json_object_update_new(result,
				       json_pack("{sI sI}", "data_compared_bytes", s->data.frozen.compared,
						 "data_examined", s->data.frozen.examined));
}

/* The target's disk can keep the receiver busy for a long time. */
static bool open_stream(void *arg)
{
	struct move_source *s = arg;

	return s->data.used &&
	       move_steps_open_stream_to_target(s, "move-data",
						json_pack("{sb ss sI sI}", "patient", 1, "app", s->app, "id",
							  (json_int_t)s->id, "group", (json_int_t)s->id));
}

const struct operation_step source_data_stream = {.begin = open_stream, .what = WHAT};

static bool hand_over(void *arg)
{
	struct move_source *s = arg;
	_close_ int stream = s->data.used ? take_fd(s->stream) : -1;

	s->to_undo |= s->data.used;
	return s->data.used && step_runner_call_supervisor_with_fd(&s->steps,
								   json_pack("{ss sb}", "op", "data-send",
									     "verify", s->verifies),
								   stream, SUPERVISOR_MS);
}

const struct operation_step source_data_send = {.begin = hand_over, .what = WHAT};

static bool follow(void *arg)
{
	struct move_source *s = arg;

	return s->data.used &&
	       step_runner_call_supervisor(&s->steps, json_pack("{ss sb}", "op", "data-round", "follow", 1),
					   MOVE_ROUND_MS);
}

static bool follows(void *arg, json_t *answer)
{
	struct move_source *s = arg;

	s->sent.bytes += (uint64_t)field_int(answer, "bytes");
	s->data.left = (uint64_t)field_int(answer, "left");
	s->data.compared = (uint64_t)field_int(answer, "compared");
	s->data.walked = (uint64_t)field_int(answer, "walked");
	return true;
}

const struct operation_step source_data_follow = {.begin = follow, .done = follows, .what = WHAT};
