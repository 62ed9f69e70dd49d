// SPDX-License-Identifier: GPL-2.0
/*
 * Memory handling for pre-copy. The kernel keeps one soft-dirty bit per page table entry, so a single bit
 * covers a 2 MB huge page, and a program with scattered small writes would never converge. Applying
 * MADV_COLD to one base page splits the huge page; its only other effect is to move that base page to the
 * inactive list.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "ckpt/memory/memory.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/kernel/soft_dirty.h"

#define BATCH 512 /* iovecs per process_madvise() call */

bool ckpt_can_track_dirty(void)
{
	return soft_dirty_works();
}

/* Returns a field of /proc/PID/status, in kB. */
static uint64_t status_kb(pid_t pid, const char *field)
{
	return (uint64_t)procfs_status(pid, field, 0, 0);
}

/* RssShmem also counts the code of programs on a tmpfs, such as the root of a node that boots from the network. */
static uint64_t shared_kb(pid_t pid)
{
	const uint64_t resident = status_kb(pid, "RssShmem");
	_procfs_ struct procfs maps = {0};
	struct procfs_map map;
	uint64_t mapped = 0;

	if (resident)
		maps = procfs_open(pid, "maps");
	while (mapped < resident && procfs_next_map(&maps, &map))
		if (map.perms[3] == 's')
			mapped += (map.end - map.start) >> 10;
	return mapped < resident ? mapped : resident;
}

uint64_t ckpt_memory(const pid_t *pids)
{
	uint64_t kb = 0;

	for (const pid_t *p = pids; p && *p; p++)
		kb += status_kb(*p, "RssAnon") + shared_kb(*p);
	return kb << 10;
}

static void split_batch(int pidfd, struct iovec *v, size_t *n)
{
	size_t done = 0;

	/* Skip pages that cannot be split because they are locked, shared or no longer mapped. */
	while (done < *n) {
		long r = syscall(SYS_process_madvise, pidfd, v + done, *n - done, MADV_COLD, 0);
		size_t whole = r > 0 ? (size_t)r / v->iov_len : 0;

		done += whole < *n - done ? whole + 1 : whole;
	}
	*n = 0;
}

static void split_range(int pidfd, uintptr_t start, uintptr_t end, size_t huge)
{
	size_t page = (size_t)sysconf(_SC_PAGESIZE), n = 0;
	struct iovec v[BATCH];

	for (uintptr_t at = (start + huge - 1) / huge * huge; at + huge <= end; at += huge) {
		v[n++] = (struct iovec){(void *)at, page};
		if (n == BATCH)
			split_batch(pidfd, v, &n);
	}
	split_batch(pidfd, v, &n);
}

/* In smaps, the first line of a mapping gives its range, and AnonHugePages gives the amount in huge pages. */
static unsigned int split_process(pid_t pid, size_t huge)
{
	_close_ int pidfd = (int)syscall(SYS_pidfd_open, pid, 0);
	unsigned int found = 0;
	_procfs_ struct procfs smaps = procfs_open(pid, "smaps");
	struct procfs_map map = {0}, next;
	uint64_t kb;

	while (pidfd >= 0 && procfs_next_line(&smaps)) {
		if (procfs_parse_map(smaps.line, &next)) {
			map = next;
		} else if (sscanf(smaps.line, "AnonHugePages: %" SCNu64, &kb) == 1 && kb) {
			found += (unsigned int)(kb * 1024 / huge);
			split_range(pidfd, map.start, map.end, huge);
		}
	}
	return found;
}

unsigned int ckpt_split_huge(const pid_t *pids)
{
	unsigned int found = 0;
	char line[32] = "";
	size_t huge = 0;
	_close_ int fd = open("/sys/kernel/mm/transparent_hugepage/hpage_pmd_size", O_RDONLY | O_CLOEXEC);

	if (fd >= 0 && read(fd, line, sizeof(line) - 1) > 0)
		sscanf(line, "%zu", &huge);
	for (const pid_t *p = pids; huge && p && *p; p++)
		found += split_process(*p, huge);
	return found;
}

/* ---- detecting foreign resets of the soft-dirty bits ---- */

/*
 * Returns the start of the data segment, which is not written again after relocation. Returns 0 for a
 * zombie.
 */
static uintptr_t data_segment_start(pid_t pid)
{
	return procfs_stat(pid).start_data;
}

void ckpt_mark(const pid_t *pids)
{
	for (const pid_t *p = pids; p && *p; p++) {
		off_t at = (off_t)data_segment_start(*p);
		char path[64], byte;
		_close_ int fd = -1;

		snprintf(path, sizeof(path), "/proc/%d/mem", *p);
		fd = open(path, O_RDWR | O_CLOEXEC);
		/* If a process cannot be marked, the next checkpoint is a full one. */
		if (at && fd >= 0 && pread(fd, &byte, 1, at) == 1 && pwrite(fd, &byte, 1, at) != 1)
			break;
	}
}

static bool is_soft_dirty(pid_t pid, uintptr_t at)
{
	char path[64];
	_close_ int fd = -1;
	uint64_t entry = 0;
	size_t page = (size_t)sysconf(_SC_PAGESIZE);

	snprintf(path, sizeof(path), "/proc/%d/pagemap", pid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	return fd >= 0 && pread(fd, &entry, sizeof(entry), (off_t)(at / page * sizeof(entry))) > 0 &&
	       entry & SOFT_DIRTY;
}

bool ckpt_marked(const pid_t *pids)
{
	for (const pid_t *p = pids; p && *p; p++) {
		uintptr_t at = data_segment_start(*p);

		if (at && !is_soft_dirty(*p, at))
			return false;
	}
	return pids && *pids;
}
