// SPDX-License-Identifier: GPL-2.0
/* Follows the mappings of a process as they appear, split, grow, move and vanish. See private_ranges.h. */
#include "ckpt/memory/source/private_ranges.h"

#include <errno.h>
#include <string.h>

#include "ckpt/task/state.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

#define LARGE_BYTES	   (1ULL << 20)
#define RESIDENT_MIN_PAGES 64
/* The last quarter of the areas is kept for runs with this many pages. */
#define SCARCE_MIN_PAGES 4096
/* Every round reads the bitmaps, even those of a nearly empty mapping. */
#define SPARSE_MAX_BYTES (64ULL << 30)
#define SPARSE_MAX_RATIO 16
#define ORIGINS_MAX	 16 /* the vanished ranges with which a new mapping is compared */
#define VDSO_MAX_BYTES	 (32 << 10)

#define VM_GROWSDOWN  (1ULL << 8)
#define VM_DONTDUMP   (1ULL << 26)
#define VM_NOHUGEPAGE (1ULL << 30)
#define VM_DROPPABLE  (1ULL << 40)
#ifdef __aarch64__
#define VM_SHADOW_STACK (1ULL << 38) /* every anonymous mapping has bit 37 if the CPU can tag memory */
#else
#define VM_SHADOW_STACK (1ULL << 37)
#endif

static int flags_reader = -1; /* the BPF iterator over the flags of mappings */
static bool reads_inaccessible;
static uint64_t sparse_budget; /* for the large, nearly empty mappings in all runs */

void private_memory_init_mapping_flags_reader(unsigned int flags_reader_id)
{
	flags_reader = task_snapshot_open_bpf_program(flags_reader_id);
	reads_inaccessible = proc_mem_can_read_prot_none();
	sparse_budget = memory_sender_target_has_feature(MEMORY_OVERCOMMITS) ? SPARSE_MAX_BYTES : 0;
}

static uint64_t size_of(const struct private_memory_range *r)
{
	return r->end - r->start;
}

static void add_range(struct private_memory_range_list *to, struct private_memory_range r)
{
	to->list = grow(to->list, &to->size, to->n * sizeof(r), sizeof(r));
	to->list[to->n++] = r;
}

static bool is_sparse(int pagemap, const struct private_memory_range *r)
{
	const uint64_t needed = size_of(r) > SPARSE_MAX_BYTES ? size_of(r) / MEMORY_PAGE / SPARSE_MAX_RATIO
							      : RESIDENT_MIN_PAGES;

	return size_of(r) > LARGE_BYTES && !pagemap_has_at_least_pages(pagemap, r->start, r->end, needed);
}

/* ---- the list of mappings ---- */

static bool is_anonymous(const struct procfs_map *map)
{
	return map->perms[3] == 'p' && !map->inode &&
	       (!*map->path || strcmp(map->path, "[heap]") == 0 || strncmp(map->path, "[anon:", 6) == 0);
}

static bool allows_protection(const struct procfs_map *map)
{
	return map->perms[0] == 'r' || reads_inaccessible;
}

/* After a migration between different kernels, ordinary mappings replace the vDSO and its data. CRIU rewrites them. */
static bool may_replace_vdso(const struct procfs_map *map, uint64_t flags)
{
	return map->end - map->start <= VDSO_MAX_BYTES && map->perms[0] == 'r' && map->perms[1] != 'w' &&
	       (map->perms[2] == 'x' || flags & VM_DONTDUMP);
}

/* `vm` is the last record that was read. A mapping that has just changed may have none. */
static bool allows_flags(FILE *all, struct task_vm_flags *vm, const struct procfs_map *map)
{
	while (all && vm->start < map->start && fread(vm, sizeof(*vm), 1, all) == 1)
		;
	return vm->start == map->start && !(vm->flags & (VM_GROWSDOWN | VM_SHADOW_STACK | VM_DROPPABLE)) &&
	       !may_replace_vdso(map, vm->flags);
}

/* CRIU copies the few pages of a thread's stack faster than a remote call protects its guard. MAP_STACK sets the flag. */
static bool is_idle_stack(int pagemap, const struct private_memory_range *r, uint64_t flags,
			  uint64_t guard_end)
{
	return r->start == guard_end && flags & VM_NOHUGEPAGE && is_sparse(pagemap, r);
}

/* A new or moved mapping is not registered, even if it has the address of an old one. */
static struct private_memory_range_list list_mappings(struct private_memory_tracked_process *p)
{
	const int iterator = task_snapshot_open_bpf_iterator(flags_reader, p->pid);
	_fclose_ FILE *flags = iterator < 0 ? nullptr : fdopen(iterator, "r");
	_procfs_ struct procfs maps = procfs_open(p->pid, "maps");
	_close_ int pagemap = pagemap_open(p->pid); /* the old address space can outlive an exec */
	struct task_vm_flags vm = {0};
	struct private_memory_range_list found = {0};
	struct procfs_map map;
	uint64_t end = 0, guard_end = 0;

