/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The `freeze` and `thaw` commands, which suspend and resume an application in place. The supervisor does
 * the work; the `apps` table only records the state (APP_FROZEN).
 */
#ifndef SSI_FREEZE_CMD_H
#define SSI_FREEZE_CMD_H

struct netd;

int freeze_thaw_commands_register(struct netd *n);
/* Update APP_FROZEN to match the state reported by the supervisor of the local application `name`. */
void freeze_sync_state_from_supervisor(struct netd *n, const char *name);

#endif
