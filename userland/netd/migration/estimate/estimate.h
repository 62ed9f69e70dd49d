/* SPDX-License-Identifier: GPL-2.0 */
/* Applies the model in freeze_time.h to one migration: the estimate in its result, and --max-pause. */
#ifndef SSI_MIGRATION_ESTIMATE_H
#define SSI_MIGRATION_ESTIMATE_H

#include <jansson.h>

#include "freeze_time.h"

struct move_source;
struct netd;

struct move_freeze_estimate {
	struct freeze_time_cpu_and_link_speed nodes;
	struct freeze_time_prediction freeze; /* zero until the target has replied */
};

/* Returns this node's speed, for the target's reply to the checks. */
json_t *move_estimate_local_speed_json(struct netd *n);
/* Takes the target's speed from that reply. */
void move_estimate_set_target_speed_from_reply(struct move_source *s, json_t *speed);
/*
 * Estimates the freeze from what is known so far. Returns a blocker if that exceeds the migration's limit,
 * otherwise NULL.
 */
json_t *move_estimate_refuse_if_over_max_pause(struct move_source *s);
/*
 * Returns true if a migration onto the shadow would freeze the application clearly longer than an ordinary one. `changes`
 * are the bytes that the application changes during one pass of the shadow's rounds.
 */
bool move_estimate_favours_full_copy(const struct move_source *s, uint64_t changes);
/* Adds a loss if a connection of the application could time out within that estimate. */
void move_estimate_note_short_timeout(const struct move_source *s);
/* Adds the fields estimated_ms, estimated_parts and dominant to a result. */
void move_estimate_add_to_result(const struct move_source *s, json_t *result);
/* Improves later estimates with the freeze of a completed migration. */
void move_estimate_learn_from_freeze(const struct move_source *s, double measured_ms);

#endif
