// SPDX-License-Identifier: GPL-2.0
#include "disk_progress.h"

#include <stdio.h>
#include <string.h>
#include <sys/sysmacros.h>

#include "userland/lib/util/cleanup.h"

static FILE *open_attribute(dev_t device, const char *name)
{
	char path[80];

	snprintf(path, sizeof(path), "/sys/dev/block/%u:%u/%s", major(device), minor(device), name);
	return fopen(path, "re");
}

void disk_progress_read(dev_t device, struct disk_progress *out)
{
	_fclose_ FILE *totals = open_attribute(device, "stat"), *pending = open_attribute(device, "inflight");
	unsigned long long discards;
	struct disk_progress p;

	if (!totals || !pending ||
	    fscanf(pending, "%u %u", &p.in_flight[DISK_READS], &p.in_flight[DISK_WRITES]) != 2 ||
	    fscanf(totals, "%llu %*u %*u %*u %llu %*u %llu %*u %*u %*u %*u %llu", &p.completed[DISK_READS],
		   &p.completed[DISK_WRITES], &p.written_sectors, &discards) != 4)
		return;
	p.completed[DISK_WRITES] += discards;
	*out = p;
}

/* A partition has no queue of its own. */
bool disk_is_write_through(dev_t device)
{
	_fclose_ FILE *f = open_attribute(device, "queue/write_cache")
				   ?: open_attribute(device, "../queue/write_cache");
	char mode[32];

	return f && fgets(mode, sizeof(mode), f) && !strcmp(mode, "write through\n");
}
