/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_PLACE_MIGRATE_AUTO_H
#define SSI_PLACE_MIGRATE_AUTO_H

struct netd;

/* Extends the `migrate` command with the node "auto". Call it after moves_subsystem_start(). */
void migrate_register_auto_target_command(struct netd *n);

#endif
