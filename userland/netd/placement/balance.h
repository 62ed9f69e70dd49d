/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The balancer and the `balance` command. Both run on the leader. In a cycle, the leader samples the nodes,
 * gets migrations from the policy or the planner, checks each with a dry run, and performs it.
 */
#ifndef SSI_PLACE_BALANCE_H
#define SSI_PLACE_BALANCE_H

#include <jansson.h>

struct netd;

int balance_start(struct netd *n);

/* Returns the migration that the balancer recommends, {"app","from","to"}, or NULL. Works on every node. */
json_t *balance_advice(struct netd *n);

#endif
