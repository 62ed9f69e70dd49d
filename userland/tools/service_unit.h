/* SPDX-License-Identifier: GPL-2.0 */
/* `netctl service add --unit`. These functions return 0, or an exit status after printing an error. */
#ifndef SSI_SERVICE_UNIT_H
#define SSI_SERVICE_UNIT_H

#include "userland/tools/netctl.h"

/* Sets the field "unit" of the definition (lib/proto/service.h). */
int service_unit_read(struct netctl *c, const char *unit, json_t *definition);
/*
 * Checks the nodes that may run the service, and creates the state directories of a new one. `nodes` is the value
 * of --nodes, or "".
 */
int service_unit_take(struct netctl *c, json_t *definition, const char *nodes, bool is_new);

#endif
