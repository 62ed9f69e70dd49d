// SPDX-License-Identifier: GPL-2.0
/* The source's steps that set up the memory stream; see move_memory.h. move_rounds.c runs its rounds. */
#include "move_memory.h"

#include <string.h>

#include "userland/netd/migration/source/move_source.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/membership/member.h"

enum { MEMORY_AUTO, MEMORY_CRIU }; /* the values of the setting `memory` */

bool move_memory_permits_stream(const struct move_source *s)
{
	return !s->avoids_library && member_get_setting_uint(s->netd->member, "memory") == MEMORY_AUTO;
}

bool move_memory_wants_stream(const struct move_source *s)
{
	return s->checked.memory_stream && move_memory_permits_stream(s);
}

void move_memory_stream_decide_use(struct move_source *s, const struct prepare_reply *target)
{
	s->plan.memory_stream = move_memory_wants_stream(s) && target->memory_stream;
}

bool move_memory_should_retry_without_stream(struct move_source *s)
{
	if (s->avoids_library || s->kind != KIND_PRELOAD)
		return false;
	s->avoids_library = true;
	return true;
}

/* The target's CRIU starts now, so whether ssi-init migrates cannot change any more. */
static bool open_stream(void *arg)
{
	struct move_source *s = arg;
	const struct ready_reply offer = DECODE(memory_offer, s->checked.memory_stream).ready;

	if (!s->plan.memory_stream || s->onto.id)
		return false;
	s->plan.without_init &= offer.without_init;
	return move_steps_open_stream_to_target(s, "move-memory",
						move_source_build_restore_hello(s, offer.pipes, true));
}

const struct operation_step source_memory_stream = {.begin = open_stream,
						    .what = "cannot open a stream to the target node"};

static bool track(void *arg)
{
	struct move_source *s = arg;
	_close_ int stream = take_fd(s->stream);

	if (!s->plan.memory_stream || s->onto.id)
		return false;
	s->to_undo = true;
	return step_runner_call_supervisor_with_fd(&s->steps, REQUEST(memory_track, .plan = s->plan), stream,
						   MOVE_PEER_MS);
}

const struct operation_step source_memory_track = {.begin = track,
						   .what = "cannot track the application's memory"};
