/* SPDX-License-Identifier: GPL-2.0 */
/* Checks the entries "&PORT/PROTOCOL" of a ckpt_list_target_requirements() list: the sockets that a restore must bind. */
#ifndef SSI_MIGRATION_BOUND_PORTS_H
#define SSI_MIGRATION_BOUND_PORTS_H

#include <jansson.h>

/* Appends a refusal for each port that another program on this node holds. May run in any thread. */
void move_check_port_conflicts(json_t *refusals, json_t *files, const char *app);

#endif
