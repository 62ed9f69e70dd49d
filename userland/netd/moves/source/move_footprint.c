// SPDX-License-Identifier: GPL-2.0
/* See move_footprint.h. */
#include "move_footprint.h"

#include <sys/param.h>

#include "move_source.h"
#include "userland/lib/util/json_fields.h"
#include "userland/netd/apps/app_cgroup.h"
#include "userland/netd/member/member_level.h"
#include "userland/netd/moves/check/capacity.h"

/*
 * An older supervisor counts a shared page for each of its users. A migration that fits must not be refused, so this
 * takes the cgroup's figure, or else the average process.
 */
static struct footprint lower_bound(const struct move_source *s)
{
	const uint64_t processes = (uint64_t)field_int(s->checked.size, "processes");
	const uint64_t bytes = MIN(s->checked.memory,
				   app_cgroup_charged_bytes(s->app) ?: s->checked.memory / MAX(processes, 1));

	return (struct footprint){.resident = bytes, .dumped = bytes};
}

struct footprint move_footprint(const struct move_source *s, bool streams)
{
	struct footprint f = s->checked.footprint ? DECODE(footprint, s->checked.footprint) : lower_bound(s);

	f.untracked = streams ? f.untracked : f.dumped;
	f.tmpfs_data = s->target_memory.tmpfs_data;
	return f;
}

static bool sample(void *arg)
{
	struct move_source *s = arg;

	return !member_node_has_feature_level(s->netd->member, s->dst, LEVEL_0_5) &&
	       step_runner_call_peer(&s->steps, s->dst, "load", json_object(), MOVE_PEER_MS);
}

static bool sampled(void *arg, json_t *answer)
{
	const json_int_t total = field_int(answer, "memory_total"), used = field_int(answer, "memory");
	struct move_source *s = arg;

	s->target_memory.is_sampled = total > 0 && used <= total;
	s->target_memory.available = (uint64_t)(total - used);
	return true;
}

/* The next step reports an unreachable target. */
const struct operation_step source_sample_target = {
	.begin = sample, .done = sampled, .failed = step_ignore_failure};

json_t *move_footprint_check_sample(const struct move_source *s)
{
	json_t *refusals = json_array();

	if (s->target_memory.is_sampled)
		capacity_check_against(capacity_need(move_footprint(s, s->plan.memory_stream), true),
				       s->target_memory.available, refusals);
	return refusals;
}