	for (p->mapped = 0; procfs_next_map(&maps, &map);) {
		struct private_memory_range r = {map.start, map.end, map.end};

		if (map.perms[3] == 'p')
			p->mapped += size_of(&r);
		if (map.start < end) /* the file repeats addresses if mappings merge while it is read */
			continue;
		if (found.n && found.list[found.n - 1].end == end)
			found.list[found.n - 1].limit = map.start;
		end = map.end;
		guard_end = strcmp(map.perms, "---p") == 0 ? end : guard_end;
		if (!is_anonymous(&map) || !allows_protection(&map))
			continue;
		if ((allows_flags(flags, &vm, &map) && !is_idle_stack(pagemap, &r, vm.flags, guard_end)) ||
		    pagemap_is_uffd_registered(pagemap, map.start))
			add_range(&found, r);
	}
	/* This comes last, because a mapping that has moved meanwhile may be listed at both addresses. */
	each_range(r, &found)
		r->is_registered = pagemap_is_uffd_registered(pagemap, r->start);
	return found;
}

/* ---- comparing two sorted lists ---- */

/* Returns the first range from `*next` on that overlaps `r`, or NULL. */
static const struct private_memory_range *find_overlap(const struct private_memory_range_list *in,
						       size_t *next, const struct private_memory_range *r)
{
	while (*next < in->n && in->list[*next].end <= r->start)
		++*next;
	return *next < in->n && in->list[*next].start < r->end ? &in->list[*next] : nullptr;
}

/* Adds the parts of `r` that `others` do not have in the same area to `parts`. */
static void add_uncovered(struct private_memory_range_list *parts, const struct private_memory_range *r,
			  const struct private_memory_range_list *others, size_t *next)
{
	struct private_memory_range part = *r;

	for (const struct private_memory_range *o = find_overlap(others, next, r);
	     o && o < others->list + others->n && o->start < r->end; o++) {
		if (o->area != r->area)
			continue;
		part.end = o->start;
		if (part.start < part.end)
			add_range(parts, part);
		part.start = o->end;
	}
	part.end = r->end;
	if (part.start < part.end)
		add_range(parts, part);
}

static struct private_memory_range_list subtract_ranges(const struct private_memory_range_list *from,
							const struct private_memory_range_list *others)
{
	struct private_memory_range_list parts = {0};
	size_t next = 0;

	each_range(r, from)
		add_uncovered(&parts, r, others, &next);
	return parts;
}

/* ---- choosing the areas ---- */

static bool join_area(struct private_memory_range *r, const struct private_memory_range *other)
{
	if (!other || !other->area || !memory_area_grow_to_cover(other->area, r->start, r->end))
		return false;
	r->area = other->area;
	r->uffd = other->uffd;
	return true;
}

/* A part that is given back can merge with a large reservation, which only find_run() may admit. */
static void keep_areas(const struct private_memory_tracked_process *p,
		       struct private_memory_range_list *found, bool registered)
{
	size_t next = 0;

	each_range(r, found) {
		const struct private_memory_range *before = find_overlap(&p->ranges, &next, r);

		if (!before || r->area || r->is_registered != registered)
			continue;
		if ((registered || r->end <= before->end || !is_sparse(p->pagemap, r)) &&
		    join_area(r, before))
			r->unreadable = before->unreadable;
	}
}

/* The neighbours are NULL unless they are adjacent. */
struct run {
	struct private_memory_range *first, *last, *below, *above;
	uint64_t sparse_bytes;
};

static struct run run_of(const struct private_memory_range_list *all, struct private_memory_range *first,
			 struct private_memory_range *last)
{
	return (struct run){first, last,
			    first > all->list && first[-1].end == first->start ? first - 1 : nullptr,
			    last + 1 < all->list + all->n && last[1].start == last->end ? last + 1 : nullptr};
}

static int unused_uffd(const struct run *run)
{
	const unsigned int below = run->below && run->below->area ? 1U << run->below->uffd : 0;
	const unsigned int above = run->above && run->above->area ? 1U << run->above->uffd : 0;

	return __builtin_ctz(~(below | above));
}

static int by_falling_size(const void *a, const void *b)
{
	return (size_of(a) < size_of(b)) - (size_of(a) > size_of(b));
}

static uint32_t common_pages(const struct private_memory_range *a, const struct private_memory_range *b)
{
	return (uint32_t)((size_of(a) < size_of(b) ? size_of(a) : size_of(b)) / MEMORY_PAGE);
}

