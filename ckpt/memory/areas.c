// SPDX-License-Identifier: GPL-2.0
/* Parses the mappings in CRIU's mm image and intersects them with a pagemap. */
#include "ckpt/memory/areas.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "ckpt/criu/criu_image.h"
#include "userland/lib/util/cleanup.h"

enum mm_field { MM_MAPPING = 14 };
enum mapping_field {
	MAPPING_START = 1,
	MAPPING_END = 2,
	MAPPING_FLAGS = 6,
	MAPPING_STATUS = 7,
	MAPPING_ADVICE = 9
};

#define KINDS (MAP_PRIVATE | MAP_ANONYMOUS | MAP_LOCKED | MAP_HUGETLB)
/* CRIU's status bits for kernel-created mappings: vsyscall, vdso, vvar and shadow stack. */
#define SPECIAL (1U << 2 | 1U << 3 | 1U << 12 | 1U << 15)
/*
 * CRIU's status bit for a guard region (MADV_GUARD_INSTALL). Such an entry is part of another mapping and
 * is listed after all real mappings.
 */
#define GUARD (1U << 16)

int areas_add(struct areas *a, struct area one)
{
	if (a->n == a->room) {
		size_t room = a->room * 2 + 64;
		struct area *more = realloc(a->list, room * sizeof(*more));

		if (!more)
			return -ENOMEM;
		a->list = more;
		a->room = room;
	}
	a->list[a->n++] = one;
	return 0;
}

/*
 * CRIU uses the lazy-page server only for private, anonymous, unlocked mappings; elsewhere, missing pages
 * would stay empty. MADV_WIPEONFORK mappings are not lazy either: a child must see zeros there (random
 * number generators detect fork() that way), but the server would copy the parent's missing pages into the
 * child. Returns 1 if the entry is not a mapping.
 */
static int parse_area(struct rpc_reader message, struct area *a)
{
	uint64_t flags = 0, status = 0, advice = 0;
	struct rpc_field f;
	int err;

	*a = (struct area){0};
	while ((err = rpc_next(&message, &f)) > 0) {
		if (f.number == MAPPING_START)
			a->start = f.value;
		else if (f.number == MAPPING_END)
			a->end = f.value;
		else if (f.number == MAPPING_FLAGS)
			flags = f.value;
		else if (f.number == MAPPING_STATUS)
			status = f.value;
		else if (f.number == MAPPING_ADVICE)
			advice = f.value;
	}
	a->silent = (flags & KINDS) != (MAP_PRIVATE | MAP_ANONYMOUS) || (status & SPECIAL);
	a->lazy = !a->silent && !(advice >> MADV_WIPEONFORK & 1);
	if (err < 0 || a->start % PAGEMAP_PAGE || a->end % PAGEMAP_PAGE || a->start > a->end)
		return -EPROTO;
	return status & GUARD ? 1 : 0;
}

static int parse(struct rpc_reader mm, struct areas *out)
{
	uint64_t end = 0;
	struct rpc_field f;
	int err;

	while ((err = rpc_next(&mm, &f)) > 0) {
		struct area one;
		int is_none;

		if (f.number != MM_MAPPING)
			continue;
		is_none = parse_area(f.bytes, &one);
		if (is_none > 0)
			continue;
		if (is_none < 0 || one.start < end)
			return -EPROTO;
		if (areas_add(out, one) < 0)
			return -ENOMEM;
		end = one.end;
	}
	return err;
}

int areas_read(struct areas *a, int dir, int pid)
{
	char name[32];
	_free_ unsigned char *data = NULL;
	struct rpc_reader mm;
	int err;

	snprintf(name, sizeof(name), "mm-%d.img", pid);
	err = criu_image_only(dir, name, CRIU_IMAGE_MM, &data, &mm);
	return err ?: parse(mm, a);
}

/* Adds a run to `out`, split at area boundaries. `at` is the index of the first area that may overlap it. */
static int split_run(struct pagemap *out, const struct pagemap_run *r, const struct areas *a, size_t *at)
{
	uint64_t start = r->start, end = r->start + r->pages * PAGEMAP_PAGE;
	int err = 0;

	while (!err && start < end) {
		struct pagemap_run part = *r;
		const struct area *area;
		uint64_t stop = end;
		bool in;

		while (*at < a->n && a->list[*at].end <= start)
			++*at;
		area = *at < a->n ? &a->list[*at] : NULL;
		in = area && area->start <= start;
		if (area && (in ? area->end : area->start) < end)
			stop = in ? area->end : area->start;
		part.start = start;
		part.pages = (stop - start) / PAGEMAP_PAGE;
		part.offset += start - r->start;
		part.lazy = r->lazy && in && area->lazy;
		part.silent = r->silent || !in || area->silent;
		err = pagemap_add(out, &part);
		start = stop;
	}
	return err;
}

int areas_apply(const struct areas *a, struct pagemap *m)
{
	struct pagemap out = *m;
	size_t at = 0;
	int err = 0;

	out.run = NULL;
	out.n = out.room = 0;
	for (size_t i = 0; !err && i < m->n; i++)
		err = split_run(&out, &m->run[i], a, &at);
	free(err ? out.run : m->run);
	if (!err)
		*m = out;
	return err;
}

static int add_empty(struct pagemap *m, uint64_t start, uint64_t end)
{
	struct pagemap_run r = {.start = start, .pages = (end - start) / PAGEMAP_PAGE, .empty = true};

	return start < end ? pagemap_add(m, &r) : 0;
}

int areas_keep_tracked(const struct areas *a, struct pagemap *m)
{
	struct pagemap out = *m;
	uint64_t at = 0; /* end of the range handled so far */
	size_t i = 0;
	int err = 0;

	out.run = NULL;
	out.n = out.room = 0;
	for (size_t k = 0; !err && k < a->n; k++) {
		const struct area *area = &a->list[k];

		if (area->silent)
			continue;
		at = area->start > at ? area->start : at;
		for (; !err && i < m->n && m->run[i].start < area->end; i++) {
			const struct pagemap_run *r = &m->run[i];

			if (r->silent)
				continue;
			err = add_empty(&out, at, r->start) ?: pagemap_add(&out, r);
			at = r->start + r->pages * PAGEMAP_PAGE; /* may extend into the next area */
		}
		err = err ?: add_empty(&out, at, area->end);
		at = area->end > at ? area->end : at;
	}
	free(err ? out.run : m->run);
	if (!err)
		*m = out;
	return err;
}
