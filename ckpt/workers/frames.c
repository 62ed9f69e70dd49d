// SPDX-License-Identifier: GPL-2.0
/* See frames.h. */
#include "ckpt/workers/frames.h"

#include <string.h>

#include "ckpt/memory/protect.h"
#include "ckpt/memory/stream.h"
#include "userland/lib/util/cleanup.h"

#define ENTRY_FRAME	(3ULL << 62 | ((1ULL << 55) - 1)) /* or the place in the swap area */
#define ENTRY_EXCLUSIVE (1ULL << 56)
#define ENTRY_SWAPPED	(1ULL << 62)
#define ENTRIES_AT_ONCE 512

struct frame_listing {
	struct anon_pagemap *frames;
	int pagemap;
	bool has_failed;
};

static void list_region(void *arg, const struct page_region *region)
{
	struct frame_listing *l = arg;
	uint64_t entry[ENTRIES_AT_ONCE] = {0};

	for (uint64_t page = region->start / MEMORY_PAGE, end = region->end / MEMORY_PAGE; page < end;) {
		const size_t n = end - page < ENTRIES_AT_ONCE ? end - page : ENTRIES_AT_ONCE,
			     size = n * sizeof(*entry);

		l->has_failed |= pread(l->pagemap, entry, size, (off_t)(page * sizeof(*entry))) !=
				 (ssize_t)size;
		for (size_t i = 0; i < n; i++)
			vector_push(l->frames->all,
				    (struct anon_pagemap_entry){page++ * MEMORY_PAGE, entry[i]});
	}
}

/* The kernel may discard the pages of a droppable mapping at any time, so they are not migrated. */
static bool has_anonymous_pages(const struct worker_vma *v)
{
	return v->has_pages && !(v->flags & (VMA_SHARED | VMA_DROPPABLE));
}

bool worker_read_anon_pagemap(struct anon_pagemap *frames, pid_t pid, const struct worker_process_snapshot *s)
{
	const struct pm_scan_arg anonymous = {.category_inverted = PAGE_IS_FILE | PAGE_IS_PFNZERO,
					      .category_mask = PAGE_IS_FILE | PAGE_IS_PFNZERO,
					      .category_anyof_mask = PAGE_EXISTS,
					      .return_mask = PAGE_IS_FILE};
	_close_ int pagemap = pagemap_open(pid);
	struct frame_listing l = {frames, pagemap, pagemap < 0};

	frames->all.n = 0;
	for (const struct worker_vma *v = s->vmas.at; v < vector_end(s->vmas) && !l.has_failed; v++) {
		const uint64_t start = v->start;

		if (!has_anonymous_pages(v))
			continue;
		while (v + 1 < vector_end(s->vmas) && has_anonymous_pages(v + 1))
			v++;
		if (pagemap_scan(pagemap, start, v->end, anonymous, list_region, &l) < 0)
			return false;
	}
	return !l.has_failed && pagemap_is_address_space_alive(pagemap);
}

static bool has_same_contents(uint64_t address, const int memory[2])
{
	char page[2][MEMORY_PAGE];

	for (int i = 0; i < 2; i++)
		if (pread(memory[i], page[i], MEMORY_PAGE, (off_t)address) != MEMORY_PAGE)
			return false;
	return memcmp(page[0], page[1], MEMORY_PAGE) == 0;
}

/*
 * The kernel may have moved the parent's page since it was listed, and given its place to a page of the worker. Such a
 * frame is exclusive. A swap slot has no such mark, so only the contents show whether it has been reused.
 */
bool worker_page_is_inherited(const struct anon_pagemap_entry *own, const struct anon_pagemap_entry *parent,
			      const int memory[2])
{
	if ((own->entry ^ parent->entry) & ENTRY_FRAME || own->entry & ENTRY_EXCLUSIVE)
		return false;
	return !(own->entry & ENTRY_SWAPPED) || has_same_contents(own->address, memory);
}
