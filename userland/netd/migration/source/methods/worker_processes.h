/* SPDX-License-Identifier: GPL-2.0 */
/* Decides whether a migration takes worker processes from CRIU (ckpt/workers/workers.h), and reports the result. */
#ifndef SSI_MIGRATION_WORKER_PROCESSES_H
#define SSI_MIGRATION_WORKER_PROCESSES_H

#include <jansson.h>

struct move_source;
struct prepare_reply;

struct move_worker_procs_bypass_decision {
	const char *
		why; /* if they are not used: a static text, or NULL if the supervisor's check has the reason */
};

/* Returns the target's part of the agreement. `format` is that of its supervisor. */
json_t *move_worker_procs_target_support_json(int format);

/* Returns true if the supervisor's check must look for workers. */
bool move_worker_procs_detection_is_needed(struct move_source *s);
/* Call after move_memory_stream_decide_use(). */
void move_worker_procs_decide_criu_bypass(struct move_source *s, const struct prepare_reply *target);
/* For a shadow: considers only the settings and the two nodes. */
void move_worker_procs_permit(struct move_source *s, const struct prepare_reply *target);
/* Call for a rollback. Returns true if the next attempt, which then has no workers, may succeed. */
bool move_worker_procs_disable_for_retry(struct move_source *s);
/* Returns the share of the processes that the check expects to be workers. */
double move_worker_procs_expected_fraction(const struct move_source *s);
/* Adds the field "workers" to the result of a migration or a dry run. */
void move_worker_procs_add_to_result(const struct move_source *s, json_t *result);

#endif
