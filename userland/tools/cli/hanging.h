/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Find the applications on other nodes that depend on a node that is being drained. These dependencies
 * break when that node reboots.
 */
#ifndef SSI_TOOLS_HANGING_H
#define SSI_TOOLS_HANGING_H

#include "userland/tools/netctl.h"

/*
 * Store a JSON array in *list, which the caller frees. Returns an exit status; on failure, an error is
 * printed and no array is stored. The elements are:
 *
 * {"app","node","kind","program","address","peer_app"}  a connection to a program on `node`, or through `node`
 * {"app","node","kind": "home"}                         the application's home node is `node`
 */
int dependents_find(struct netctl *c, const char *node, json_t **list);
void dependents_print(json_t *list, const char *node);

#endif
