// SPDX-License-Identifier: GPL-2.0
/* See estimate.h. */
#include "estimate.h"

#include <string.h>

#include "node_speed.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/migration/source/convergence.h"
#include "userland/netd/migration/source/source.h"

#define CONVERGED_BYTES (2 << 20) /* assumed result of a pre-copy that has not run yet */

static struct freeze_time_corrections history; /* of the migrations from this node since netd started */

static struct freeze_time_cpu_and_link_speed own_speed(struct netd *n)
{
	const struct node_info *self = nodes_find_by_number(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID),
							    member_own_node_number(n->member));

	return (struct freeze_time_cpu_and_link_speed){node_measure_cpu_slowness(),
						       self ? node_cluster_link_speed_mbit(self) : 0};
}

json_t *move_estimate_local_speed_json(struct netd *n)
{
	struct freeze_time_cpu_and_link_speed own = own_speed(n);

	return json_pack("{sf si}", "slowness", own.slowness, "link_mbit", (int)own.link_mbit);
}

static uint64_t count(json_t *o, const char *field)
{
	json_int_t n = field_int(o, field);

	return n > 0 ? (uint64_t)n : 0;
}

void move_estimate_set_target_speed_from_reply(struct move_source *s, json_t *speed)
{
	struct freeze_time_cpu_and_link_speed *both = &s->estimate.nodes;
	double slowness = field_number(speed, "slowness");
	unsigned int mbit = (unsigned int)count(speed, "link_mbit");

	*both = own_speed(s->netd);
	if (slowness > 0) /* the dump and the restore take about equally long */
		both->slowness = (both->slowness + slowness) / 2;
	if (mbit && (!both->link_mbit || mbit < both->link_mbit))
		both->link_mbit = mbit;
}

/* Returns the bytes of memory that will be sent during the freeze. */
static uint64_t frozen_memory(const struct move_source *s)
{
	uint64_t left = s->sent.end ? s->sent.left : CONVERGED_BYTES;

	if (s->plan.memory_stream) /* the result of pre-copy includes the untracked memory */
		return left + (s->sent.end ? 0 : DECODE(memory_offer, s->checked.memory_stream).untracked);
	if (!s->checked.tracks ||
	    move_precopy_check_convergence(s->checked.memory, nullptr, 0) != ENOUGH_NOT ||
	    (s->sent.end && !s->sent.rounds))
		return s->checked.memory;
	left += s->checked.frozen_memory; /* CRIU's pre-dumps omit shared memory */
	return left < s->checked.memory ? left : s->checked.memory;
}

/* The supervisor's check predicts the stream's work, and pre-copy measures it. */
static uint64_t examined_data_files(const struct move_source *s, json_t *size)
{
	uint64_t files = s->data.walked ?: count(size, "data_walked");
	json_t *note;
	size_t i;

	json_array_foreach(s->checked.notes, i, note)
	{
		files += count(note, "renames");
	}
	return files;
}

static uint64_t read_data_bytes(const struct move_source *s, json_t *size)
{
	return (s->data.compared ?: count(size, "data_compared")) + s->data.left;
}

#define WORKER_COST 0.1 /* in relation to a process that CRIU migrates */

static struct freeze_time_workload work_of(const struct move_source *s, json_t *size)
{
	const double share = 1 - move_worker_procs_expected_fraction(s) * (1 - WORKER_COST);
	uint64_t frozen = frozen_memory(s);

	return (struct freeze_time_workload){
		.processes = (uint64_t)(share * (double)count(size, "processes")),
		.threads = (uint64_t)(share * (double)count(size, "threads")),
		.mappings = (uint64_t)(share * (double)count(size, "mappings")),
		.memory = frozen + DECODE(footprint, s->checked.footprint).deleted,
		.copied_memory = s->plan.memory_stream ? 0 : s->checked.memory - frozen,
		.connections = count(size, "connections"),
		.fast_path = s->plan.fastpath && strcmp(s->netd->conf.connections, "criu") != 0,
		.descriptors = (uint64_t)(share * (double)count(size, "descriptors")),
		.data_files = examined_data_files(s, size),
		.data_bytes = read_data_bytes(s, size),
		.data_sent = s->data.left,
	};
}

