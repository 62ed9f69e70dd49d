/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps the files that arrive on a node as private as their parent directories have kept them. The source's netd adds the
 * entries "#<PATH" to a ckpt_list_target_requirements() list, which thus also covers supervisors of older releases. An entry
 * is a description of lib/appfiles/parents.h with these further fields:
 *
 *   "restored"  The restore creates the missing directories, because it may have to remove them again.
 *   "creates"   The target creates them once its check has passed.
 */
#ifndef SSI_MIGRATION_PRIVATE_PATHS_H
#define SSI_MIGRATION_PRIVATE_PATHS_H

#include <jansson.h>

/* On the source, selects the paths that the application fills. `desc` is the supervisor's hello. */
json_t *move_private_paths_select(json_t *files, json_t *desc, bool creates);
/* Adds the entries for that selection to `files`, in a worker thread. Returns 0, or -E2BIG if no request could hold them. */
int move_private_paths_describe(json_t *selected, json_t *files);

/* On the target, in a worker thread. Call it after the other checks, because a refusal must leave no directory behind. */
void move_private_paths_provide(json_t *refusals, json_t *files, const char *app);

#endif
