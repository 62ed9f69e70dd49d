// SPDX-License-Identifier: GPL-2.0
/*
 * Divides the anonymous pages of a worker into inherited ones, which are in the parent's frames, and its own. Those
 * have slots in the store, which is one area of the memory stream. Their hashes show which have changed. See draft.h.
 */
#include <errno.h>
#include <string.h>

#include "ckpt/memory/protect.h"
#include "ckpt/workers/draft.h"
#include "userland/lib/util/cleanup.h"

#define ENTRY_FRAME	(3ULL << 62 | ((1ULL << 55) - 1)) /* or the place in the swap area */
#define ENTRY_EXCLUSIVE (1ULL << 56)
#define ENTRIES_AT_ONCE 512

/* ---- frames ---- */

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

/* ---- the store ---- */

static struct memory_sender_area *store;
static uint32_t slots;
static VECTOR(uint32_t) free_slots;

static uint32_t take_slot(void)
{
	return free_slots.n ? free_slots.at[--free_slots.n] : slots++;
}

void worker_pages_free_store_slots(struct worker_description_draft *w)
{
	while (w->stored.n)
		vector_push(free_slots, w->stored.at[--w->stored.n].number);
}

uint64_t worker_pages_stored_bytes(void)
{
	return (slots - free_slots.n) * MEMORY_PAGE;
}

const struct memory_sender_area *worker_pages_get_store_area(void)
{
	store = store ?: memory_area_new_private(-1, 0, MEMORY_HUGE);
	if (!store)
		memory_sender_set_error(-ENOMEM,
					"the memory stream has no area left for the worker processes");
	return store;
}

/* ---- runs ---- */

/* All cursors advance with the addresses. */
struct division {
	struct worker_description_draft *w;
	const struct worker_mapping_record *mapping;
	const struct worker_vma *vma;
	VECTOR(struct memory_area_page_ref) before; /* the stored pages of the last round */
	size_t next_before;
};

static void add_to_runs(struct worker_description_draft *w, uint64_t address, enum run_kind kind,
			uint32_t slot)
{
	struct worker_page_run *last = vector_last(w->runs);

	if (last && last->kind == kind && last->address + last->pages * MEMORY_PAGE == address &&
	    (kind > RUN_PROTECTED || last->slot + last->pages == slot))
		last->pages++;
	else
		vector_push(w->runs, (struct worker_page_run){address, 1, slot, kind});
}

static bool is_kept(struct division *d, uint64_t address)
{
	while (d->mapping < vector_end(d->w->mappings) && d->mapping->end <= address)
		d->mapping++;
	return d->mapping < vector_end(d->w->mappings) && d->mapping->start <= address &&
	       d->mapping->origin == ORIGIN_KEPT;
}

static void release_below(struct division *d, uint64_t address)
{
	for (; d->next_before < d->before.n && d->before.at[d->next_before].address < address;
	     d->next_before++)
		vector_push(free_slots, d->before.at[d->next_before].number);
}

static void add_own(struct division *d, uint64_t address)
{
	struct memory_area_page_ref page = {address};

	release_below(d, address);
	page.number = d->next_before < d->before.n && d->before.at[d->next_before].address == address
			      ? d->before.at[d->next_before++].number
			      : take_slot();
	while (d->vma + 1 < vector_end(d->w->state.vmas) && d->vma->end <= address)
		d->vma++;
	vector_push(d->w->stored, page);
	add_to_runs(d->w, address, d->vma->flags & VMA_WRITE ? RUN_OWN : RUN_PROTECTED, page.number);
}

/* The kernel may have moved the parent's page since it was listed, and given its frame to the worker. */
static bool is_same_frame(const struct anon_pagemap_entry *own, const struct anon_pagemap_entry *parent)
{
	return !((own->entry ^ parent->entry) & ENTRY_FRAME) && !(own->entry & ENTRY_EXCLUSIVE);
}

static void divide_pages(struct worker_description_draft *w, const struct anon_pagemap *all,
			 const struct anon_pagemap *of_parent, bool lists_inherited)
{
	struct division d = {w, w->mappings.at, w->state.vmas.at, {w->stored.at, w->stored.n}};
	const struct anon_pagemap_entry *own = all->all.at, *parent = of_parent->all.at;

	w->stored = (__typeof__(w->stored)){0};
	w->runs.n = 0;
	while (own < vector_end(all->all) || parent < vector_end(of_parent->all)) {
		const uint64_t at = own < vector_end(all->all) ? own->address : UINT64_MAX;
		const uint64_t parent_at = parent < vector_end(of_parent->all) ? parent->address : UINT64_MAX;

		if (parent_at < at && is_kept(&d, parent_at))
			add_to_runs(w, parent_at, RUN_DROPPED, 0);
		else if (at < parent_at ||
			 (at == parent_at && !(is_same_frame(own, parent) && is_kept(&d, at))))
			add_own(&d, at);
		else if (at == parent_at && lists_inherited)
			add_to_runs(w, at, RUN_INHERITED, 0);
		own += at <= parent_at;
		parent += parent_at <= at;
	}
	release_below(&d, UINT64_MAX);
	free(d.before.at);
}

bool worker_pages_send_to_store(struct worker_description_draft *w, const struct worker_parent_state *p,
				bool with_checksums)
{
	static struct anon_pagemap frames;
	_close_ int memory = proc_mem_open(w->pid);

	if (!worker_pages_get_store_area() || !worker_read_anon_pagemap(&frames, w->pid, &w->state))
		return false;
	divide_pages(w, &frames, &p->frames, with_checksums);
	if (!memory_area_grow_to_cover(store, 0, slots * MEMORY_PAGE))
		memory_sender_set_error(-EFBIG, "the worker processes have too much memory");
	if (memory_sender_get_error(NULL) ||
	    !memory_area_send_listed_pages(store, memory, w->stored.at, w->stored.n))
		return false;
	for (struct worker_page_run *r = w->runs.at; with_checksums && r < vector_end(w->runs); r++)
		if (!worker_checksum_page_run(memory, r, &r->checksum))
			return false;
	return true;
}