static double freeze_with(const struct move_source *s, uint64_t more_memory)
{
	struct freeze_time_workload work = work_of(s, s->checked.size);

	work.memory += more_memory;
	return freeze_time_estimate(&work, &s->estimate.nodes, &history).ms;
}

/*
 * The shadow's node applies even the pre-copy iteration only in the freeze, so the changes count twice. An ordinary
 * migration sends them once, or less if it throttles the application.
 */
bool move_estimate_favours_full_copy(const struct move_source *s, uint64_t changes)
{
	constexpr double TOLERANCE = 1.2;

	return s->plan.memory_stream && changes > CONVERGED_MAX &&
	       freeze_with(s, 2 * changes) > TOLERANCE * freeze_with(s, changes);
}

static json_t *too_long(const struct freeze_time_prediction *d, uint32_t limit_ms)
{
	static const char *const remedies[FREEZE_TIME_PARTS] = {
		[FREEZE_TIME_BASE] = "raise --max-pause",
		[FREEZE_TIME_PROCESSES] = "raise --max-pause, or try again when the application has fewer "
					  "processes and threads",
		[FREEZE_TIME_MEMORY] =
			"raise --max-pause, or try again when the application uses or changes less memory",
		[FREEZE_TIME_CONNECTIONS] =
			"raise --max-pause, or try again when the application has fewer connections",
		[FREEZE_TIME_FILES] =
			"raise --max-pause, or try again when the application has fewer open or "
			"changing files",
	};
	enum freeze_time_part p = freeze_time_dominant_part(d);

	return answer_blocker(KIND_MAX_PAUSE, "", remedies[p],
			      "the estimated freeze of %.0f ms exceeds the limit of %u ms; the largest "
			      "part is %s, at %.0f ms",
			      d->ms, limit_ms,
			      p == FREEZE_TIME_BASE ? "the fixed cost" : freeze_time_part_name(p),
			      d->part_ms[p]);
}

json_t *move_estimate_refuse_if_over_max_pause(struct move_source *s)
{
	json_t *size = s->checked.size;
	struct freeze_time_workload work = work_of(s, size);
	struct freeze_time_prediction *d = &s->estimate.freeze;
	struct freeze_time_cpu_and_link_speed nodes = s->estimate.nodes;
	const unsigned int mbit = (unsigned int)(s->sent.rate * 8 / 1000000);

	if (mbit && (!nodes.link_mbit || mbit < nodes.link_mbit)) /* pre-copy has measured the real speed */
		nodes.link_mbit = mbit;
	*d = freeze_time_estimate(&work, &nodes, &history);
	return s->max_pause_ms && d->ms > s->max_pause_ms ? too_long(d, s->max_pause_ms) : nullptr;
}

void move_estimate_note_short_timeout(const struct move_source *s)
{
	constexpr double MARGIN = 2; /* for the error of the estimate */
	const uint64_t timeout_ms = count(s->checked.size, "timeout_ms");

	if (timeout_ms && (double)timeout_ms < MARGIN * s->estimate.freeze.ms)
		blockers_add(s->checked.notes,
			     answer_blocker(KIND_CONNECTIONS, "",
					    "raise the program's TCP_USER_TIMEOUT or keepalive interval",
					    "a connection that times out after %llu ms may not survive the "
					    "estimated freeze of %.0f ms",
					    (unsigned long long)timeout_ms, s->estimate.freeze.ms));
}

void move_estimate_add_to_result(const struct move_source *s, json_t *result)
{
	const struct freeze_time_prediction *d = &s->estimate.freeze;
	json_t *parts;

	if (!d->ms)
		return;
	parts = json_object();
	for (enum freeze_time_part p = FREEZE_TIME_BASE; p < FREEZE_TIME_PARTS; p++)
		json_object_set_new(parts, freeze_time_part_name(p),
				    json_integer((json_int_t)(d->part_ms[p] + 0.5)));
	json_object_set_new(result, "link_mbit", json_integer(s->estimate.nodes.link_mbit));
	json_object_update_new(result, json_pack("{sI so ss}", "estimated_ms", (json_int_t)(d->ms + 0.5),
						 "estimated_parts", parts, "dominant",
						 freeze_time_part_name(freeze_time_dominant_part(d))));
}

void move_estimate_learn_from_freeze(const struct move_source *s, double measured_ms)
{
	freeze_time_update_corrections(&history, &s->estimate.freeze, measured_ms);
}
