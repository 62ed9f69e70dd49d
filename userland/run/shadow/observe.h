/* SPDX-License-Identifier: GPL-2.0 */
/* Examines the application and the workers for rounds.c. These functions change nothing. */
#ifndef SSI_RUN_SHADOW_OBSERVE_H
#define SSI_RUN_SHADOW_OBSERVE_H

#include "userland/lib/proto/messages/message.h"

/* These return the reason to skip a round, or NULL. The first is cheap, and the second is a full check. */
const char *observe_obstacle(void);
const char *observe_blocker(const struct migration_plan *plan, bool with_transient);
/* Returns the reason not to freeze the application at this moment, or NULL. */
const char *observe_harm(void);
/* Returns the reason why the application could not resume without its sessions, or NULL. */
const char *observe_sessions(void);
/* Returns true if a health check or another worker than a session runs in the application's namespaces. */
bool observe_has_worker(void);
/* Returns the recv_request for a new epoch, and removes from `plan` what cannot be used. */
json_t *observe_epoch(struct migration_plan *plan);
/* Returns false if a CRIU that was started with these hints could not restore the application. */
bool observe_hints_fit(const struct restore_hints *hints);
/* Returns the mapped program files as the keys of an object. */
json_t *observe_program_files(void);
uint64_t observe_memory(void);
/* Returns a number that changes as long as a dump makes progress. */
uint64_t observe_work(void);

#endif
