/* SPDX-License-Identifier: GPL-2.0 */
/* The `moves` command, and the format in which it and the "move" event show a migration. */
#ifndef SSI_MIGRATION_LIST_CMD_H
#define SSI_MIGRATION_LIST_CMD_H

#include "migration_int.h"

const char *move_step_name(unsigned int step);
/* Returns a new object that describes the migration record of `app`. */
json_t *move_list_record_to_json(struct netd *n, const char *app, const struct migration_record *m);
/* Registers the command. Returns 0 or -errno. */
int move_list_register_command(struct netd *n);

#endif
