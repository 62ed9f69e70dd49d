// SPDX-License-Identifier: GPL-2.0
/* Finds the pieces that CRIU would restore as separate mappings. This file runs inside CRIU. See layout.h. */
#include "ckpt/memory/target/layout.h"

#include <sys/mman.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/memory/format/mm_image.h"
#include "ckpt/memory/format/overcommit.h"
#include "ckpt/task/state.h"
#include "userland/lib/util/vector.h"

#define READ_WRITE	  (PROT_READ | PROT_WRITE)
#define CHARGED_MAX_BYTES (1 << 20) /* of a piece that is made writable on a node without overcommit */

enum pagemap_field { PAGEMAP_ADDRESS = 1, PAGEMAP_PAGES = 2, PAGEMAP_PAGES_64 = 5 };

/* A private mapping, and its protection while CRIU fills it. */
struct private_mapping {
	struct layout_protection wanted;
	uint64_t while_filled;
	uint64_t offset; /* 0 without a file */
};

struct preparation {
	struct vma_deferred_mprotect_list *layout;
	const struct memory_placement_plan *plan;
	int images;
	bool has_task_state; /* it restores the locks; the images of the first releases lack it */
	bool overcommits;
	VECTOR(struct private_mapping) private;
	bool has_guards, has_locks, has_other_offsets;
	/* The rest belongs to the current process, and advances with the addresses. */
	pid_t pid;
	const struct memory_placement_plan_entry *range;
	unsigned char *pagemap; /* it is loaded on demand */
	struct protobuf_reader unread;
	uint64_t data_start, data_end;
};

static void begin_process(struct preparation *p, pid_t pid)
{
	const struct memory_placement_plan_entry *process = memory_plan_find_process(p->plan, pid);

	p->pid = pid;
	p->range = process ? process + 1 : nullptr;
	free(take_ptr(p->pagemap));
	p->unread = (struct protobuf_reader){0};
	p->data_start = p->data_end = 0;
}

static struct layout_protection protection_of(const struct preparation *p, const struct mm_image_mapping *m)
{
	return (struct layout_protection){p->pid, m->start, m->end, m->was.protection};
}

static void protect_later(struct vma_deferred_mprotect_list *l, struct layout_protection wanted)
{
	l->list = grow(l->list, &l->size, l->n * sizeof(*l->list), sizeof(*l->list));
	l->list[l->n++] = wanted;
}

/* ---- the pages in the images ---- */

/* CRIU reports a damaged image. */
static void load_pagemap(struct preparation *p)
{
	struct protobuf_reader file, head;
	char name[32];
	size_t size;

	snprintf(name, sizeof(name), "pagemap-%d.img", p->pid);
	if (criu_image_read_whole_file(p->images, name, &p->pagemap, &size) < 0) {
		p->pagemap = p->pagemap ?: must(malloc(1));
		return;
	}
	file = (struct protobuf_reader){p->pagemap, p->pagemap + size};
	if (criu_image_check_and_skip_magic(&file, CRIU_IMAGE_PAGEMAP) == 0 &&
	    criu_image_next_entry(&file, &head) > 0)
		p->unread = file;
}

static bool read_extent(struct preparation *p)
{
	struct protobuf_reader entry;
	uint64_t pages;

	if (!p->pagemap)
		load_pagemap(p);
	if (p->unread.at == p->unread.end || criu_image_next_entry(&p->unread, &entry) <= 0)
		return false;
	pages = protobuf_get_field(entry, PAGEMAP_PAGES_64).value
			?: protobuf_get_field(entry, PAGEMAP_PAGES).value;
	p->data_start = protobuf_get_field(entry, PAGEMAP_ADDRESS).value;
	p->data_end = p->data_start + pages * (uint64_t)getpagesize();
	return true;
}

static uint64_t data_bytes(struct preparation *p, const struct mm_image_mapping *m)
{
	uint64_t bytes = 0;

	do {
		const uint64_t start = p->data_start > m->start ? p->data_start : m->start;
		const uint64_t end = p->data_end < m->end ? p->data_end : m->end;

		bytes += start < end ? end - start : 0;
	} while (p->data_end <= m->end && read_extent(p));
	return bytes;
}

/* ---- the kinds of runs ---- */

static bool is_writable(const struct mm_image_mapping *m)
{
	return m->was.protection & PROT_WRITE;
}

static bool has_inner_protection(const struct mm_image_mapping *run, size_t n)
{
	for (size_t i = 1; i + 1 < n; i++)
		if (!is_writable(&run[i]))
			return true;
	return false;
}

/* With overcommit, the kernel still refuses a single mapping that is larger than the memory. */
static bool can_be_writable(const struct preparation *p, const struct mm_image_mapping *m)
{
	const uint64_t size = m->end - m->start;

	if (is_writable(m) || size <= CHARGED_MAX_BYTES)
		return true;
	return p->overcommits && (m->was.flags & MAP_NORESERVE ||
				  size / (uint64_t)getpagesize() < (uint64_t)sysconf(_SC_PHYS_PAGES));
}

/*
 * CRIU does not make an empty piece writable while it fills the others, so such a piece separates them. Stacks and other
 * sparse pieces stay separate, because together they would be filled with huge pages.
 */
