/* SPDX-License-Identifier: GPL-2.0 */
/* The functions of the migration code that the rest of ssi-run calls. */
#ifndef SSI_RUN_MIGRATE_H
#define SSI_RUN_MIGRATE_H

#include "userland/run/app/ops.h"
#include "userland/run/app/run.h"

/* Refuses `rq` and returns true if another step of a migration or checkpoint is in progress. */
bool migrate_refuses_step(struct supervisor_request rq);

/*
 * Called when a connection from netd closes. Resumes the application if it was frozen only on behalf of
 * that connection.
 */
void migrate_requester_gone(unsigned int conn);
/* Answers `rq` like the `restore` of a takeover. Returns false if that has not begun, or has failed. */
bool migrate_rejoin_restore(struct supervisor_request rq);

extern const struct migration_hooks migrate_hooks;

#endif
