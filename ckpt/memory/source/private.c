// SPDX-License-Identifier: GPL-2.0
/* Tracks the private anonymous memory of the large processes. private_ranges.c follows their mappings. */
#include <errno.h>
#include <inttypes.h>
#include <linux/kcmp.h>
#include <search.h>
#include <string.h>
#include <sys/syscall.h>

#include "ckpt/memory/source/private_ranges.h"
#include "ckpt/memory/source/sharing.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"

#define PROCESS_MIN_BYTES (2ULL << 20)
/* Programs and CRIU leave this part of the address space unused. */
#define STAGINGS_START (48ULL << 40)
#define STAGINGS_END   (80ULL << 40)
#define LARGE_CHILD_KB (32 << 10)
/* A child that writes a snapshot is expected to exit within a minute plus the time for its memory. */
#define SNAPSHOT_S	  60
#define SNAPSHOT_KB_PER_S (32 << 10)

static struct private_memory_tracked_process *processes;
static void *processes_by_pid;
static uint64_t next_room = STAGINGS_START;

#define each_tracked(p) for (struct private_memory_tracked_process *p = processes; p; p = p->next)

/* ---- processes ---- */

bool tracker_is_vfork_child(pid_t pid)
{
	return syscall(SYS_kcmp, pid, procfs_stat(pid).parent, KCMP_VM, 0, 0) == 0;
}

/* Only CRIU can restore the sharing of pages after a fork(). Without it, the memory would multiply. */
uint64_t private_memory_trackable_bytes(pid_t pid, bool may_share)
{
	const uint64_t bytes = memory_anonymous_bytes(pid);

	if (bytes < PROCESS_MIN_BYTES || procfs_stat(pid).state == 'T' || tracker_is_vfork_child(pid))
		return 0;
	return !may_share || memory_proportional_bytes(pid) >= bytes / 4 * 3 ? bytes : 0;
}

static struct private_memory_tracked_process *find_process(pid_t pid)
{
	struct private_memory_tracked_process **p = tfind(&pid, &processes_by_pid, tracker_compare_pids);

	return p ? *p : nullptr;
}

bool private_memory_is_tracked(pid_t pid)
{
	return find_process(pid);
}

static void attach(pid_t pid, bool may_share)
{
	struct private_memory_tracked_process fresh = {.next = processes, .pid = pid};
	_close_ int pagemap = -1, memory = -1;

	if (find_process(pid) || !private_memory_trackable_bytes(pid, may_share))
		return;
	pagemap = pagemap_open(pid);
	memory = proc_mem_open(pid);
	if (pagemap < 0 || memory < 0 ||
	    !write_protect_create_uffds_in_process(pid, 0, fresh.uffd, PROTECT_FDS_MAX))
		return;
	fresh.pagemap = take_fd(pagemap);
	fresh.memory = take_fd(memory);
	processes = memcpy(must(malloc(sizeof(fresh))), &fresh, sizeof(fresh));
	must(tsearch(processes, &processes_by_pid, tracker_compare_pids));
}

void private_memory_track_fork_parent(pid_t pid)
{
	attach(pid, false);
}

static void detach(struct private_memory_tracked_process **link)
{
	struct private_memory_tracked_process *p = *link;

	*link = p->next;
	tdelete(p, &processes_by_pid, tracker_compare_pids);
	private_ranges_untrack_for_criu_to_dump(p, true);
	free(p->ranges.list);
	free(p->lost.list);
	for (int i = 0; i < PROTECT_FDS_MAX; i++)
		close(p->uffd[i]);
	close(p->pagemap);
	close(p->memory);
	free(p);
}

void private_memory_forget_stale_processes(const pid_t *pids)
{
	each_tracked(p)
		p->is_listed = !pids;
	for (struct private_memory_tracked_process *p; pids && *pids; pids++)
		if ((p = find_process(*pids)))
			p->is_listed = true;
	for (struct private_memory_tracked_process **link = &processes, *p; (p = *link);)
		if (p->is_listed && pagemap_is_address_space_alive(p->pagemap))
			link = &p->next;
		else
			detach(link);
}

void private_memory_forget_process(pid_t pid)
{
	struct private_memory_tracked_process **link = &processes;

	while (*link && (*link)->pid != pid)
		link = &(*link)->next;
	if (*link)
		detach(link);
}

/* ---- pages ---- */

static void note_region(void *arg, const struct page_region *region)
{
	struct private_memory_range *r = arg;
	const uint32_t first = memory_area_address_to_page_index(r->area, region->start),
		       end = memory_area_address_to_page_index(r->area, region->end);

	if (region->categories & PAGE_EXISTS && !(region->categories & PAGE_IS_PFNZERO))
		memory_area_mark_dirty(r->area, first, end);
	else
		memory_area_discard_pages(r->area, first, end);
	if (!(region->categories & PAGE_EXISTS))
		r->absent += region->end - region->start;
}

