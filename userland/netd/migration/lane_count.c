// SPDX-License-Identifier: GPL-2.0
/* See lane_count.h. */
#include "lane_count.h"

#include <stdlib.h>
#include <sys/param.h>
#include <sys/sysinfo.h>

#include "userland/lib/proto/relay/lane_set.h"

#define LANE_BYTES (64 << 20)  /* a further lane saves too little time for less memory */
#define LANE_RATE  (256 << 20) /* bytes per second that even a slow CPU sends */
#define BUSY_LANES 2	       /* an application must be able to leave an overloaded node */

/* The lanes take idle CPUs, and always leave half of all CPUs to the applications. */
unsigned int move_lanes_choose(struct lane_demand demand, int cpus, double load)
{
	const int idle = MAX((int)(cpus - load), BUSY_LANES);
	uint64_t lanes = (uint64_t)MIN(idle, cpus / 2);

	lanes = MIN(lanes, demand.bytes / LANE_BYTES);
	if (demand.bandwidth)
		lanes = MIN(lanes, demand.bandwidth / LANE_RATE + 1);
	return (unsigned int)MIN(lanes, LANES_MAX) ?: 1;
}

unsigned int move_lanes_of_node(const char *setting, struct lane_demand demand)
{
	double load = 0;

	getloadavg(&load, 1);
	return (unsigned int)atoi(setting) ?: move_lanes_choose(demand, get_nprocs(), load);
}
