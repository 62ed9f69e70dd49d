// SPDX-License-Identifier: GPL-2.0
/*
 * Tracks large shared memory segments. The changed pages of a segment are those that
 * any process has written through its mapping, here called a view.
 *
 * The page tables are the only evidence of a write; see mappers.h. Where it is lost, all pages are compared. That
 * includes a short shmat(), which the status of a System V segment reveals. Memfds and files can also be
 * written through a descriptor or a short-lived mapping without a trace, so they are compared in every round.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "ckpt/images/images.h"
#include "ckpt/memory/source/mappers.h"
#include "ckpt/memory/source/pause.h"
#include "ckpt/memory/source/protect.h"
#include "ckpt/memory/source/segment.h"
#include "ckpt/memory/source/sender.h"
#include "ckpt/memory/source/tracker_int.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/system/parallel.h"

#define DENSE_VIEWS_MAX	   32 /* the page tables of each take 0.2 % of the segment */
#define AVAILABLE_SHARE	   4  /* all of them may take a quarter of the available memory */
#define DENSE_SHADOW_BYTES (256 << 20)
#define VIEW_COST_BYTES	   (1ULL << 20) /* the freeze compares this much in the time in which it scans a view */
#define COMPARED_MAX_BYTES (63ULL << 20) /* more would need a note in the dry run */
#define LISTINGS_MAX	   8

struct segment {
	struct segment *next;
	struct memory_sender_area *area;
	struct shared_memory_segment file;
	enum shared_tracking tracking;
	bool has_registered_views;
	_Atomic bool guarded; /* it has guard pages, which only CRIU can restore */
	bool attached;	      /* it may have been written through a mapping that is not a view */
	unsigned int views;
};

struct view {
	pid_t pid;
	struct segment *segment;
	uint64_t start, end, offset;
	int pagemap; /* during a scan */
};

static struct segment *segments;
static uint64_t compared, doubted;
static struct {
	struct view *list;
	size_t n, size;
} views;

#define each_segment(s) for (struct segment *s = segments; s; s = s->next)
#define each_view(v)	for (struct view *v = views.list; v < views.list + views.n; v++)

/* ---- segments ---- */

static struct segment *new_segment(pid_t pid, const struct procfs_map *map)
{
	struct segment fresh = {.next = segments};
	unsigned int n = 0;

	each_segment(s)
		n++;
	if (n == SEGMENTS_MAX || !shm_segment_open_from_mapping(&fresh.file, pid, map, n < SEGMENTS_MAX / 2))
		return nullptr;
	fresh.tracking = shm_segment_is_writable_via_fd(&fresh.file) ? TRACKING_NONE : TRACKING_DENSE;
	fresh.area = memory_area_new_shared(fresh.file.fd, &fresh.file.description);
	if (!fresh.area) {
		shm_segment_close(&fresh.file);
		return nullptr;
	}
	fresh.area->keeps_zeros =
		shm_segment_is_writable_via_fd(&fresh.file); /* they may have been preallocated */
	if (fresh.tracking)
		write_tracking_set_writes_missed(); /* nothing has been sent yet */
	return segments = memcpy(must(malloc(sizeof(fresh))), &fresh, sizeof(fresh));
}

static void drop_segments(bool (*is_obsolete)(const struct segment *s))
{
	for (struct segment **link = &segments, *s; (s = *link);) {
		if (!is_obsolete(s)) {
			link = &s->next;
			continue;
		}
		*link = s->next;
		shm_segment_close(&s->file);
		memory_area_destroy(s->area);
		free(s);
	}
}

static bool is_outdated(const struct segment *s)
{
	return shm_segment_has_stale_metadata(&s->file);
}

static bool is_unmapped(const struct segment *s)
{
	return !s->views;
}

static bool is_left_to_criu(const struct segment *s)
{
	return s->guarded || is_outdated(s);
}

