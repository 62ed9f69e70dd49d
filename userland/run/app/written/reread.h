/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Records the configuration files that a service reads again and again. After a migration it would read the target's
 * without being asked to. A file that it reads only at its start or for a reload is meant to be that of its node.
 */
#ifndef SSI_RUN_REREAD_H
#define SSI_RUN_REREAD_H

#include <jansson.h>

/* Call before the program starts or is restored. */
void reread_begin(void);
/* Adds the entries "<PATH" to a ckpt_list_target_requirements() list, or a loss if the record is incomplete. */
void reread_add_requirements(json_t *files, json_t *notes);

#endif
