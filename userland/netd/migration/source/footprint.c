// SPDX-License-Identifier: GPL-2.0
/* See footprint.h. */
#include "footprint.h"

#include "source.h"

struct footprint move_footprint(const struct move_source *s, bool streams)
{
	struct footprint f = DECODE(footprint, s->checked.footprint);

	f.untracked = streams ? f.untracked : f.dumped;
	f.tmpfs_data = s->target_tmpfs_data;
	return f;
}