/* Marks the pages that hold data on either node. */
static void mark_all(const struct segment *s)
{
	memory_area_mark_sent_pages_dirty(s->area);
	for (off_t at = 0, end; (at = lseek(s->area->file, at, SEEK_DATA)) >= 0; at = end) {
		end = lseek(s->area->file, at, SEEK_HOLE);
		if (end < 0)
			break;
		memory_area_mark_dirty(s->area, (uint32_t)((uint64_t)at / MEMORY_PAGE),
				       (uint32_t)(((uint64_t)end + MEMORY_PAGE - 1) / MEMORY_PAGE));
	}
	if (errno != ENXIO)
		memory_sender_set_error(-errno, "cannot read a shared memory segment: %s", strerror(errno));
}

/* ---- views ---- */

static bool has_tracked_segment(void)
{
	each_segment(s)
		if (s->tracking)
			return true;
	return false;
}

static struct segment *find_segment(const struct procfs_map *map)
{
	struct segment *s = segments;

	while (s && !shm_segment_backs_mapping(&s->file, map))
		s = s->next;
	return s;
}

/* Returns false if the process has exited. It may have left a child that the listing lacks. */
static bool list_views_of(pid_t pid, bool may_add)
{
	_close_ int maps = proc_maps_open(pid);
	struct shared_mappings_iterator list = {maps};
	const struct procfs_map *map = &list.map;
	const size_t first = views.n;

	while (shared_mappings_next(&list)) {
		struct segment *s = find_segment(map)
					    ?: may_add && shm_segment_kind_of_mapping(map)
					       ? new_segment(pid, map)
					       : nullptr;

		if (!s || (views.n == first && tracker_is_vfork_child(pid)))
			continue;
		s->views++;
		views.list =
			grow(views.list, &views.size, views.n * sizeof(struct view), sizeof(struct view));
		views.list[views.n++] = (struct view){pid, s, map->start, map->end, map->offset};
	}
	if (views.n == first && has_tracked_segment() && tracked_mm_has_main_thread_exited(pid))
		write_tracking_set_writes_missed();
	return maps >= 0;
}

static bool list_views(const pid_t *pids, bool may_add)
{
	bool complete = true;

	views.n = 0;
	each_segment(s)
		s->views = 0;
	for (; *pids; pids++)
		complete &= list_views_of(*pids, may_add);
	return complete;
}

static void look_for_guards(const struct view *v, int pagemap, uint64_t start, uint64_t end)
{
	if (pagemap_has_guard_pages(pagemap, start, end))
		v->segment->guarded = true;
}

/* Without page tables, a written huge page could be unmapped without a trace, so dense tracking protects everything. */
static bool register_view(const struct view *v, enum tracker_stage stage)
{
	const struct write_tracked_mm *m = tracked_mm_find_by_pid(v->pid)
						   ?: stage == STAGE_ATTACHES
						      ? tracked_mm_start_tracking_process(v->pid)
						      : nullptr;
	_close_ int pagemap = pagemap_open(v->pid);

	look_for_guards(v, pagemap, v->start, v->end);
	return m && stage < STAGE_FROZEN &&
	       write_protect_register_mapping(m->uffd, v->pid, v->start, v->end, v->end) == 0 &&
	       (v->segment->tracking == TRACKING_SPARSE ||
		write_protect_range_including_holes(m->uffd, v->start, v->end));
}

/* The kernel unmaps a large page of shared memory when it splits it. */
static bool node_has_huge_shmem(void)
{
	bool found = value_read("ShmemHugePages:", 0, "/proc/meminfo");

	for (int kb = 8; !found && kb < 2048; kb *= 2)
		found = value_read(
			"", 0, "/sys/kernel/mm/transparent_hugepage/hugepages-%dkB/stats/shmem_alloc", kb);
	return found;
}

