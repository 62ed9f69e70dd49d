/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Handlers for the migration and checkpoint requests of lib/proto/supervisor.h, and the hooks that the rest of
 * ssi-run calls.
 */
#ifndef SSI_RUN_MIGRATE_H
#define SSI_RUN_MIGRATE_H

#include "userland/run/control.h"

supervisor_op_fn migrate_check, migrate_round, migrate_ready, migrate_dump, migrate_send, migrate_recv,
	migrate_restore, migrate_resume, migrate_thaw, migrate_discard, migrate_stdio, migrate_moved,
	migrate_place, migrate_share, migrate_seal, migrate_load;

/*
 * Called when a connection from netd closes. Resumes the application if it was frozen only on behalf of
 * that connection.
 */
void migrate_requester_gone(unsigned int conn);
/* Removes the images and stops the workers when the application or the supervisor exits. */
void migrate_ended(void);
/* Called if the first process of a restored application exits before CRIU has reported that it runs. */
void migrate_ended_early(int status);

/* Returns true if the current freeze is for a checkpoint and not for a migration. */
bool migrate_saves(void);
/*
 * Returns true while the application is being migrated back to this foreground supervisor. It is frozen
 * then, so the caller must not block.
 */
bool migrate_is_returning(void);

#endif
