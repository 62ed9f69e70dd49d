/* SPDX-License-Identifier: GPL-2.0 */
/* Finds the local connections that would break if a node stopped. Command: drain-needs. */
#ifndef SSI_PLACE_NEEDS_H
#define SSI_PLACE_NEEDS_H

#include "userland/netd/streams/held.h"

void needs_start(struct netd *n);
/*
 * `done` gets {"app","node","kind","program","address","peer_app","reason","remedy"} for each connection that leads from
 * another node to `node` or through it, except those to per-node services. `leaving` is NULL, or an object whose keys are
 * the applications that are assumed to have left the node, and whose values are their targets.
 */
void needs_list(struct netd *n, uint32_t node, json_t *leaving, held_list_fn *done, void *arg);

#endif
