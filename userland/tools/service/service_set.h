/* SPDX-License-Identifier: GPL-2.0 */
/* Turns `netctl service set` into the request of a `service add` with the complete definition. */
#ifndef SSI_SERVICE_SET_H
#define SSI_SERVICE_SET_H

#include "userland/tools/netctl.h"

/*
 * Like service_request_parse(), for the stored service `row` with the changes of the command line. Also adds the fields
 * dry_run and base_env, which has the stored variables that remain.
 */
int service_set_parse(struct netctl *c, json_t *args, json_t *row);

#endif
