// SPDX-License-Identifier: GPL-2.0
/*
 * Divides the anonymous pages of a worker into inherited ones, which are in the parent's frames, and its own. Those
 * have slots in the store, which is one area of the memory stream. Their hashes show which have changed. See draft.h.
 */
#include <errno.h>

#include "ckpt/memory/source/protect.h"
#include "ckpt/workers/source/draft.h"
#include "userland/lib/util/cleanup.h"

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

static void add_own(struct division *d, const struct anon_pagemap_entry *own)
{
	const uint64_t address = own->address;
	struct memory_area_page_ref page = {address, .is_exclusive = own->entry & ENTRY_EXCLUSIVE};

	release_below(d, address);
	page.number = d->next_before < d->before.n && d->before.at[d->next_before].address == address
			      ? d->before.at[d->next_before++].number
			      : take_slot();
	while (d->vma + 1 < vector_end(d->w->state.vmas) && d->vma->end <= address)
		d->vma++;
	vector_push(d->w->stored, page);
	add_to_runs(d->w, address, d->vma->flags & VMA_WRITE ? RUN_OWN : RUN_PROTECTED, page.number);
}

static void divide_pages(struct worker_description_draft *w, const struct anon_pagemap *all,
			 const struct anon_pagemap *of_parent, const int memory[2], bool lists_inherited)
{
	struct division d = {w, w->mappings.at, w->state.vmas.at, {w->stored.at, w->stored.n}};
	const struct anon_pagemap_entry *own = all->all.at, *parent = of_parent->all.at;

	w->stored = (__typeof__(w->stored)){0};
	w->runs.n = 0;
	while (own < vector_end(all->all) || parent < vector_end(of_parent->all)) {
		const uint64_t at = own < vector_end(all->all) ? own->address : UINT64_MAX;
		const uint64_t parent_at = parent < vector_end(of_parent->all) ? parent->address : UINT64_MAX;

		if (parent_at < at) {
			if (is_kept(&d, parent_at))
				add_to_runs(w, parent_at, RUN_DROPPED, 0);
		} else if (at < parent_at || !is_kept(&d, at)) {
			add_own(&d, own);
		} else if (!(own->entry & parent->entry & ENTRY_GUARD)) { /* fork() copies a guard */
			if (!worker_page_is_inherited(own, parent, memory))
				add_own(&d, own);
			else if (lists_inherited)
				add_to_runs(w, at, RUN_INHERITED, 0);
		}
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
	_close_ int of_parent = proc_mem_open(p->pid);

	if (!worker_pages_get_store_area() || !worker_read_anon_pagemap(&frames, w->pid, &w->state))
		return false;
	divide_pages(w, &frames, &p->frames, (int[]){memory, of_parent}, with_checksums);
	if (!memory_area_grow_to_cover(store, 0, slots * MEMORY_PAGE))
		memory_sender_set_error(-EFBIG, "the worker processes have too much memory");
	if (memory_sender_get_error(NULL) ||
	    !memory_area_send_listed_pages(store, w->pid, memory, w->stored.at, w->stored.n))
		return false;
	for (struct worker_page_run *r = w->runs.at; with_checksums && r < vector_end(w->runs); r++)
		if (!worker_checksum_page_run(memory, r, &r->checksum))
			return false;
	return true;
}

void worker_pages_resend(const struct worker_description_draft *w)
{
	_close_ int memory = proc_mem_open(w->pid);

	memory_area_send_listed_pages(store, w->pid, memory, w->stored.at, w->stored.n);
}
