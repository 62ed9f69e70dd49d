// SPDX-License-Identifier: GPL-2.0
/* Lists the guard pages of a mapping, which exist only in its page tables. This file also runs inside CRIU. */
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/task/state.h"
#include "userland/lib/util/cleanup.h"

#define CATEGORY_GUARD (1 << 8) /* PAGE_IS_GUARD of Linux 6.15 */
#define REGIONS	       64

int task_snapshot_read_guards(struct task_snapshot *all, const struct task_range *range, pid_t pid)
{
	struct page_region found[REGIONS];
	struct pm_scan_arg scan = {.size = sizeof(scan),
				   .start = range->start,
				   .end = range->end,
				   .vec = (uintptr_t)found,
				   .vec_len = REGIONS,
				   .category_mask = CATEGORY_GUARD,
				   .return_mask = CATEGORY_GUARD};
	_close_ int pagemap = -1;
	char path[32];
	long n;

	snprintf(path, sizeof(path), "/proc/%d/pagemap", pid);
	pagemap = open(path, O_RDONLY | O_CLOEXEC);
	if (pagemap < 0)
		return -errno;
	do {
		n = syscall(SYS_ioctl, pagemap, PAGEMAP_SCAN, &scan);
		for (long i = 0; i < n; i++)
			task_snapshot_add_guard(all, &(struct task_range){.pid = range->pid,
									  .start = found[i].start,
									  .end = found[i].end});
		scan.start = n == REGIONS ? found[n - 1].end : scan.end;
	} while (scan.start < scan.end);
	return n < 0 ? -errno : 0;
}
