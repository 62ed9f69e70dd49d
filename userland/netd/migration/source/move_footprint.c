// SPDX-License-Identifier: GPL-2.0
/* See move_footprint.h. */
#include "move_footprint.h"

#include <sys/param.h>

#include "move_source.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/supervisor/app_cgroup.h"

/*
 * An older supervisor counts a shared page for each of its users. A migration that fits must not be refused, so this
 * takes the cgroup's figure, or else the average process.
 */
static struct footprint lower_bound(const struct move_source *s)
{
	const uint64_t processes = (uint64_t)field_int(s->checked.size, "processes");
	const uint64_t bytes = MIN(s->checked.memory,
				   app_cgroup_charged_bytes(s->app) ?: s->checked.memory / MAX(processes, 1));

	return (struct footprint){.resident = bytes, .dumped = bytes};
}

struct footprint move_footprint(const struct move_source *s, bool streams)
{
	struct footprint f = s->checked.footprint ? DECODE(footprint, s->checked.footprint) : lower_bound(s);

	f.untracked = streams ? f.untracked : f.dumped;
	f.tmpfs_data = s->target_tmpfs_data;
	return f;
}