/* The kernel does not report where mremap() has moved a mapping, so the mapping is recognised by its contents. */
static const struct private_memory_range *find_origin(const struct private_memory_range_list *vanished,
						      const struct private_memory_range *r)
{
	const struct private_memory_range *best = nullptr;
	unsigned int most = 0;

	for (size_t i = 0; i < vanished->n && i < ORIGINS_MAX; i++) {
		const struct private_memory_range *v = &vanished->list[i];
		unsigned int found;

		if (size_of(v) < LARGE_BYTES)
			break;
		found = memory_area_count_sample_pages_matching_at(
			v->area, memory_area_address_to_page_index(v->area, v->start), common_pages(v, r),
			r->start);
		if (found > most || (found && found == most && v->start == r->start)) {
			best = v;
			most = found;
		}
	}
	return best;
}

static void follow_moves(const struct private_memory_tracked_process *p,
			 struct private_memory_range_list *found)
{
	struct private_memory_range_list vanished = subtract_ranges(&p->ranges, found);

	each_range(r, &p->lost)
		add_range(&vanished, *r);
	if (!vanished.n)
		return;
	qsort(vanished.list, vanished.n, sizeof(struct private_memory_range), by_falling_size);
	each_range(r, found) {
		/* Reading samples of a reservation would map huge pages of zeros, so that it looked used. */
		const bool may_have_moved = !r->area && size_of(r) >= LARGE_BYTES &&
					    !is_sparse(p->pagemap, r);
		const struct private_memory_range *v = may_have_moved ? find_origin(&vanished, r) : nullptr;
		const struct run alone = run_of(found, r, r);

		if (!v || (v->start == r->start && v->area->ranges)) /* it has not moved */
			continue;
		r->uffd = unused_uffd(&alone);
		r->area = memory_area_move_pages_to_new_area(
			v->area, memory_area_address_to_page_index(v->area, v->start), common_pages(v, r),
			r->start, r->end);
	}
	free(vanished.list);
}

/* Collects the adjacent ranges without an area. Returns false if `first` is not one, or exceeds the budget. */
static bool find_run(struct run *run, int pagemap, const struct private_memory_range_list *all,
		     struct private_memory_range *first, uint64_t budget)
{
	struct private_memory_range *r = first;
	uint64_t sparse_bytes = 0;

	for (; r < all->list + all->n && !r->area && (r == first || r[-1].end == r->start); r++) {
		const uint64_t more = is_sparse(pagemap, r) ? size_of(r) : 0;

		if (sparse_bytes + more > budget)
			break;
		sparse_bytes += more;
	}
	if (r == first)
		return false;
	*run = run_of(all, first, r - 1);
	run->sparse_bytes = sparse_bytes;
	return true;
}

static bool deserves_area(int pagemap, const struct private_memory_range *whole, unsigned int areas)
{
	const uint64_t needed = areas < MEMORY_AREAS / 4 * 3 ? RESIDENT_MIN_PAGES : SCARCE_MIN_PAGES;

	return areas < MEMORY_AREAS && size_of(whole) >= LARGE_BYTES &&
	       pagemap_has_at_least_pages(pagemap, whole->start, whole->end, needed);
}

/* A small addition waits, because a registered heap would continue in yet another mapping after each round. */
static void place_run(const struct private_memory_tracked_process *p, const struct run *run,
		      enum tracker_stage stage)
{
	struct private_memory_range whole = {run->first->start, run->last->end, .uffd = unused_uffd(run)};
	const bool may_join = size_of(&whole) >= LARGE_BYTES || stage == STAGE_FROZEN;

	if (!(may_join && (join_area(&whole, run->above) || join_area(&whole, run->below))) &&
	    deserves_area(p->pagemap, &whole, memory_sender_count_areas()))
		whole.area = memory_area_new_private(p->memory, whole.start, whole.end);
	if (!whole.area)
		return;
	sparse_budget -= run->sparse_bytes;
	whole.area->sparse_bytes += run->sparse_bytes;
	for (struct private_memory_range *r = run->first; r <= run->last; r++)
		join_area(r, &whole);
}

/* ---- replacing the list ---- */

/* A mapping that is registered already accepts only the userfaultfd that it has. */
static int register_range(const struct private_memory_tracked_process *p, struct private_memory_range *r)
{
	int err = -EBUSY;

	for (int i = 0; i < PROTECT_FDS_MAX && err == -EBUSY; i++) {
		r->uffd = (r->uffd + (i > 0)) % PROTECT_FDS_MAX;
		err = write_protect_register_mapping(p->uffd[r->uffd], p->pid, r->start, r->end, r->limit);
	}
	return err;
}

