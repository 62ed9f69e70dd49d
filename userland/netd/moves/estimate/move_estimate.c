// SPDX-License-Identifier: GPL-2.0
/* See move_estimate.h. */
#include "move_estimate.h"

#include <string.h>

#include "node_speed.h"
#include "userland/lib/util/json_fields.h"
#include "userland/netd/member/member.h"
#include "userland/netd/moves/move_converge.h"
#include "userland/netd/moves/move_source.h"

#define CONVERGED_BYTES (2 << 20) /* assumed result of a pre-copy that has not run yet */

static struct downtime_history history; /* of the migrations from this node since netd started */

static struct downtime_nodes own_speed(struct netd *n)
{
	const struct node_info *self =
		nodes_get(kddm_set_by_id(n->kddm, NODES_TYPE_ID), member_self(n->member));

	return (struct downtime_nodes){node_slowness(), self ? node_link_mbit(self->mac) : 0};
}

json_t *move_estimate_speed(struct netd *n)
{
	struct downtime_nodes own = own_speed(n);

	return json_pack("{sf si}", "slowness", own.slowness, "link_mbit", (int)own.link_mbit);
}

static uint64_t count(json_t *o, const char *field)
{
	json_int_t n = field_int(o, field);

	return n > 0 ? (uint64_t)n : 0;
}

void move_estimate_begin(struct move_source *s, json_t *speed)
{
	struct downtime_nodes *both = &s->estimate.nodes;
	double slowness = field_number(speed, "slowness");
	unsigned int mbit = (unsigned int)count(speed, "link_mbit");

	*both = own_speed(s->netd);
	if (slowness > 0) /* the dump and the restore take about equally long */
		both->slowness = (both->slowness + slowness) / 2;
	if (mbit && (!both->link_mbit || mbit < both->link_mbit))
		both->link_mbit = mbit;
}

/* Returns the bytes of memory that will be sent during the downtime. */
static uint64_t frozen_memory(const struct move_source *s)
{
	uint64_t left = s->sent.end ? s->sent.left : CONVERGED_BYTES;

	if (!s->tracks || move_converge(s->memory, NULL, 0) != ENOUGH_NOT || (s->sent.end && !s->sent.rounds))
		return s->memory;
	return left < s->memory ? left : s->memory;
}

static struct downtime_work work_of(const struct move_source *s, json_t *size)
{
	uint64_t frozen = frozen_memory(s);

	return (struct downtime_work){
		.processes = count(size, "processes"),
		.threads = count(size, "threads"),
		.mappings = count(size, "mappings"),
		.memory = frozen,
		.copied_memory = s->memory - frozen,
		.connections = count(size, "connections"),
		.fast_path = field_true(s->checked, "fastpath") &&
			     strcmp(s->netd->conf.connections, "criu") != 0,
		.descriptors = count(size, "descriptors"),
		.data_files = count(size, "data_files"),
		.data_bytes = count(size, "data_bytes"),
	};
}

static json_t *blocker(json_t *reason, const char *remedy)
{
	return json_pack("{so si ss si ss}", "reason", reason, "fd", -1, "path", "", "pid", 0, "remedy",
			 remedy);
}

static json_t *too_long(const struct downtime *d, uint32_t limit_ms)
{
	static const char *const remedies[DOWNTIME_PARTS] = {
		[DOWNTIME_BASE] = "raise --max-pause",
		[DOWNTIME_PROCESSES] = "raise --max-pause, or try again when the application has fewer "
				       "processes and threads",
		[DOWNTIME_MEMORY] =
			"raise --max-pause, or try again when the application uses or changes less memory",
		[DOWNTIME_CONNECTIONS] =
			"raise --max-pause, or try again when the application has fewer connections",
		[DOWNTIME_FILES] = "raise --max-pause, or try again when the application has fewer open or "
				   "changing files",
	};
	enum downtime_part p = downtime_dominant(d);

	return blocker(
		json_sprintf("the estimated downtime of %.0f ms exceeds the limit of %u ms; the largest "
			     "part is %s, at %.0f ms",
			     d->ms, limit_ms, p == DOWNTIME_BASE ? "the fixed cost" : downtime_part_name(p),
			     d->part_ms[p]),
		remedies[p]);
}

json_t *move_estimate_check(struct move_source *s)
{
	json_t *size = json_object_get(s->checked, "size");
	struct downtime_work work = work_of(s, size);
	struct downtime *d = &s->estimate.downtime;

	if (size)
		*d = downtime_estimate(&work, &s->estimate.nodes, &history);
	if (!s->max_pause_ms)
		return NULL;
	if (!size)
		return blocker(json_string(
				       "the downtime cannot be estimated, because the supervisor is from an "
				       "older release"),
			       "migrate it once without --max-pause");
	return d->ms > s->max_pause_ms ? too_long(d, s->max_pause_ms) : NULL;
}

void move_estimate_show(const struct move_source *s, json_t *result)
{
	const struct downtime *d = &s->estimate.downtime;
	json_t *parts;

	if (!d->ms)
		return;
	parts = json_object();
	for (enum downtime_part p = DOWNTIME_BASE; p < DOWNTIME_PARTS; p++)
		json_object_set_new(parts, downtime_part_name(p),
				    json_integer((json_int_t)(d->part_ms[p] + 0.5)));
	json_object_update_new(result, json_pack("{sI so ss}", "estimated_ms", (json_int_t)(d->ms + 0.5),
						 "estimated_parts", parts, "dominant",
						 downtime_part_name(downtime_dominant(d))));
}

void move_estimate_learn(const struct move_source *s, double measured_ms)
{
	downtime_learn(&history, &s->estimate.downtime, measured_ms);
}
