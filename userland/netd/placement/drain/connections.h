/* SPDX-License-Identifier: GPL-2.0 */
/* Lists the local connections of applications, both the relayed ones and those within a node (native.h). */
#ifndef SSI_PLACE_CONNECTIONS_H
#define SSI_PLACE_CONNECTIONS_H

#include "userland/netd/streams/held.h"

int connections_start(struct netd *n);
/*
 * Like relay_list_connections(), for one node or for all if `node` is 0. `done` gets the native connections too. A node that
 * does not report those is no error.
 */
void connections_list(struct netd *n, uint32_t node, held_list_fn *done, void *arg);

#endif
