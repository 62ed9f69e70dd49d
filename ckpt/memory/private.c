// SPDX-License-Identifier: GPL-2.0
/*
 * Tracks the large private anonymous mappings. Each gets an area when it is registered. It keeps that area while
 * it only shrinks or splits. A mapping that has moved or grown is sent again, or left to CRIU if it is too late.
 */
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "ckpt/memory/protect.h"
#include "ckpt/memory/sender.h"
#include "ckpt/memory/tracker_int.h"
#include "ckpt/task/state.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

#define PROCESS_MIN_BYTES  (2ULL << 20)
#define MAPPING_MIN_BYTES  (1ULL << 20)
#define RESIDENT_MIN_PAGES 64
#define SPARSE_MAX_BYTES \
	(64ULL << 30) /* every round reads the bitmaps, even those of a nearly empty mapping */
#define VM_GROWSDOWN	 0x100
#define SPARSE_MAX_RATIO 16
/* Programs and CRIU leave this part of the address space unused. */
#define CARRIERS_START (48ULL << 40)
#define CARRIERS_END   (80ULL << 40)

struct range {
	uint64_t start, end;
	struct area *area;
	int uffd;	 /* index in the process's array */
	bool unreadable; /* it may contain guard pages, which only CRIU can restore */
	uint64_t absent; /* bytes without a page */
};

struct ranges {
	struct range *list; /* sorted */
	size_t n, size;
};

#define each_range(r, ranges) for (struct range *r = (ranges)->list; r < (ranges)->list + (ranges)->n; r++)

struct process {
	struct process *next;
	pid_t pid;
	int pagemap, memory; /* of the address space that the userfaultfds belong to */
	/* Neighbouring mappings get different ones. They would merge otherwise, and lose their areas. */
	int uffd[PROTECT_FDS_MAX];
	struct ranges ranges;
	uint64_t mapped; /* the size of all private mappings */
};

static struct process *processes;
static int flags_reader = -1; /* the BPF iterator over the flags of mappings */

#define each_tracked(p) for (struct process *p = processes; p; p = p->next)

/* ---- processes ---- */

void private_start(unsigned int flags_reader_id)
{
	flags_reader = tasks_open_program(flags_reader_id);
}

static uint64_t proportional_bytes(pid_t pid)
{
	_procfs_ struct procfs rollup = procfs_open(pid, "smaps_rollup");
	uint64_t kb = 0;

	while (procfs_next_line(&rollup) && sscanf(rollup.line, "Pss_Anon: %" SCNu64, &kb) != 1)
		;
	return kb << 10;
}

/* Only CRIU can restore the sharing of pages after a fork(). Without it, the memory would multiply. */
uint64_t private_eligible_bytes(pid_t pid, bool may_share)
{
	const uint64_t bytes = (uint64_t)procfs_status(pid, "RssAnon", 0, 0) << 10;

	if (bytes < PROCESS_MIN_BYTES || tracker_borrows_memory(pid))
		return 0;
	return !may_share || proportional_bytes(pid) >= bytes / 4 * 3 ? bytes : 0;
}

static struct process *find_process(pid_t pid)
{
	each_tracked(p)
		if (p->pid == pid)
			return p;
	return NULL;
}

static void attach(pid_t pid)
{
	struct process fresh = {.next = processes, .pid = pid};
	_close_ int pagemap = -1, memory = -1;

	if (find_process(pid) || !private_eligible_bytes(pid, true))
		return;
	pagemap = pagemap_open(pid);
	memory = memory_open(pid);
	if (pagemap < 0 || memory < 0 || !protect_attach(pid, 0, fresh.uffd, PROTECT_FDS_MAX))
		return;
	fresh.pagemap = take_fd(pagemap);
	fresh.memory = take_fd(memory);
	processes = memcpy(must(malloc(sizeof(fresh))), &fresh, sizeof(fresh));
}

static bool has_area(const struct range *from, const struct range *to, const struct area *area)
{
	while (from < to && from->area != area)
		from++;
	return from < to;
}

