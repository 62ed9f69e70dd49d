/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Handlers for the migration and checkpoint requests of lib/proto/supervisor.h, and the hooks that the rest
 * of ssi-run calls.
 */
#ifndef SSI_RUN_MIGRATE_H
#define SSI_RUN_MIGRATE_H

#include "userland/run/app/control.h"
#include "userland/run/app/run.h"

supervisor_op_fn migrate_check, migrate_round, migrate_ready, migrate_dump, migrate_send, migrate_recv,
	migrate_restore, migrate_resume, migrate_thaw, migrate_discard, migrate_stdio, migrate_moved,
	migrate_place, migrate_share, migrate_seal, migrate_load, migrate_memory_track, migrate_memory_round,
	migrate_memory_recv;

supervisor_op_fn migrate_data_send, migrate_data_round, migrate_data_recv, migrate_throttle;

/*
 * Called when a connection from netd closes. Resumes the application if it was frozen only on behalf of
 * that connection.
 */
void migrate_requester_gone(unsigned int conn);

extern const struct migration_hooks migrate_hooks;

#endif