static void scan(const struct private_memory_tracked_process *p, struct private_memory_range *r,
		 struct pm_scan_arg query, pagemap_fn *fn, void *arg)
{
	const int err = pagemap_scan(p->pagemap, r->start, r->end, query, fn, arg);

	if (err && pagemap_is_address_space_alive(
			   p->pagemap)) /* the scan may have protected pages without reporting them */
		memory_sender_set_error(err, "cannot scan the memory of process %d: %s", p->pid,
					strerror(-err));
}

/* Absent pages are not protected, because that would allocate page tables. A new page is unprotected anyway. */
static void protect_pages(const struct private_memory_tracked_process *p, struct private_memory_range *r)
{
	struct pm_scan_arg query = {.flags = PM_SCAN_WP_MATCHING,
				    .category_mask = PAGE_IS_WRITTEN,
				    .category_anyof_mask = PAGE_EXISTS,
				    .return_mask = PAGE_EXISTS | PAGE_IS_PFNZERO};
	struct private_memory_range known = *r, added = *r;

	known.end = added.start = r->new_from;
	scan(p, &known, query, note_region, &known);
	query.category_mask = 0;
	scan(p, &added, query, note_region, &added);
	r->new_from = r->end;
}

/* MADV_DONTNEED and MADV_FREE change memory by removing pages. */
static void find_absent(const struct private_memory_tracked_process *p, struct private_memory_range *r)
{
	r->absent = 0;
	scan(p, r,
	     (struct pm_scan_arg){.category_inverted = PAGE_EXISTS,
				  .category_mask = PAGE_EXISTS,
				  .return_mask = PAGE_EXISTS},
	     note_region, r);
}

/* ---- rounds ---- */

#define pages_of(r)                                                          \
	(r)->area, memory_area_address_to_page_index((r)->area, (r)->start), \
		memory_area_address_to_page_index((r)->area, (r)->end)

uint64_t private_memory_collect_dirty_pages(const pid_t *pids, enum tracker_stage stage)
{
	uint64_t bytes = 0;

	if (stage < STAGE_FROZEN)
		private_memory_forget_stale_processes(nullptr);
	for (; stage == STAGE_ATTACHES && *pids; pids++)
		attach(*pids, true);
	each_tracked(p) {
		if (stage < STAGE_FROZEN && !p->is_left_to_criu)
			private_ranges_rescan_and_register_mappings(p, stage);
		each_range(r, &p->ranges) {
			if (stage != STAGE_DUMPED)
				find_absent(p, r);
			protect_pages(p, r);
			bytes += memory_area_dirty_bytes(pages_of(r));
		}
		if (stage >= STAGE_FROZEN && p->ranges.n && !pagemap_is_address_space_alive(p->pagemap))
			memory_sender_set_error(-EAGAIN, "process %d was killed during the dump", p->pid);
	}
	return bytes;
}

uint64_t private_memory_send_dirty_pages(enum tracker_stage stage, bool keep)
{
	uint64_t missed = 0;

	each_tracked(p) {
		each_range(r, &p->ranges) {
			r->area->pid = p->pid;
			r->area->pagemap = p->pagemap;
			if (memory_area_send_dirty_pages(pages_of(r), keep))
				continue;
			r->unreadable |= pagemap_has_guard_pages(p->pagemap, r->start, r->end);
			missed += r->unreadable ? 0 : memory_area_dirty_bytes(pages_of(r));
			if (stage >= STAGE_FROZEN)
				memory_sender_set_error(-EAGAIN,
							"the memory of process %d at %#" PRIx64
							" became unreadable",
							p->pid, r->start);
		}
	}
	return missed;
}

uint64_t private_memory_tracked_bytes(void)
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
	_procfs_ struct procfs maps = procfs_open(pid, "maps");
	struct procfs_map map;
	uint64_t at = next_room;

	while (procfs_next_map(&maps, &map) && map.start < at + size)
		if (map.end > at)
			at = memory_round_up_to_huge_page(map.end) + MEMORY_HUGE;
	if (at > STAGINGS_END || size > STAGINGS_END - at)
		return 0;
	next_room = at + size;
	return at;
}

void private_memory_untrack_if_large_child_forked(const pid_t *pids)
{
	for (; *pids && processes; pids++) {
		struct private_memory_tracked_process *parent =
			find_process(*pids) ? nullptr : find_process(procfs_stat(*pids).parent);

		if (parent && !parent->has_large_child &&
		    procfs_status(*pids, "RssAnon", 0, 0) > procfs_status(parent->pid, "RssAnon", 0, 0) / 4) {
			parent->has_large_child = true;
			private_ranges_untrack_for_criu_to_dump(parent, true);
		}
	}
}