/* Frees the target's memory for everything that is not in `now`, whose ranges lie within the old ones or are new. */
static void replace_ranges(struct process *p, struct ranges now)
{
	const struct range *end = p->ranges.list + p->ranges.n;

	each_range(old, &p->ranges) {
		struct area *a = old->area;
		uint64_t at = old->start;

		if (!has_area(now.list, now.list + now.n, a)) {
			if (!has_area(old + 1, end, a))
				area_drop(a);
			continue;
		}
		each_range(r, &now) {
			if (r->area != a || r->start < old->start || r->end > old->end)
				continue;
			area_discard(a, area_page(a, at), area_page(a, r->start));
			at = r->end;
		}
		area_discard(a, area_page(a, at), area_page(a, old->end));
	}
	free(p->ranges.list);
	p->ranges = now;
}

static bool is_listed(const pid_t *pids, pid_t pid)
{
	while (*pids && *pids != pid)
		pids++;
	return *pids;
}

void private_forget_others(const pid_t *pids)
{
	for (struct process **link = &processes, *p; (p = *link);) {
		if (pagemap_is_alive(p->pagemap) && (!pids || is_listed(pids, p->pid))) {
			link = &p->next;
			continue;
		}
		*link = p->next;
		replace_ranges(p, (struct ranges){0});
		for (int i = 0; i < PROTECT_FDS_MAX; i++)
			close(p->uffd[i]);
		close(p->pagemap);
		close(p->memory);
		free(p);
	}
}

/* ---- pages ---- */

static void note_region(void *arg, const struct page_region *region)
{
	struct range *r = arg;
	const uint32_t first = area_page(r->area, region->start), end = area_page(r->area, region->end);

	if (region->categories & PAGE_EXISTS && !(region->categories & PAGE_IS_PFNZERO))
		area_mark(r->area, first, end);
	else
		area_discard(r->area, first, end);
	if (!(region->categories & PAGE_EXISTS))
		r->absent += region->end - region->start;
}

static void scan(const struct process *p, struct range *r, struct pm_scan_arg query, pagemap_fn *fn,
		 void *arg)
{
	const int err = pagemap_scan(p->pagemap, r->start, r->end, query, fn, arg);

	if (err &&
	    pagemap_is_alive(p->pagemap)) /* the scan may have protected pages without reporting them */
		sender_fail(err, "cannot scan the memory of process %d: %s", p->pid, strerror(-err));
}

/* Absent pages are not protected, because that would allocate page tables. A new page is unprotected anyway. */
static void protect_pages(const struct process *p, struct range *r, uint64_t only)
{
	scan(p, r,
	     (struct pm_scan_arg){.flags = PM_SCAN_WP_MATCHING,
				  .category_mask = only,
				  .category_anyof_mask = PAGE_EXISTS,
				  .return_mask = PAGE_EXISTS | PAGE_IS_PFNZERO},
	     note_region, r);
}

/* MADV_DONTNEED and MADV_FREE change memory by removing pages. */
static void find_absent(const struct process *p, struct range *r)
{
	r->absent = 0;
	scan(p, r,
	     (struct pm_scan_arg){.category_inverted = PAGE_EXISTS,
				  .category_mask = PAGE_EXISTS,
				  .return_mask = PAGE_EXISTS},
	     note_region, r);
}

/* ---- mappings ---- */

static bool is_trackable(const struct procfs_map *map)
{
	return strcmp(map->perms, "rw-p") == 0 && !map->inode &&
	       (!*map->path || strcmp(map->path, "[heap]") == 0 || strncmp(map->path, "[anon:", 6) == 0);
}

static void count_pages(void *pages, const struct page_region *region)
{
	*(uint64_t *)pages += (region->end - region->start) / MEMORY_PAGE;
}

static bool is_worthwhile(const struct process *p, const struct procfs_map *map)
{
	const uint64_t size = map->end - map->start;
	const uint64_t needed = size > SPARSE_MAX_BYTES ? size / MEMORY_PAGE / SPARSE_MAX_RATIO
							: RESIDENT_MIN_PAGES;
	const struct pm_scan_arg query = {
		.max_pages = needed, .category_anyof_mask = PAGE_EXISTS, .return_mask = PAGE_IS_WPALLOWED};
	uint64_t pages = 0;

	if (size >= MAPPING_MIN_BYTES)
		pagemap_scan(p->pagemap, map->start, map->end, query, count_pages, &pages);
	return pages >= needed;
}

