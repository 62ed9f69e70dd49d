// SPDX-License-Identifier: GPL-2.0
/* The userfaultfd and PAGEMAP_SCAN requests. See protect.h. */
#include "ckpt/memory/source/protect.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <sys/ioctl.h>
#include <sys/mman.h>

#include "ckpt/memory/format/stream.h"
#include "userland/lib/kernel/write_tracking.h"
#include "userland/lib/util/cleanup.h"

#define REGIONS	       1024
#define CATEGORY_GUARD (1 << 8) /* PAGE_IS_GUARD of Linux 6.15 */

static int open_proc(pid_t pid, const char *name)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/%s", pid, name);
	return open(path, O_RDONLY | O_CLOEXEC);
}

/* Returns the mapping that contains `address` or follows it, or one without addresses. */
static struct procmap_query mapping_from(int maps, uint64_t address)
{
	struct procmap_query query = {.size = sizeof(query),
				      .query_flags = PROCMAP_QUERY_COVERING_OR_NEXT_VMA,
				      .query_addr = address};

	return ioctl(maps, PROCMAP_QUERY, &query) == 0 ? query : (struct procmap_query){0};
}

int proc_maps_open(pid_t pid)
{
	return open_proc(pid, "maps");
}

bool shared_mappings_next(struct shared_mappings_iterator *list)
{
	struct procmap_query q = {.size = sizeof(q),
				  .query_flags = PROCMAP_QUERY_COVERING_OR_NEXT_VMA |
						 PROCMAP_QUERY_FILE_BACKED_VMA | PROCMAP_QUERY_VMA_SHARED,
				  .query_addr = list->map.end,
				  .vma_name_size = sizeof(list->path),
				  .vma_name_addr = (uintptr_t)list->path};

	*list->path = '\0';
	if (ioctl(list->maps, PROCMAP_QUERY, &q) < 0) {
		if (errno != ENAMETOOLONG)
			return false;
		q.vma_name_size = q.vma_name_addr = 0;
		if (ioctl(list->maps, PROCMAP_QUERY, &q) < 0)
			return false;
	}
	list->map = (struct procfs_map){
		q.vma_start, q.vma_end, q.vma_offset, "---s", q.dev_major << 20 | q.dev_minor,
		q.inode,     list->path};
	if (q.vma_flags & PROCMAP_QUERY_VMA_WRITABLE)
		list->map.perms[1] = 'w';
	return true;
}

bool write_protect_enable_uffd_features(int uffd, uint64_t features)
{
	struct uffdio_api api = {UFFD_API, WRITE_TRACKING_FEATURES | features};

	return ioctl(uffd, UFFDIO_API, &api) == 0;
}

/*
 * A mapping that has appeared or grown during the request may have been split at its `end`. The two parts merge again
 * when the lower one is unregistered. Returns -EAGAIN if that part was the mapping at `start`.
 */
static int undo_split(int uffd, int maps, uint64_t start, uint64_t end)
{
	const struct procmap_query lower = mapping_from(maps, end - 1);
	struct uffdio_range part = {lower.vma_start, end - lower.vma_start};

	if (lower.vma_end != end || mapping_from(maps, end).vma_start != end)
		return 0;
	if (ioctl(uffd, UFFDIO_UNREGISTER, &part) < 0 && errno != EINVAL)
		return -errno;
	return lower.vma_start <= start ? -EAGAIN : 0;
}

/*
 * The kernel unregisters a whole mapping when mremap() merges another one into it, but leaves its pages marked as
 * protected. A write then makes such a page writable and keeps the mark, so no scan would protect or report it again.
 * The request fails if the mapping has changed or a fork event is unread. The mapping is then unregistered, so that the
 * next round tries again.
 */
static int clear_stale_marks(int uffd, int maps, uint64_t start, uint64_t end)
{
	struct uffdio_writeprotect request = {{start, end - start}};
	struct procmap_query now;
	int err;

	if (ioctl(uffd, UFFDIO_WRITEPROTECT, &request) == 0)
		return 0;
	err = errno == ENOENT ? -EAGAIN : -errno;
	now = mapping_from(maps, start);
	if (now.vma_start <= start && start < now.vma_end)
		ioctl(uffd, UFFDIO_UNREGISTER,
		      &(struct uffdio_range){now.vma_start, now.vma_end - now.vma_start});
	return err;
}

/*
 * Registering a part of a mapping would split it, and mremap() fails across two mappings. The request therefore includes
 * the lower half of the free addresses into which the mapping may be growing. New mappings take the upper ones.
 */
