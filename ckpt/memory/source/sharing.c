// SPDX-License-Identifier: GPL-2.0
/* See sharing.h. */
#include "ckpt/memory/source/sharing.h"

#include <inttypes.h>
#include <sys/param.h>

#include "ckpt/memory/target/plan.h"
#include "ckpt/memory/source/protect.h"
#include "ckpt/proc/fds.h"
#include "userland/lib/util/cleanup.h"

#define ENTRY_PRESENT	(1ULL << 63)
#define ENTRY_FRAME	(3ULL << 62 | ((1ULL << 55) - 1)) /* or the place in the swap area */
#define ENTRY_EXCLUSIVE (1ULL << 56)
#define ENTRIES_AT_ONCE 512

uint64_t memory_anonymous_bytes(pid_t pid)
{
	_procfs_ struct procfs status = procfs_open(pid, "status");
	uint64_t resident = 0, swapped = 0;

	while (procfs_next_line(&status) && sscanf(status.line, "VmSwap: %" SCNu64, &swapped) != 1)
		sscanf(status.line, "RssAnon: %" SCNu64, &resident);
	return (resident + swapped) << 10;
}

uint64_t memory_proportional_bytes(pid_t pid)
{
	_procfs_ struct procfs rollup = procfs_open(pid, "smaps_rollup");
	uint64_t resident = 0, swapped = 0;

	while (procfs_next_line(&rollup) && sscanf(rollup.line, "SwapPss: %" SCNu64, &swapped) != 1)
		sscanf(rollup.line, "Pss_Anon: %" SCNu64, &resident);
	return (resident + swapped) << 10;
}

struct comparison {
	int own, parent; /* their pagemaps */
	struct memory_sharing found;
};

static size_t read_entries(int pagemap, uint64_t page, size_t n, uint64_t *entry)
{
	const ssize_t size = pread(pagemap, entry, n * sizeof(*entry), (off_t)(page * sizeof(*entry)));

	return size > 0 ? (size_t)size / sizeof(*entry) : 0;
}

static void compare_region(void *arg, const struct page_region *region)
{
	uint64_t own[ENTRIES_AT_ONCE], parent[ENTRIES_AT_ONCE];
	const uint64_t end = region->end / MEMORY_PAGE;
	struct comparison *c = arg;

	for (uint64_t page = region->start / MEMORY_PAGE; page < end; page += ENTRIES_AT_ONCE) {
		const size_t n = read_entries(c->own, page, MIN(end - page, ENTRIES_AT_ONCE), own);
		const size_t in_parent = read_entries(c->parent, page, n, parent);

		for (size_t i = 0; i < n; i++) {
			if (i < in_parent && !((own[i] ^ parent[i]) & ENTRY_FRAME))
				continue;
			c->found.own += MEMORY_PAGE;
			if (own[i] & ENTRY_PRESENT && !(own[i] & ENTRY_EXCLUSIVE))
				c->found.with_others += MEMORY_PAGE;
		}
	}
}

struct memory_sharing memory_sharing_with(pid_t pid, pid_t parent)
{
	const struct pm_scan_arg anonymous = {.category_inverted = PAGE_IS_FILE | PAGE_IS_PFNZERO,
					      .category_mask = PAGE_IS_FILE | PAGE_IS_PFNZERO,
					      .category_anyof_mask = PAGE_EXISTS,
					      .return_mask = PAGE_IS_FILE};
	_close_ int own = pagemap_open(pid), theirs = pagemap_open(parent);
	_procfs_ struct procfs maps = fds_open_maps(pid);
	const uint64_t all = memory_anonymous_bytes(pid);
	struct comparison c = {own, theirs};
	struct procfs_map map;

	/* The code of programs has hardly any anonymous pages, and [vsyscall] cannot be scanned. */
	while (procfs_next_map(&maps, &map))
		if (map.perms[3] == 'p' && (map.perms[1] == 'w' || (!map.inode && *map.path != '[')) &&
		    pagemap_scan(own, map.start, map.end, anonymous, compare_region, &c) < 0)
			return (struct memory_sharing){.own = memory_proportional_bytes(pid)};
	/* The scan also finds guard pages and the pages of hugetlbfs. */
	return (struct memory_sharing){MIN(c.found.own, all), MIN(c.found.with_others, all)};
}