/* The page tables stay until their processes exit, even after a rollback. */
enum shared_tracking shared_memory_choose_tracking_mode(unsigned int n_views, uint64_t size,
							bool has_huge_pages)
{
	const uint64_t kb = value_read("MemAvailable:", 0, "/proc/meminfo");
	const bool fits = n_views * (size / MEMORY_HUGE_PAGES) <= (kb << 10) / AVAILABLE_SHARE;

	/* A shadow lasts long enough for any number of further processes, and each inherits the page tables. */
	if (has_huge_pages || (fits && n_views <= DENSE_VIEWS_MAX &&
			       (size <= DENSE_SHADOW_BYTES || !memory_sender_is_one_way())))
		return TRACKING_DENSE;
	return !node_has_huge_shmem() ? TRACKING_SPARSE : fits ? TRACKING_DENSE : TRACKING_NONE;
}

/*
 * Tracking stops each process once, and then causes page faults in all of them. A migration therefore compares a segment
 * that has many views and little data. A shadow lasts long enough for the segment to fill.
 */
static enum shared_tracking choose_tracking(const struct segment *s)
{
	const struct memory_stream_shm_description *is = &s->file.description;

	if (s->views > DENSE_VIEWS_MAX && !is->huge_shift && !memory_sender_is_one_way() &&
	    (uint64_t)s->file.st.st_blocks * S_BLKSIZE <= MIN(s->views * VIEW_COST_BYTES, COMPARED_MAX_BYTES))
		return TRACKING_NONE;
	return shared_memory_choose_tracking_mode(s->views, is->size, is->huge_shift);
}

/* Sparse tracking cannot tell an untouched page from a written one that the kernel has unmapped since. */
static bool node_may_have_unmapped(void)
{
	static long long before = -1;
	const long long now =
		value_read("pgscan_anon ", 0, "/proc/vmstat") + value_read("pswpout ", 0, "/proc/vmstat") +
		value_read("zswpout ", 0, "/proc/vmstat") + value_read("thp_file_alloc ", 0, "/proc/vmstat");
	const bool has_changed = now != before;

	before = now;
	return has_changed || node_has_huge_shmem();
}

enum coverage { VIEWS_KNOWN, VIEWS_ADDED, VIEWS_MISSING };

static enum coverage register_views(enum tracker_stage stage)
{
	enum coverage coverage = VIEWS_KNOWN;

	pause_share_tracer(true);
	each_view(v) {
		struct segment *s = v->segment;
		const struct write_tracked_mm *m = s->tracking ? tracked_mm_find_by_pid(v->pid) : nullptr;

		if (s->tracking && !s->has_registered_views)
			s->tracking = choose_tracking(s);
		s->has_registered_views = true;
		if (!s->tracking || (m && pagemap_is_uffd_registered(m->pagemap, v->start)))
			continue;
		if (!register_view(v, stage))
			coverage = VIEWS_MISSING;
		else if (coverage == VIEWS_KNOWN)
			coverage = VIEWS_ADDED;
	}
	pause_share_tracer(false);
	return coverage;
}

static void note_written(void *arg, const struct page_region *region)
{
	const struct view *v = arg;
	const uint64_t first = (region->start - v->start + v->offset) / MEMORY_PAGE;
	const uint64_t end = first + (region->end - region->start) / MEMORY_PAGE;

	if (first < v->segment->area->pages)
		memory_area_mark_dirty(v->segment->area, (uint32_t)first,
				       end < UINT32_MAX ? (uint32_t)end : UINT32_MAX);
	if (region->categories & PAGE_IS_SWAPPED || v->segment->tracking == TRACKING_DENSE)
		look_for_guards(v, v->pagemap, region->start, region->end);
}

static void scan_tracked(struct view *v, const struct write_tracked_mm *m, bool protects)
{
	const bool is_sparse = v->segment->tracking == TRACKING_SPARSE;
	const struct pm_scan_arg written = {.flags = protects ? PM_SCAN_WP_MATCHING : 0,
					    .category_mask = PAGE_IS_WRITTEN,
					    .category_anyof_mask = is_sparse ? PAGE_EXISTS : 0,
					    .return_mask = is_sparse ? PAGE_IS_SWAPPED : PAGE_IS_WRITTEN};

	v->pagemap = m->pagemap;
	if (pagemap_scan(m->pagemap, v->start, v->end, written, note_written, v) < 0)
		write_tracking_set_writes_missed();
}

