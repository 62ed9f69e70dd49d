/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds out which paths of a supervisor's check are on shared storage (apps/data/shared_storage.h). A blocker or loss with
 * the field "unless_shared" is dropped if that path is. The files that the application writes get the verdict in "shared",
 * and so do large read-only files, which then need no digest.
 */
#ifndef SSI_MIGRATION_SHARED_PATHS_H
#define SSI_MIGRATION_SHARED_PATHS_H

#include "userland/lib/proto/messages/message.h"
#include "userland/netd/apps/operations/steps.h"

/* The step of a migration or a shadow. It follows the check on the source. */
extern const struct operation_step source_shared_paths;

/* Hides the losses without a verdict until the next probe, from a caller that judges the others first. */
void move_shared_paths_defer(const struct check_reply *checked);
/* The two halves of such a step. A checkpoint has no target, so it passes the node 0. */
bool move_shared_paths_prove(struct step_runner *steps, uint32_t node, const struct check_reply *checked);
void move_shared_paths_apply(const struct check_reply *checked, json_t *verdicts, bool is_checkpoint);
/* Applies the verdicts to a later list of blockers or losses. */
void move_shared_paths_drop(const struct check_reply *checked, json_t *list);

#endif
