// SPDX-License-Identifier: GPL-2.0
#include "conflicts.h"

#define SEE_MOVES	 "`netctl moves` shows the progress"
#define AWAIT_CHECKPOINT "wait for the checkpoint to finish"

/* Scripts depend on the kinds, which is why one obstacle can have two errors. */
static const struct app_conflict
	examined = {KIND_BUSY, "a dry run is examining the application", "try again in a moment",
		    .is_busy = true},
	migrating = {KIND_FAILED, "the application is being migrated", SEE_MOVES},
	migrating_again = {KIND_IN_PROGRESS, "the application is already being migrated", SEE_MOVES,
			   .is_busy = true},
	starting = {KIND_BUSY, "the application is still starting", "try again when it is running"},
	frozen = {KIND_FAILED, "the application is frozen", "run `netctl thaw` first"},
	dumping = {KIND_IN_PROGRESS, "the application is being checkpointed", AWAIT_CHECKPOINT},
	dumping_busy = {KIND_IN_PROGRESS, "the application is being checkpointed", AWAIT_CHECKPOINT,
			.is_busy = true},
	dumping_again = {KIND_IN_PROGRESS, "another checkpoint of the application is in progress",
			 "wait for that checkpoint to finish"},
	restoring = {KIND_FAILED, "is already being restored", "wait for that restore to finish",
		     .follows_name = true};

/* A row is the new operation, and a column is the running one. An empty cell admits the new operation. */
/* clang-format off */
static const struct app_conflict *const matrix[APP_OP_KINDS][APP_OP_KINDS] = {
	/*                        dry run    migration         start      freeze   checkpoint      restore     takeover */
	[APP_OP_DRY_RUN]      = { &examined, &migrating_again, &starting, &frozen, &dumping_busy,  nullptr,       nullptr },
	[APP_OP_MIGRATION]    = { &examined, &migrating_again, &starting, &frozen, &dumping_busy,  nullptr,       nullptr },
	[APP_OP_START]        = { nullptr }, /* the claim of the name decides; see apps_rules.h */
	[APP_OP_FREEZE]       = { nullptr,      &migrating,       &starting, nullptr,    &dumping,       nullptr,       nullptr },
	[APP_OP_CHECKPOINT]   = { nullptr,      &migrating,       &starting, &frozen, &dumping_again, nullptr,       nullptr },
	[APP_OP_RESTORE]      = { nullptr,      nullptr,             nullptr,      nullptr,    nullptr,           &restoring, nullptr },
	[APP_OP_TAKEOVER]     = { nullptr,      nullptr,             nullptr,      nullptr,    nullptr,           &restoring, &restoring },
	[APP_OP_SHADOW_SETUP] = { nullptr,      &migrating,       nullptr,      nullptr,    &dumping,       nullptr,       nullptr },
};
/* clang-format on */

unsigned int app_operations_in_tables(const struct app_status *s)
{
	return (s->migration_step ? APP_OP_BIT(APP_OP_MIGRATION) : 0) |
	       (s->holds_name && !app_status_is_steady(s) ? APP_OP_BIT(APP_OP_START) : 0) |
	       (s->state == APP_IS_FROZEN ? APP_OP_BIT(APP_OP_FREEZE) : 0);
}

const struct app_conflict *app_conflict_find(enum app_operation_kind wanted, unsigned int running)
{
	for (int other = 0; other < APP_OP_KINDS; other++)
		if (running & APP_OP_BIT(other) && matrix[wanted][other])
			return matrix[wanted][other];
	return nullptr;
}