struct scan {
	const struct memory_tracker_hooks *hooks;
	enum tracker_stage stage;
};

/* Runs in several threads. */
static void scan_view(void *arg, size_t i)
{
	const struct scan *scan = arg;
	struct view *v = &views.list[i];
	const struct write_tracked_mm *m = v->segment->tracking ? tracked_mm_find_by_pid(v->pid) : nullptr;
	_close_ int pagemap = v->segment->tracking ? -1 : pagemap_open(v->pid);

	if (scan->hooks->interrupted(0))
		return;
	if (m)
		scan_tracked(v, m, scan->stage < STAGE_FROZEN);
	else if (!v->segment->tracking)
		look_for_guards(v, pagemap, v->start, v->end);
}

static void scan_retired(const struct write_tracked_mm *m)
{
	struct shared_mappings_iterator list = {m->maps};

	while (shared_mappings_next(&list)) {
		struct view v = {m->pid, find_segment(&list.map), list.map.start, list.map.end,
				 list.map.offset};

		if (v.segment && v.segment->tracking && pagemap_is_uffd_registered(m->pagemap, v.start))
			scan_tracked(&v, m, false);
		else if (v.segment && v.segment->tracking)
			write_tracking_set_writes_missed();
	}
}

void shared_memory_release_exited(void)
{
	tracked_mm_scan_and_drop_exited(scan_retired);
}

/* An unregistered process raises no event when it forks. */
static bool is_still(const struct memory_tracker_hooks *hooks, const pid_t *pids)
{
	_free_ pid_t *now = must(hooks->pids());
	size_t i = 0;

	while (pids[i] && pids[i] == now[i])
		i++;
	return pids[i] == now[i];
}

/*
 * Repeats the listing until all views are known, because a process can fork until its views are registered.
 * Returns true if a write may have gone unseen. If that is still possible, the next round learns of it too.
 */
static bool update_views(const struct memory_tracker_hooks *hooks, enum tracker_stage stage)
{
	bool unseen = false;

	for (int i = 0; i < LISTINGS_MAX; i++) {
		_free_ pid_t *pids = must(hooks->pids());
		bool complete = true;
		enum coverage coverage;

		tracked_mm_scan_and_drop_exited(scan_retired);
		unseen |= write_tracking_test_and_clear_writes_missed();
		if (unseen && tracked_mm_any_exist() && stage < STAGE_FROZEN) {
			complete = wait_for_running_syscalls_to_finish(pids, hooks->interrupted);
			free(pids);
			pids = must(hooks->pids());
		}
		complete &= list_views(pids, stage < STAGE_FROZEN);
		coverage = register_views(stage);
		if (unseen && tracked_mm_any_exist() && stage < STAGE_FROZEN)
			complete &= is_still(hooks, pids);
		if (coverage == VIEWS_KNOWN && (complete || !unseen))
			return unseen;
		unseen = true;
		if (coverage == VIEWS_MISSING || hooks->interrupted(0))
			break;
	}
	write_tracking_set_writes_missed();
	return true;
}

/* ---- rounds ---- */

static bool has_sparse_segment(void)
{
	each_segment(s)
		if (s->tracking == TRACKING_SPARSE)
			return true;
	return false;
}