static void bridge_empty_pieces(struct preparation *p, struct mm_image_mapping *run, size_t n)
{
	struct mm_image_mapping *full = nullptr;

	for (struct mm_image_mapping *m = run; m < run + n; m++) {
		const uint64_t size = m->end - m->start, data = data_bytes(p, m);

		if (!data && can_be_writable(p, m))
			continue;
		while (full && data >= size / 2 && ++full < m)
			if (!is_writable(full))
				full->is.protection = READ_WRITE;
		full = data >= size / 2 ? m : nullptr;
	}
}

/*
 * CRIU creates a locked piece with MAP_LOCKED, which fills it before its neighbours exist. That flag would also fill an
 * empty piece that has been made writable, however large it is.
 */
static void defer_locks(struct mm_image_mapping *run, size_t n)
{
	bool defers = false;

	for (size_t i = 0; i < n; i++)
		defers |= !(run[i].was.flags & MAP_LOCKED) || run[i].is.protection != run[i].was.protection;
	for (size_t i = 0; defers && i < n; i++)
		run[i].is.flags &= ~(uint64_t)MAP_LOCKED;
}

/* The memory stream's areas are readable and writable. */
static void prepare_anonymous(struct preparation *p, struct mm_image_mapping *run, size_t n)
{
	if (p->has_task_state && has_inner_protection(run, n))
		bridge_empty_pieces(p, run, n);
	for (struct mm_image_mapping *m = run; m < run + n; m++) {
		const bool is_streamed = p->range && memory_plan_covered_bytes_of_mapping(p->plan, &p->range,
											  m->start, m->end);

		if (m->was.protection != (is_streamed ? READ_WRITE : m->is.protection))
			protect_later(p->layout, protection_of(p, m));
	}
}

static void prepare_run(void *arg, pid_t pid, struct mm_image_mapping *run, size_t n)
{
	const uint64_t kind = run->status & ~(uint64_t)(MM_REGULAR | MM_HEAP);
	struct preparation *p = arg;

	if (pid != p->pid)
		begin_process(p, pid);
	if (kind == MM_ANONYMOUS_PRIVATE)
		prepare_anonymous(p, run, n);
	if (p->has_task_state)
		defer_locks(run, n);
	for (size_t i = 0; kind & (MM_ANONYMOUS_PRIVATE | MM_FILE_PRIVATE) && i < n; i++)
		vector_push(p->private, (struct private_mapping){protection_of(p, &run[i]),
								 run[i].is.protection | PROT_WRITE,
								 kind & MM_FILE_PRIVATE ? run[i].offset : 0});
	for (size_t i = 0; p->has_task_state && i < n; i++)
		p->has_locks |= (run[i].is.flags & MAP_LOCKED) != 0;
	p->has_guards |= (kind & MM_GUARD) != 0;
}

/* ---- inherited mappings ---- */

static int by_bounds(const void *a, const void *b)
{
	const struct layout_protection *x = a, *y = b;

	return (x->start > y->start) - (x->start < y->start) ?: (x->end > y->end) - (x->end < y->end);
}

static int by_process(const void *a, const void *b)
{
	return ((const struct layout_protection *)a)->pid - ((const struct layout_protection *)b)->pid;
}

/*
 * CRIU lets a child inherit a private mapping of its parent that has the same bounds, so that they share its pages. It
 * then corrects the child's protection only if that lacks PROT_WRITE, and never its offset in the file.
 */
static void compare_relatives(struct preparation *p)
{
	const size_t before = p->layout->n;

	if (p->private.n)
		qsort(p->private.at, p->private.n, sizeof(*p->private.at), by_bounds);
	for (const struct private_mapping *first = p->private.at, *end; first < vector_end(p->private);
	     first = end) {
		bool differ = false;

		for (end = first; end < vector_end(p->private) && by_bounds(first, end) == 0; end++) {
			differ |= end->while_filled != first->while_filled;
			p->has_other_offsets |= end->offset != first->offset;
		}
		for (; differ && first < end; first++)
			if (first->wanted.protection & PROT_WRITE)
				protect_later(p->layout, first->wanted);
	}
	if (p->layout->n > before)
		qsort(p->layout->list, p->layout->n, sizeof(*p->layout->list), by_process);
}

/*
 * CRIU compares all 64 bits of the files' IDs before a mapping is inherited, but opens a file by the lower half. With
 * the offset in the upper half, only the same part of a file is inherited. The kernel adds no guard to a locked mapping.
 */
static void patch_rare_cases(void *arg, pid_t pid, struct mm_image_mapping *run, size_t n)
{
	const struct preparation *p = arg;

	for (struct mm_image_mapping *m = run; m < run + n; m++) {
		if (p->has_other_offsets && m->status & MM_FILE_PRIVATE)
			m->is.object = (uint32_t)m->was.object | m->offset / (uint64_t)getpagesize() << 32;
		if (p->has_guards && p->has_locks)
			m->is.flags &= ~(uint64_t)MAP_LOCKED;
	}
}

int vma_merge_split_mappings_in_images(struct vma_deferred_mprotect_list *layout, int images,
				       const struct memory_placement_plan *plan)
{
	struct preparation p = {layout, plan, images, faccessat(images, TASKS_FILE, F_OK, 0) == 0,
				overcommit_is_allowed()};
	int err = mm_images_patch_mappings(images, prepare_run, &p);

	compare_relatives(&p);
	if (!err && (p.has_other_offsets || (p.has_guards && p.has_locks)))
		err = mm_images_patch_mappings(images, patch_rare_cases, &p);
	vector_free(p.private);
	free(p.pagemap);
	return err;
}
