// SPDX-License-Identifier: GPL-2.0
/*
 * Divides the anonymous pages of a worker into inherited ones, which are in the parent's frames, and its own. Those
 * have slots in the store, which is one area of the memory stream. Their hashes show which have changed. See draft.h.
 */
#include <errno.h>
#include <pthread.h>
#include <sys/param.h>
#include <sys/uio.h>

#include "ckpt/memory/source/protect.h"
#include "ckpt/workers/source/draft.h"
#include "userland/lib/util/cleanup.h"

#define PAGES_AT_ONCE 32

/* ---- the store ---- */

static struct memory_sender_area *store;
static pthread_mutex_t slots_lock = PTHREAD_MUTEX_INITIALIZER;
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

/* A worker shares this page until it first runs, but the restore writes to it when it cancels the parent's registration. */
static bool has_rseq_area(const struct worker_description_draft *w, uint64_t address)
{
	return w->record.thread.rseq && w->record.thread.rseq - address < MEMORY_PAGE;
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
			 const struct anon_pagemap *of_parent, struct worker_page_files *files,
			 bool lists_inherited)
{
	struct division d = {w, w->mappings.at, w->state.vmas.at, {w->stored.at, w->stored.n}};
	const struct anon_pagemap_entry *own = all->all.at, *parent = of_parent->all.at;

	w->stored = (typeof(w->stored)){0};
	w->runs.n = 0;
	while (own < vector_end(all->all) || parent < vector_end(of_parent->all)) {
		const uint64_t at = own < vector_end(all->all) ? own->address : UINT64_MAX;
		const uint64_t parent_at = parent < vector_end(of_parent->all) ? parent->address : UINT64_MAX;

		if (parent_at < at) {
			if (is_kept(&d, parent_at))
				add_to_runs(w, parent_at, RUN_DROPPED, 0);
		} else if (at < parent_at || !is_kept(&d, at) || has_rseq_area(w, at)) {
			add_own(&d, own);
		} else if (!(own->entry & parent->entry & ENTRY_GUARD)) { /* fork() copies a guard */
			if (!worker_page_is_inherited(own, parent, files))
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

/* ---- comparing and sending ---- */

/* Reads only the exclusive pages, because pinning would duplicate the others. */
static bool read_exclusive(pid_t pid, const struct memory_area_page_ref *pages, size_t n, void *to)
{
	struct iovec here = {to, 0}, there[PAGES_AT_ONCE];
	uint64_t end = 0;
	size_t runs = 0;

	for (size_t i = 0; i < n; i++) {
		if (!pages[i].is_exclusive)
			continue;
		if (!runs || pages[i].address != end)
			there[runs++] = (struct iovec){(void *)pages[i].address, 0};
		there[runs - 1].iov_len += MEMORY_PAGE;
		here.iov_len += MEMORY_PAGE;
		end = pages[i].address + MEMORY_PAGE;
	}
	return runs && process_vm_readv(pid, &here, 1, there, runs, 0) == (ssize_t)here.iov_len;
}

/* The sender reads and compares the unsent pages itself, so they include every doubtful one. */
static void find_unsent(struct worker_description_draft *w, bool is_new)
{
	alignas(MEMORY_PAGE) char contents[PAGES_AT_ONCE][MEMORY_PAGE];

	w->unsent.n = 0;
	for (size_t done = 0; done < w->stored.n; done += PAGES_AT_ONCE) {
		const struct memory_area_page_ref *pages = w->stored.at + done;
		const size_t n = MIN(w->stored.n - done, PAGES_AT_ONCE);
		const bool is_read = !is_new && read_exclusive(w->pid, pages, n, contents);

		for (size_t i = 0, next = 0; i < n; i++)
			if (!is_read || !pages[i].is_exclusive ||
			    !memory_area_target_has_page(store, pages[i].number, contents[next++]))
				vector_push(w->unsent, pages[i]);
	}
}

bool worker_pages_compare(struct worker_description_draft *w, const struct worker_parent_state *p,
			  bool with_checksums)
{
	const bool is_new = !store || !w->stored.n;
	_close_ int memory = proc_mem_open(w->pid);
	_close_ int of_parent = proc_mem_open(p->pid);
	_close_ int pagemap = pagemap_open(p->pid);
	struct worker_page_files files = {{memory, of_parent}, pagemap};
	struct anon_pagemap frames = {0};
	bool is_readable = worker_read_anon_pagemap(&frames, w->pid, &w->state);

	if (is_readable) {
		pthread_mutex_lock(&slots_lock);
		divide_pages(w, &frames, &p->frames, &files, with_checksums);
		pthread_mutex_unlock(&slots_lock);
		find_unsent(w, is_new);
	}
	vector_free(frames.all);
	for (size_t i = 0; is_readable && with_checksums && i < w->runs.n; i++)
		is_readable = worker_checksum_page_run(memory, &w->runs.at[i], &w->runs.at[i].checksum);
	return is_readable;
}

static bool send_pages(pid_t pid, const struct memory_area_page_ref *pages, size_t n)
{
	_close_ int memory = proc_mem_open(pid);

	if (worker_pages_get_store_area() && !memory_area_grow_to_cover(store, 0, slots * MEMORY_PAGE))
		memory_sender_set_error(-EFBIG, "the worker processes have too much memory");
	return !memory_sender_get_error(nullptr) &&
	       memory_area_send_listed_pages(store, pid, memory, pages, n);
}

bool worker_pages_send_to_store(const struct worker_description_draft *w)
{
	return send_pages(w->pid, w->unsent.at, w->unsent.n);
}

void worker_pages_resend(const struct worker_description_draft *w)
{
	if (w->stored.n)
		send_pages(w->pid, w->stored.at, w->stored.n);
}