uint64_t shared_memory_collect_dirty_pages(const struct memory_tracker_hooks *hooks, enum tracker_stage stage)
{
	uint64_t bytes = 0;
	bool unseen;

	compared = doubted = 0;
	if (!segments && stage != STAGE_ATTACHES)
		return 0;
	if (stage < STAGE_FROZEN)
		drop_segments(is_outdated);
	else
		tracked_mm_resolve_all_pending_forks();
	unseen = update_views(hooks, stage);
	if (stage < STAGE_FROZEN)
		drop_segments(is_unmapped);
	parallel_for(views.n, scan_view, &(struct scan){hooks, stage});
	tracked_mm_scan_and_drop_exited(scan_retired);
	if (has_sparse_segment() && node_may_have_unmapped())
		write_tracking_set_writes_missed(); /* also for the next round, because the kernel counts a page before it unmaps it */
	unseen |= write_tracking_has_missed_writes();
	each_segment(s) {
		uint64_t dirty;
		bool whole;

		if (s->guarded && stage == STAGE_FROZEN)
			memory_sender_set_error(-EAGAIN,
						"the application has added guard pages to its shared memory");
		if (stage < STAGE_FROZEN)
			s->attached = shm_segment_may_have_other_mappings(&s->file, s->views);
		whole = unseen || !s->tracking || s->attached;
		if (!s->guarded && whole)
			mark_all(s);
		dirty = memory_area_dirty_bytes(s->area, 0, s->area->pages);
		*(whole ? &compared : &bytes) += dirty;
		doubted += whole && s->tracking ? dirty : 0;
	}
	return bytes;
}

uint64_t shared_memory_bytes_to_compare(void)
{
	return compared;
}

uint64_t shared_memory_bytes_to_compare_once(void)
{
	return doubted;
}

void shared_memory_send_dirty_pages(bool keep)
{
	each_segment(s)
		if (!s->guarded && !memory_area_send_dirty_pages(s->area, 0, s->area->pages, keep))
			memory_sender_set_error(-EIO, "cannot read a shared memory segment");
}

uint64_t shared_memory_bytes_left_to_criu(pid_t pid, uint64_t resident)
{
	uint64_t named = shm_total_posix_and_sysv_bytes(pid);

	each_segment(s) {
		const uint64_t size = s->guarded ? 0 : s->file.description.size;

		resident = bytes_in_excess_of(resident, size);
		named = bytes_in_excess_of(named, s->file.description.kind == SEGMENT_MEMFD ? 0 : size);
	}
	return named > resident ? named : resident;
}

void shared_memory_add_to_plan(struct memory_placement_plan *plan)
{
	drop_segments(is_left_to_criu);
	each_segment(s) {
		s->attached =
			shm_segment_may_have_other_mappings(&s->file, s->views); /* before CRIU attaches it */
		memory_plan_add_entry(plan, &(struct memory_placement_plan_entry){
						    .kind = PLAN_SEGMENT,
						    .area = s->area->id,
						    .segment = {s->file.st.st_dev, s->file.st.st_ino}});
	}
}

void shared_memory_omit_from_dev_shm_archive(int images)
{
	_close_ int list = -1;

	each_segment(s) {
		if (s->file.description.kind != SEGMENT_POSIX)
			continue;
		if (list < 0)
			list = openat(images, CKPT_SHM_OMITTED, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
				      0600);
		if (dprintf(list, "./%s\n", s->file.description.name) < 0)
			memory_sender_set_error(-ENOSPC, "cannot write to the image directory: %s",
						strerror(errno));
	}
}

void shared_memory_link_files_on_target(void)
{
	each_segment(s) {
		const struct memory_stream_shm_file_attrs link = shm_segment_get_file_attrs(&s->file);

		if (s->file.description.kind != SEGMENT_POSIX)
			continue;
		/* CRIU has looked for a build ID, so a preallocated first page now counts as data. */
		if (lseek(s->area->file, 0, SEEK_DATA) == 0)
			memory_area_mark_dirty(s->area, 0, 1);
		memory_area_send_dirty_pages(s->area, 0, 1, false);
		memory_area_send_shm_file_attrs(s->area, &link);
	}
}

void shared_memory_verify_pages_on_target(void)
{
	each_segment(s)
		memory_area_verify_on_target(s->area, 0, s->area->pages);
}
