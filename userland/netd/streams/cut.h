/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Reports the live nodes to which this node cannot relay local connections. Such a partial partition costs no lease, and
 * the applications usually keep passing their health checks.
 */
#ifndef SSI_NETD_CUT_H
#define SSI_NETD_CUT_H

#include <jansson.h>
#include <stdint.h>

struct netd;

void relay_cuts_start(struct netd *n);
/* Call with the status of each request that the relay has sent to a node. After an error, the node is probed until it answers. */
void relay_cuts_note_result(struct netd *n, uint32_t node, int status);
void relay_cuts_append_problems(struct netd *n, json_t *problems);

#endif
