// SPDX-License-Identifier: GPL-2.0
/* See free_memory.h. */
#include "userland/lib/kernel/free_memory.h"

#include <inttypes.h>
#include <sys/param.h>
#include <unistd.h>

#include "userland/lib/kernel/values.h"
#include "userland/lib/util/array.h"

static uint64_t minus(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

/* ZFS releases its cache on demand, but the kernel does not count it as available. Column 2 is the type. */
static uint64_t zfs_cache(const char *proc)
{
	uint64_t size = 0, least = 0;
	_fclose_ FILE *stats = nullptr;
	char line[PATH_MAX];

	snprintf(line, sizeof(line), "%s/spl/kstat/zfs/arcstats", proc);
	stats = fopen(line, "re");
	while (stats && fgets(line, sizeof(line), stats))
		if (sscanf(line, "size %*d %" SCNu64, &size) != 1)
			sscanf(line, "c_min %*d %" SCNu64, &least);
	return minus(size, least);
}

struct free_memory free_memory_of_node(const char *proc)
{
	const long long kb = value_read("MemAvailable:", -1, "%s/meminfo", proc);

	return (struct free_memory){kb < 0 ? FREE_MEMORY_UNLIMITED : ((uint64_t)kb << 10) + zfs_cache(proc),
				    (uint64_t)value_read("SwapFree:", 0, "%s/meminfo", proc) << 10,
				    (uint64_t)value_read("Shmem:", 0, "%s/meminfo", proc) << 10};
}

uint64_t free_memory_of_cpus(const char *proc)
{
	_fclose_ FILE *zones = nullptr;
	uint64_t pages = 0, count;
	char line[PATH_MAX];

	snprintf(line, sizeof(line), "%s/zoneinfo", proc);
	zones = fopen(line, "re");
	while (zones && fgets(line, sizeof(line), zones))
		if (sscanf(line, " count: %" SCNu64, &count) == 1)
			pages += count;
	return pages * (uint64_t)getpagesize();
}

/* The word "max" reads like a missing file. */
static uint64_t limit_of(const char *dir, const char *name)
{
	return (uint64_t)value_read("", (long long)FREE_MEMORY_UNLIMITED, "%s/memory.%s", dir, name);
}

/* Above memory.high, the kernel kills nothing, but it almost stops all processes of the cgroup. */
uint64_t free_memory_of_cgroup(const char *dir, uint64_t swap)
{
	static const char *const caches[] = {"active_file ", "inactive_file ", "slab_reclaimable "};
	const uint64_t max = limit_of(dir, "max"), high = limit_of(dir, "high");
	uint64_t used, may_swap;

	if (MIN(max, high) == FREE_MEMORY_UNLIMITED)
		return FREE_MEMORY_UNLIMITED;
	used = (uint64_t)value_read("", 0, "%s/memory.current", dir);
	for (size_t i = 0; i < ARRAY_SIZE(caches); i++)
		used = minus(used, (uint64_t)value_read(caches[i], 0, "%s/memory.stat", dir));
	may_swap =
		minus(limit_of(dir, "swap.max"), (uint64_t)value_read("", 0, "%s/memory.swap.current", dir));
	return minus(MIN(max, high), used) + MIN(swap, may_swap);
}
