// SPDX-License-Identifier: GPL-2.0
/* The userfaultfd and PAGEMAP_SCAN requests. See protect.h. */
#include "ckpt/memory/protect.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/userfaultfd.h>
#include <sys/ioctl.h>

#include "ckpt/memory/stream.h"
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

/* Returns the end of the mapping that begins at `start`, or 0. */
static uint64_t mapping_end(int maps, uint64_t start)
{
	struct procmap_query query = {.size = sizeof(query), .query_addr = start};

	return ioctl(maps, PROCMAP_QUERY, &query) == 0 && query.vma_start == start ? query.vma_end : 0;
}

bool protect_enable(int uffd, uint64_t features)
{
	struct uffdio_api api = {UFFD_API, WRITE_TRACKING_FEATURES | features};

	return ioctl(uffd, UFFDIO_API, &api) == 0;
}

/* Registering a part of a mapping would split it, and mremap() fails across two mappings. */
int protect_register(int uffd, pid_t pid, uint64_t start, uint64_t end)
{
	struct uffdio_register request = {{start, end - start}, UFFDIO_REGISTER_MODE_WP};
	_close_ int maps = open_proc(pid, "maps");

	if (mapping_end(maps, start) != end)
		return -EAGAIN;
	return ioctl(uffd, UFFDIO_REGISTER, &request) < 0 ? -errno : 0;
}

bool protect_all(int uffd, uint64_t start, uint64_t end)
{
	struct uffdio_writeprotect request = {{start, end - start}, UFFDIO_WRITEPROTECT_MODE_WP};

	return ioctl(uffd, UFFDIO_WRITEPROTECT, &request) == 0;
}

/* ---- page tables ---- */

bool pagemap_is_alive(int pagemap)
{
	uint64_t entry;

	return pread(pagemap, &entry, sizeof(entry), 0) == sizeof(entry);
}

int pagemap_open(pid_t pid)
{
	_close_ int pagemap = open_proc(pid, "pagemap");

	return pagemap_is_alive(pagemap) ? take_fd(pagemap) : -1;
}

int memory_open(pid_t pid)
{
	return open_proc(pid, "mem");
}

int pagemap_scan(int pagemap, uint64_t start, uint64_t end, struct pm_scan_arg query, pagemap_fn *fn,
		 void *arg)
{
	struct page_region regions[REGIONS];

	query.size = sizeof(query);
	query.end = end;
	query.vec = (uintptr_t)regions;
	query.vec_len = REGIONS;
	for (query.start = start; query.start < end; query.start = query.walk_end) {
		const int n = ioctl(pagemap, PAGEMAP_SCAN, &query);

		if (n < 0)
			return -errno;
		for (int i = 0; i < n; i++)
			fn(arg, &regions[i]);
		/* The kernel can report the end of an earlier internal batch. */
		if (n && query.walk_end < regions[n - 1].end)
			query.walk_end = regions[n - 1].end;
		if (query.max_pages)
			break;
	}
	return 0;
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

bool pagemap_is_registered(int pagemap, uint64_t address)
{
	return has_category(pagemap, address, address + MEMORY_PAGE, PAGE_IS_WPALLOWED);
}

bool pagemap_has_guard(int pagemap, uint64_t start, uint64_t end)
{
	return has_category(pagemap, start, end, CATEGORY_GUARD);
}
