// SPDX-License-Identifier: GPL-2.0
/* See frames.h. */
#include "ckpt/workers/source/frames.h"

#include <string.h>
#include <sys/param.h>

#include "ckpt/memory/source/protect.h"
#include "ckpt/memory/format/stream.h"
#include "userland/lib/util/cleanup.h"

#define ENTRY_FRAME	  (3ULL << 62 | ((1ULL << 55) - 1)) /* or the place in the swap area */
#define ENTRY_SWAPPED	  (1ULL << 62)
#define ENTRIES_AT_ONCE	  512
#define SCANNED_GAP_BYTES (1 << 20)

struct frame_listing {
	struct anon_pagemap *frames;
	int pagemap;
	bool has_failed;
	const struct worker_vma *vma, *end; /* the rest of the current scan */
};

static void list_pages(struct frame_listing *l, uint64_t page, uint64_t end)
{
	uint64_t entry[ENTRIES_AT_ONCE];

	while (page < end && !l->has_failed) {
		const size_t n = MIN(end - page, ENTRIES_AT_ONCE), size = n * sizeof(*entry);

		l->has_failed = pread(l->pagemap, entry, size, (off_t)(page * sizeof(*entry))) !=
				(ssize_t)size;
		for (size_t i = 0; i < n && !l->has_failed; i++)
			vector_push(l->frames->all,
				    (struct anon_pagemap_entry){page++ * MEMORY_PAGE, entry[i]});
	}
}

/* The kernel may discard the pages of a droppable mapping at any time, so they are not migrated. */
static bool has_anonymous_pages(const struct worker_vma *v)
{
	return v->has_pages && !(v->flags & (VMA_SHARED | VMA_DROPPABLE));
}

/* Lists the parts of the region that are in mappings with anonymous pages. */
static void list_region(void *arg, const struct page_region *region)
{
	struct frame_listing *l = arg;

	while (l->vma < l->end && l->vma->end <= region->start)
		l->vma++;
	for (const struct worker_vma *v = l->vma; v < l->end && v->start < region->end; v++)
		if (has_anonymous_pages(v))
			list_pages(l, MAX(v->start, region->start) / MEMORY_PAGE,
				   MIN(v->end, region->end) / MEMORY_PAGE);
}

/* Walking the code of a library takes less time than another request. */
static bool joins_scan(const struct worker_vma *v)
{
	return has_anonymous_pages(v) || v->end - v->start <= SCANNED_GAP_BYTES;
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
	for (l.end = s->vmas.at; l.end < vector_end(s->vmas) && !l.has_failed;) {
		l.vma = l.end++;
		if (!has_anonymous_pages(l.vma))
			continue;
		while (l.end < vector_end(s->vmas) && joins_scan(l.end))
			l.end++;
		if (pagemap_scan(pagemap, l.vma->start, l.end[-1].end, anonymous, list_region, &l) < 0)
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

/* Reads ahead, because an old worker can differ from its parent in long runs of pages. */
static bool parent_has_frame(struct worker_page_files *f, const struct anon_pagemap_entry *own)
{
	const uint64_t page = own->address / MEMORY_PAGE;

	if (page - f->first_read >= f->n_read) {
		const ssize_t size =
			pread(f->parent_pagemap, f->read, sizeof(f->read), (off_t)(page * sizeof(*f->read)));

		f->first_read = page;
		f->n_read = size < 0 ? 0 : (size_t)size / sizeof(*f->read);
	}
	return f->n_read && !((f->read[page - f->first_read] ^ own->entry) & ENTRY_FRAME);
}

/*
 * Compaction may have moved the parent's page since it was listed. A shared page is then found in its new frame. If the
 * old frame now holds another page of the worker, one of the two pages is usually marked as exclusive. Older kernels also
 * give that mark to shared parts of the parent's huge pages, and a swap slot has none, so the contents decide there.
 * A reused frame is missed if both pages are shared. Detecting that would read the parent's entries for every worker.
 */
bool worker_page_is_inherited(const struct anon_pagemap_entry *own, const struct anon_pagemap_entry *parent,
			      struct worker_page_files *files)
{
	if (own->entry & ENTRY_EXCLUSIVE)
		return false;
	if ((own->entry ^ parent->entry) & ENTRY_FRAME)
		return !(parent->entry & ENTRY_EXCLUSIVE) && parent_has_frame(files, own) &&
		       has_same_contents(own->address, files->memory);
	return !(parent->entry & (ENTRY_SWAPPED | ENTRY_EXCLUSIVE)) ||
	       has_same_contents(own->address, files->memory);
}
