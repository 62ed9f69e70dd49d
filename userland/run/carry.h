/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Handlers for the migration and checkpoint requests of lib/keeper.h, and the hooks that the rest of
 * ssi-run calls.
 */
#ifndef SSI_RUN_CARRY_H
#define SSI_RUN_CARRY_H

#include "userland/run/keeper.h"

keeper_op_fn carry_check, carry_round, carry_ready, carry_dump, carry_send, carry_recv, carry_restore,
	carry_resume, carry_thaw, carry_discard, carry_stdio, carry_moved, carry_place, carry_share,
	carry_seal, carry_load;

/*
 * Called when a connection from netd closes. Resumes the application if it was frozen only on behalf of
 * that connection.
 */
void carry_asker_gone(unsigned int conn);
/* Removes the images and stops the workers when the application or the supervisor exits. */
void carry_ended(void);
/* Called if the first process of a restored application exits before CRIU has reported that it runs. */
void carry_ended_early(int status);

/* Returns true if the current freeze is for a checkpoint and not for a migration. */
bool carry_saves(void);
/*
 * Returns true while the application is being migrated back to this foreground supervisor. It is frozen
 * then, so the caller must not block.
 */
bool carry_comes_home(void);

#endif
