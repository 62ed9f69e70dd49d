// SPDX-License-Identifier: GPL-2.0
/* The source's steps that set up the memory stream; see move_memory.h. move_rounds.c runs its rounds. */
#include "move_memory.h"

#include <string.h>

#include "userland/lib/proto/fastpath_probe.h"
#include "userland/netd/moves/source/move_source.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json_fields.h"
#include "userland/netd/member/member.h"

enum { MEMORY_AUTO, MEMORY_CRIU }; /* the values of the setting `memory` */

static json_t *offer_of(const struct move_source *s)
{
	return json_object_get(s->checked, "memory_stream");
}

void move_memory_stream_decide_use(struct move_source *s, json_t *answer)
{
	s->memory_stream = offer_of(s) && field_true(answer, "memory_stream") && !s->avoids_library &&
			   member_get_setting_uint(s->netd->member, "memory") == MEMORY_AUTO;
}

bool move_memory_should_retry_without_stream(struct move_source *s)
{
	if (s->avoids_library || !strstr(s->why, PRELOAD_FAILURE))
		return false;
	s->avoids_library = true;
	return true;
}

/* The target's CRIU starts now, so whether ssi-init migrates cannot change any more. */
static bool open_stream(void *arg)
{
	struct move_source *s = arg;
	json_t *hello;

	if (!s->memory_stream)
		return false;
	s->alone = s->alone && field_true(offer_of(s), "alone");
	hello = move_source_build_restore_hello(s, json_object_get(offer_of(s), "pipes"), false);
	json_object_set_new(hello, "forks_workers", json_boolean(s->workers.used));
	json_object_set_new(hello, "patient", json_true()); /* the target may have to reclaim memory */
	return move_steps_open_stream_to_target(s, "move-memory", hello);
}

const struct operation_step source_memory_stream = {.begin = open_stream,
						    .what = "cannot open a stream to the target node"};

static bool track(void *arg)
{
	struct move_source *s = arg;
	_close_ int stream = take_fd(s->stream);
	json_t *request;

	if (!s->memory_stream)
		return false;
	s->to_undo = true;
	request = move_build_request_with_image_dir("memory-track", s->app);
	json_object_set_new(request, "verify", json_boolean(s->verifies));
	json_object_set_new(request, "workers", json_boolean(s->workers.used));
	json_object_set_new(request, "same_kernel", json_boolean(s->workers.same_kernel));
	json_object_set(request, "fastpath", json_object_get(s->checked, "fastpath"));
	return step_runner_call_supervisor_with_fd(&s->steps, request, stream, MOVE_PEER_MS);
}

const struct operation_step source_memory_track = {.begin = track,
						   .what = "cannot track the application's memory"};