static bool is_snapshot_child(pid_t pid, enum tracker_stage stage)
{
	const struct procfs_stat stat = procfs_stat(pid);
	const int64_t kb = procfs_status(pid, "RssAnon", 0, 0);
	const int64_t age_s = boottime_ms() / 1000 - (int64_t)stat.start_ticks / sysconf(_SC_CLK_TCK);

	return kb >= LARGE_CHILD_KB && age_s < SNAPSHOT_S + kb / SNAPSHOT_KB_PER_S &&
	       procfs_status(stat.parent, "RssAnon", 0, 0) >= LARGE_CHILD_KB &&
	       (stage == STAGE_FROZEN || !private_memory_trackable_bytes(pid, true));
}

bool private_memory_refuse_snapshot(const pid_t *pids, enum tracker_stage stage)
{
	while (*pids && (find_process(*pids) || !is_snapshot_child(*pids, stage)))
		pids++;
	if (*pids)
		memory_sender_set_error(
			-EAGAIN,
			"process %d is a large forked child, whose memory would be copied in the freeze",
			*pids);
	return *pids;
}

void private_memory_end_dump(bool has_failed)
{
	next_room = STAGINGS_START;
	each_tracked(p) {
		p->is_left_to_criu = p->has_large_child;
		p->has_large_child = false;
		if (!has_failed)
			continue;
		each_range(r, &p->ranges) {
			r->new_from = r->start;
			protect_pages(p, r);
		}
	}
}

/* Neighbours in an area become one entry, so the target places them as one mapping. Returns the size of the slots. */
static uint64_t add_ranges(struct memory_placement_plan *plan, const struct private_memory_range_list *ranges)
{
	const struct private_memory_range *end = ranges->list + ranges->n;
	uint64_t used = 0;

	each_range(r, ranges) {
		struct memory_placement_plan_entry e = {.kind = PLAN_RANGE, .area = r->area->id};

		/* A huge page survives mremap() only if it stays aligned. */
		e.range = (typeof(e.range)){r->start, r->end, r->start - r->area->base,
					    used + r->start % MEMORY_HUGE};
		while (r + 1 < end && r[1].start == r->end && r[1].area == r->area)
			e.range.end = (++r)->end;
		used = memory_round_up_to_huge_page(e.range.slot + e.range.end - e.range.start);
		memory_plan_add_entry(plan, &e);
	}
	return used;
}

void private_memory_add_to_plan(struct memory_placement_plan *plan, pid_t pid)
{
	const size_t owner = plan->n - 1;
	uint64_t used, staging_size, region_size, room;
	struct private_memory_tracked_process *p = find_process(pid);

	if (!p || p->is_left_to_criu)
		return;
	private_ranges_rescan_and_register_mappings(p, STAGE_FROZEN);
	private_ranges_untrack_for_criu_to_dump(p, false);
	used = add_ranges(plan, &p->ranges);
	staging_size = used + MEMORY_HUGE;
	region_size = memory_round_up_to_huge_page(p->mapped + staging_size) + MEMORY_HUGE;
	room = used ? find_room(pid, MEMORY_HUGE + staging_size + region_size) : 0;
	if (!room) {
		plan->n = owner + 1;
		private_ranges_untrack_for_criu_to_dump(p, true);
		return;
	}
	plan->entry[owner].process.staging = room + MEMORY_HUGE;
	plan->entry[owner].process.staging_size = staging_size;
	plan->entry[owner].process.region_size = region_size;
}

/* ---- verification ---- */

struct verification {
	struct memory_sender_area *area;
	uint32_t next;
};

static void verify_region(void *arg, const struct page_region *region)
{
	struct verification *v = arg;

	memory_area_verify_zero_on_target(v->area, v->next,
					  memory_area_address_to_page_index(v->area, region->start));
	v->next = memory_area_address_to_page_index(v->area, region->end);
	memory_area_verify_on_target(v->area, memory_area_address_to_page_index(v->area, region->start),
				     v->next);
}

void private_memory_verify_pages_on_target(void)
{
	const struct pm_scan_arg existing = {.category_anyof_mask = PAGE_EXISTS, .return_mask = PAGE_EXISTS};

	each_tracked(p) {
		each_range(r, &p->ranges) {
			struct verification v = {r->area,
						 memory_area_address_to_page_index(r->area, r->start)};

			scan(p, r, existing, verify_region, &v);
			memory_area_verify_zero_on_target(r->area, v.next,
							  memory_area_address_to_page_index(r->area, r->end));
		}
	}
}
