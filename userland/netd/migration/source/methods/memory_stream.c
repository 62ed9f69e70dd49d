// SPDX-License-Identifier: GPL-2.0
/* The source's steps that set up the memory stream; see memory_stream.h. precopy.c runs its rounds. */
#include "memory_stream.h"

#include <string.h>
#include <sys/param.h>

#include "userland/netd/migration/check/requirements.h"
#include "userland/netd/migration/lane_count.h"
#include "userland/netd/migration/source/source.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/membership/member.h"

enum { MEMORY_AUTO, MEMORY_CRIU }; /* the values of the setting `memory` */

bool move_memory_permits_stream(const struct move_source *s)
{
	return member_get_setting_uint(s->netd->member, "memory") == MEMORY_AUTO;
}

bool move_memory_wants_stream(const struct move_source *s)
{
	return s->checked.memory_stream && move_memory_permits_stream(s);
}

void move_memory_stream_decide_use(struct move_source *s, const struct prepare_reply *target)
{
	const unsigned int lanes = move_lanes_of_node(s->netd->conf.bulk_lanes,
						      (struct lane_demand){s->checked.memory, s->bandwidth});

	s->lanes.wanted = MIN(lanes, target->memory_lanes);
	s->plan.memory_stream = move_memory_wants_stream(s);
}

static void open_next_lane(struct move_source *s);

static void lane_opened(void *arg, int status, int fd)
{
	struct move_source *s = arg;

	status = status ?: lane_set_put(&s->lanes.opened, s->lanes.opened.count, fd);
	if (!status && s->lanes.opened.count < s->lanes.wanted && !move_source_must_stop_steps(s))
		open_next_lane(s);
	else
		step_runner_deliver_reply(&s->steps, status, nullptr, nullptr);
}

static void open_next_lane(struct move_source *s)
{
	json_auto_t *hello = ENCODE(lane_hello, .move = {s->app, s->id}, .lane = s->lanes.opened.count,
				    .handed = true, .patient = true);

	move_bulk_open_stream(s->netd, &s->bulk, s->dst, move_lane_call.name, hello, lane_opened, s);
}

static bool open_lanes(void *arg)
{
	struct move_source *s = arg;

	if (!s->plan.memory_stream || s->onto.id || pace_limiter_fd(s->bulk.pace) < 0)
		s->lanes.wanted = 0;
	if (!s->lanes.wanted)
		return false;
	open_next_lane(s);
	return true;
}

const struct operation_step source_memory_lanes = {.begin = open_lanes,
						   .what = "cannot open a stream to the target node"};

void move_memory_record_lanes(struct move_source *s, unsigned int used)
{
	s->lanes.used = used;
	if (s->lanes.wanted && !used)
		move_check_add(s->checked.notes, KIND_DURATION, "",
			       "reinstall netssi and OpenSSL on the target node, or raise the limit on tasks",
			       "netd relayed the memory, which is slower, because the lanes could not load "
			       "their cipher or start their threads");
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
	stream = lane_set_pack(&s->lanes.opened, stream, pace_limiter_fd(s->bulk.pace));
	s->to_undo = true;
	return step_runner_call_supervisor_with_fd(&s->steps, REQUEST(memory_track, .plan = s->plan), stream,
						   MOVE_PEER_MS);
}

const struct operation_step source_memory_track = {.begin = track,
						   .what = "cannot track the application's memory"};
