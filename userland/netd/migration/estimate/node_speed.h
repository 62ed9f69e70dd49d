/* SPDX-License-Identifier: GPL-2.0 */
/* Measures how fast this node is, so that even its first migration has a usable estimate of the freeze. */
#ifndef SSI_NODE_SPEED_H
#define SSI_NODE_SPEED_H

#include "userland/netd/tables/engine/nodes.h"

/*
 * Returns the CPU time of a fixed sample of kernel work, relative to the reference machine of freeze_time.c.
 * The first call measures it, which takes a few milliseconds.
 */
double node_measure_cpu_slowness(void);
/* Returns the speed of the interface with the cluster address in Mbit/s, or 0 if it does not report one. */
unsigned int node_cluster_link_speed_mbit(const struct node_info *self);

#endif
