/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The `drain` and `resume` commands. Draining a node (member_drain.h) migrates its applications away one at
 * a time.
 */
#ifndef SSI_DRAIN_H
#define SSI_DRAIN_H

#include <jansson.h>
#include <stdint.h>

struct ctl_request;
struct netd;

int drain_start(struct netd *n);
/* Returns true while this node executes a `drain` command, for whichever node. */
bool drain_in_progress(void);
/* Returns the node named in the request, by default this node. Returns 0 after failing the request. */
uint32_t drain_node_arg(struct netd *n, struct ctl_request *r, json_t *args);

#endif