static unsigned int neighbours_of(const struct ranges *ranges, const struct procfs_map *map)
{
	unsigned int uffds = 0;

	each_range(r, ranges)
		if (r->end == map->start || r->start == map->end)
			uffds |= 1U << r->uffd;
	return uffds;
}

/* Returns the index of the userfaultfd, or -1. A mapping that has grown accepts only the one that it has. */
static int register_mapping(const struct process *p, const struct procfs_map *map, unsigned int avoided)
{
	const int first = __builtin_ctz(~avoided);

	for (int i = 0; i < PROTECT_FDS_MAX; i++) {
		const int uffd = (first + i) % PROTECT_FDS_MAX;
		const int err = protect_register(p->uffd[uffd], p->pid, map->start, map->end);

		if (err != -EBUSY)
			return err ? -1 : uffd;
	}
	return -1;
}

/* The target's area could not grow. */
static bool may_grow_down(pid_t pid, uint64_t start)
{
	const int iterator = tasks_open_iterator(flags_reader, pid);
	_fclose_ FILE *all = iterator < 0 ? NULL : fdopen(iterator, "r");
	struct task_vm_flags vm;

	while (all && fread(&vm, sizeof(vm), 1, all) == 1)
		if (vm.start == start)
			return vm.flags & VM_GROWSDOWN;
	return true;
}

static struct range new_range(const struct process *p, const struct procfs_map *map, const struct ranges *now)
{
	struct range r = {map->start, map->end};

	if (!is_worthwhile(p, map) || may_grow_down(p->pid, map->start))
		return r;
	r.uffd = register_mapping(p, map, neighbours_of(now, map) | neighbours_of(&p->ranges, map));
	r.area = r.uffd < 0 ? NULL : area_new_private(p->memory, r.start, r.end);
	if (r.area)
		protect_pages(p, &r, 0); /* some kernels keep the protection of pages that mremap() moves */
	return r;
}

/* A new or moved mapping is not registered, even if it has the address of an old one. */
static struct range old_range(const struct process *p, int pagemap, const struct procfs_map *map)
{
	each_range(r, &p->ranges)
		if (r->start <= map->start && map->end <= r->end &&
		    pagemap_is_registered(pagemap, map->start))
			return (struct range){map->start, map->end, r->area, r->uffd, r->unreadable};
	return (struct range){0};
}

static void update_ranges(struct process *p, bool may_add)
{
	_procfs_ struct procfs maps = procfs_open(p->pid, "maps");
	_close_ int pagemap = pagemap_open(p->pid); /* the old address space can outlive an exec */
	struct ranges now = {0};
	struct procfs_map map;
	uint64_t end = 0;

	for (p->mapped = 0; procfs_next_map(&maps, &map);) {
		struct range r;

		if (map.perms[3] == 'p')
			p->mapped += map.end - map.start;
		/* The file repeats addresses if mappings merge while it is read. */
		if (map.start < end || !is_trackable(&map))
			continue;
		r = old_range(p, pagemap, &map);
		if (!r.area && may_add)
			r = new_range(p, &map, &now);
		if (!r.area)
			continue;
		now.list = grow(now.list, &now.size, now.n * sizeof(r), sizeof(r));
		now.list[now.n++] = r;
		end = r.end;
	}
	replace_ranges(p, now);
}

/* ---- rounds ---- */

#define pages_of(r) (r)->area, area_page((r)->area, (r)->start), area_page((r)->area, (r)->end)

uint64_t private_collect(const pid_t *pids, enum tracker_stage stage)
{
	uint64_t bytes = 0;

	if (stage < STAGE_FROZEN)
		private_forget_others(NULL);
	for (; stage == STAGE_ATTACHES && *pids; pids++)
		attach(*pids);
	each_tracked(p) {
		if (stage < STAGE_FROZEN)
			update_ranges(p, true);
		each_range(r, &p->ranges) {
			if (stage != STAGE_DUMPED)
				find_absent(p, r);
			protect_pages(p, r, PAGE_IS_WRITTEN);
			bytes += area_marked_bytes(pages_of(r));
		}
		if (stage >= STAGE_FROZEN && p->ranges.n && !pagemap_is_alive(p->pagemap))
			sender_fail(-EAGAIN, "process %d was killed during the dump", p->pid);
	}
	return bytes;
}