/* Returns the first address that no old range has had in the same area. */
static uint64_t first_uncovered(const struct private_memory_range *r,
				const struct private_memory_range_list *old, size_t *next)
{
	uint64_t at = r->start;

	for (const struct private_memory_range *o = find_overlap(old, next, r);
	     o && o < old->list + old->n && at < r->end && o->start <= at && o->area == r->area; o++)
		at = o->end;
	return at < r->end ? at : r->end;
}

/* A mapping that has changed meanwhile keeps its area, and the next update registers it. */
static struct private_memory_range_list register_ranges(const struct private_memory_tracked_process *p,
							const struct private_memory_range_list *found,
							enum tracker_stage stage)
{
	struct private_memory_range_list now = {0};
	size_t next = 0;

	each_range(r, found) {
		int err;

		if (!r->area)
			continue;
		err = r->is_registered ? 0 : register_range(p, r);
		r->new_from = r->is_registered ? first_uncovered(r, &p->ranges, &next) : r->start;
		r->unreadable |= err && (err != -EAGAIN || stage == STAGE_FROZEN);
		if (stage == STAGE_FROZEN &&
		    r->new_from < r->end) /* a failed read would come after the plan */
			r->unreadable |= pagemap_has_guard_pages(p->pagemap, r->new_from, r->end);
		add_range(&now, *r);
	}
	return now;
}

static void drop_lost(struct private_memory_tracked_process *p)
{
	each_range(r, &p->lost) {
		if (--r->area->lost)
			continue;
		sparse_budget += r->area->sparse_bytes;
		memory_area_destroy(r->area);
	}
	p->lost.n = 0;
}

/* Frees the target's memory for everything that `now` lacks. An area without ranges is kept until the next call. */
static void replace_ranges(struct private_memory_tracked_process *p, struct private_memory_range_list now)
{
	struct private_memory_range_list vanished = subtract_ranges(&p->ranges, &now);

	drop_lost(p);
	each_range(r, &now)
		r->area->ranges++;
	each_range(r, &p->ranges)
		r->area->ranges--;
	each_range(v, &vanished) {
		if (v->area->ranges) {
			memory_area_discard_pages(v->area,
						  memory_area_address_to_page_index(v->area, v->start),
						  memory_area_address_to_page_index(v->area, v->end));
			continue;
		}
		v->area->lost++;
		add_range(&p->lost, *v);
	}
	free(vanished.list);
	free(p->ranges.list);
	p->ranges = now;
}

void private_ranges_rescan_and_register_mappings(struct private_memory_tracked_process *p,
						 enum tracker_stage stage)
{
	struct private_memory_range_list found = list_mappings(p);
	struct run run;

	keep_areas(p, &found, true);
	follow_moves(p, &found);
	keep_areas(p, &found, false);
	each_range(r, &found) {
		if (!find_run(&run, p->pagemap, &found, r, sparse_budget))
			continue;
		place_run(p, &run, stage);
		r = run.last;
	}
	replace_ranges(p, register_ranges(p, &found, stage));
	free(found.list);
}

void private_ranges_untrack_for_criu_to_dump(struct private_memory_tracked_process *p, bool all)
{
	struct private_memory_range_list kept = {0};

	each_range(r, &p->ranges)
		if (!all && !r->unreadable)
			add_range(&kept, *r);
	replace_ranges(p, kept);
	drop_lost(p);
	p->is_left_to_criu = all;
}

/* ---- the forecast ---- */

uint64_t private_ranges_predict_untracked_bytes(struct private_ranges_predicted_usage *f, pid_t pid)
{
	_procfs_ struct procfs maps = procfs_open(pid, "maps");
	_close_ int pagemap = pagemap_open(pid);
	struct private_memory_range_list found = {0};
	struct procfs_map map;
	uint64_t pages = 0;

	while (procfs_next_map(&maps, &map))
		if (is_anonymous(&map))
			add_range(&found, (struct private_memory_range){map.start, map.end});
		else if (map.perms[1] == 'w' && map.perms[3] == 'p')
			pages += pagemap_count_pages_to_dump(pagemap, map.start, map.end);
	each_range(r, &found) {
		struct run run = {r, r};
		const bool is_run = find_run(&run, pagemap, &found, r, SPARSE_MAX_BYTES - f->sparse_bytes);
		const struct private_memory_range whole = {r->start, run.last->end};

		if (is_run && deserves_area(pagemap, &whole, f->areas))
			*f = (struct private_ranges_predicted_usage){f->areas + 1,
								     f->sparse_bytes + run.sparse_bytes};
		else
			pages += pagemap_count_pages_to_dump(pagemap, whole.start, whole.end);
		r = run.last;
	}
	free(found.list);
	return pages * MEMORY_PAGE;
}
