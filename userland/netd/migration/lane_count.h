/* SPDX-License-Identifier: GPL-2.0 */
/* Chooses the number of lanes for the memory stream. The lower of the two nodes' numbers applies. */
#ifndef SSI_MIGRATION_LANE_COUNT_H
#define SSI_MIGRATION_LANE_COUNT_H

#include <stdint.h>

struct lane_demand {
	uint64_t bytes;
	uint64_t bandwidth; /* in bytes per second, or 0 */
};

unsigned int move_lanes_choose(struct lane_demand demand, int cpus, double load);
/* The same with this node's CPUs and load, unless `setting`, which is bulk_lanes of netd.conf, has a number. */
unsigned int move_lanes_of_node(const char *setting, struct lane_demand demand);

#endif