void private_send(enum tracker_stage stage, bool keep)
{
	each_tracked(p) {
		each_range(r, &p->ranges) {
			if (area_send(pages_of(r), keep))
				continue;
			r->unreadable |= pagemap_has_guard(p->pagemap, r->start, r->end);
			if (stage >= STAGE_FROZEN)
				sender_fail(-EAGAIN,
					    "the memory of process %d at %#" PRIx64 " became unreadable",
					    p->pid, r->start);
		}
	}
}

uint64_t private_bytes(void)
{
	uint64_t bytes = 0;

	each_tracked(p)
		each_range(r, &p->ranges)
			bytes += r->unreadable ? 0 : r->end - r->start - r->absent;
	return bytes;
}

/* ---- the plan ---- */

/* Returns an address that is free in the process, or 0. A child inherits its parent's region at first. */
static uint64_t find_room(pid_t pid, uint64_t size)
{
	static uint64_t next = CARRIERS_START;
	_procfs_ struct procfs maps = procfs_open(pid, "maps");
	struct procfs_map map;
	uint64_t at = next;

	while (procfs_next_map(&maps, &map) && map.start < at + size)
		if (map.end > at)
			at = memory_huge_ceil(map.end) + MEMORY_HUGE;
	if (at > CARRIERS_END || size > CARRIERS_END - at)
		return 0;
	next = at + size;
	return at;
}

static void leave_to_criu(struct process *p, bool all)
{
	struct ranges kept = {must(calloc(p->ranges.n + 1, sizeof(struct range)))};

	each_range(r, &p->ranges)
		if (!all && !r->unreadable)
			kept.list[kept.n++] = *r;
	replace_ranges(p, kept);
}

void private_leave_forked(const pid_t *pids)
{
	for (; *pids && processes; pids++) {
		struct process *parent = find_process(*pids) ? NULL : find_process(procfs_stat(*pids).parent);

		if (parent &&
		    procfs_status(*pids, "RssAnon", 0, 0) > procfs_status(parent->pid, "RssAnon", 0, 0) / 4)
			leave_to_criu(parent, true);
	}
}

void private_plan(struct plan *plan, pid_t pid)
{
	const size_t owner = plan->n - 1;
	uint64_t used = 0, carrier_size, region_size, room;
	struct process *p = find_process(pid);

	if (!p)
		return;
	update_ranges(p, false);
	leave_to_criu(p, false);
	each_range(r, &p->ranges) {
		struct plan_entry e = {.kind = PLAN_RANGE, .area = r->area->id};

		/* A huge page survives mremap() only if it stays aligned. */
		e.range = (typeof(e.range)){r->start, r->end, r->start - r->area->base,
					    used + r->start % MEMORY_HUGE};
		used = memory_huge_ceil(e.range.slot + r->end - r->start);
		plan_add(plan, &e);
	}
	carrier_size = used + MEMORY_HUGE;
	region_size = memory_huge_ceil(p->mapped + carrier_size) + MEMORY_HUGE;
	room = used ? find_room(pid, MEMORY_HUGE + carrier_size + region_size) : 0;
	if (!room) {
		plan->n = owner + 1;
		leave_to_criu(p, true);
		return;
	}
	plan->entry[owner].process.carrier = room + MEMORY_HUGE;
	plan->entry[owner].process.carrier_size = carrier_size;
	plan->entry[owner].process.region_size = region_size;
}

/* ---- verification ---- */

struct verification {
	struct area *area;
	uint32_t next;
};

static void verify_region(void *arg, const struct page_region *region)
{
	struct verification *v = arg;

	area_verify_zero(v->area, v->next, area_page(v->area, region->start));
	v->next = area_page(v->area, region->end);
	area_verify(v->area, area_page(v->area, region->start), v->next);
}

void private_verify(void)
{
	const struct pm_scan_arg existing = {.category_anyof_mask = PAGE_EXISTS, .return_mask = PAGE_EXISTS};

	each_tracked(p) {
		each_range(r, &p->ranges) {
			struct verification v = {r->area, area_page(r->area, r->start)};

			scan(p, r, existing, verify_region, &v);
			area_verify_zero(r->area, v.next, area_page(r->area, r->end));
		}
	}
}