int write_protect_register_mapping(int uffd, pid_t pid, uint64_t start, uint64_t end, uint64_t limit)
{
	_close_ int maps = proc_maps_open(pid);
	const struct procmap_query now = mapping_from(maps, start);
	const uint64_t next = mapping_from(maps, now.vma_end).vma_start;
	const uint64_t free_pages = next > now.vma_end ? (next - now.vma_end) / MEMORY_PAGE : 0;
	struct uffdio_register request = {{start, now.vma_end - start + (free_pages + 1) / 2 * MEMORY_PAGE},
					  UFFDIO_REGISTER_MODE_WP};
	int cleared, whole;

	if (now.vma_start != start || now.vma_end < end || now.vma_end > limit)
		return -EAGAIN;
	if (next && next < now.vma_end) /* the mapping has grown between the two queries */
		return -EAGAIN;
	if (ioctl(uffd, UFFDIO_REGISTER, &request) < 0)
		return -errno;
	cleared = clear_stale_marks(uffd, maps, start, now.vma_end);
	whole = free_pages ? undo_split(uffd, maps, start, start + request.range.len) : 0;
	return cleared ?: whole;
}

bool write_protect_range_including_holes(int uffd, uint64_t start, uint64_t end)
{
	struct uffdio_writeprotect request = {{start, end - start}, UFFDIO_WRITEPROTECT_MODE_WP};

	return ioctl(uffd, UFFDIO_WRITEPROTECT, &request) == 0;
}

/* ---- page tables ---- */

bool pagemap_is_address_space_alive(int pagemap)
{
	uint64_t entry;

	return pread(pagemap, &entry, sizeof(entry), 0) == sizeof(entry);
}

int pagemap_open(pid_t pid)
{
	_close_ int pagemap = open_proc(pid, "pagemap");

	return pagemap_is_address_space_alive(pagemap) ? take_fd(pagemap) : -1;
}

int proc_mem_open(pid_t pid)
{
	return open_proc(pid, "mem");
}

bool proc_mem_can_read_prot_none(void)
{
	_close_ int memory = proc_mem_open(getpid());
	void *page = mmap(nullptr, MEMORY_PAGE, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	const bool readable = pread(memory, &(char){0}, 1, (off_t)(uintptr_t)page) == 1;

	munmap(page, MEMORY_PAGE);
	return readable;
}

int pagemap_scan(int pagemap, uint64_t start, uint64_t end, struct pm_scan_arg query, pagemap_fn *fn,
		 void *arg)
{
	struct page_region regions[REGIONS];
	uint64_t pages = 0;

	query.size = sizeof(query);
	query.end = end;
	query.vec = (uintptr_t)regions;
	query.vec_len = REGIONS;
	for (query.start = start; query.start < end; query.start = query.walk_end) {
		const int n = ioctl(pagemap, PAGEMAP_SCAN, &query);

		if (n < 0)
			return -errno;
		for (int i = 0; i < n; i++) {
			fn(arg, &regions[i]);
			pages += (regions[i].end - regions[i].start) / MEMORY_PAGE;
		}
		/* The kernel can report the end of an earlier internal batch. */
		if (n && query.walk_end < regions[n - 1].end)
			query.walk_end = regions[n - 1].end;
		if (query.max_pages && pages >= query.max_pages)
			break;
	}
	return 0;
}

static void count_pages(void *pages, const struct page_region *region)
{
	*(uint64_t *)pages += (region->end - region->start) / MEMORY_PAGE;
}

bool pagemap_has_at_least_pages(int pagemap, uint64_t start, uint64_t end, uint64_t pages)
{
	const struct pm_scan_arg query = {
		.max_pages = pages, .category_anyof_mask = PAGE_EXISTS, .return_mask = PAGE_IS_WPALLOWED};
	uint64_t found = 0;

	pagemap_scan(pagemap, start, end, query, count_pages, &found);
	return found >= pages;
}

uint64_t pagemap_count_pages_to_dump(int pagemap, uint64_t start, uint64_t end)
{
	const struct pm_scan_arg query = {.category_inverted = PAGE_IS_FILE | PAGE_IS_PFNZERO,
					  .category_mask = PAGE_IS_FILE | PAGE_IS_PFNZERO,
					  .category_anyof_mask = PAGE_EXISTS,
					  .return_mask = PAGE_IS_WPALLOWED};
	uint64_t pages = 0;

	pagemap_scan(pagemap, start, end, query, count_pages, &pages);
	return pages;
}

static void note_found(void *found, const struct page_region *region)
{
	*(bool *)found = true;
}

static bool has_category(int pagemap, uint64_t start, uint64_t end, uint64_t category)
{
	const struct pm_scan_arg query = {.max_pages = 1, .category_mask = category, .return_mask = category};
	bool found = false;

	pagemap_scan(pagemap, start, end, query, note_found, &found);
	return found;
}

bool pagemap_is_uffd_registered(int pagemap, uint64_t address)
{
	return has_category(pagemap, address, address + MEMORY_PAGE, PAGE_IS_WPALLOWED);
}

bool pagemap_has_guard_pages(int pagemap, uint64_t start, uint64_t end)
{
	return has_category(pagemap, start, end, CATEGORY_GUARD);
}
