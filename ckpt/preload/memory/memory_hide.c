// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU during a dump, to hide the pages that the plan lists (ckpt/memory/target/plan.h). CRIU finds
 * private pages with PAGEMAP_SCAN and shared ones with SEEK_DATA. It also reads /proc/PID/smaps, which walks all
 * page tables although CRIU needs only the flags, so that file is built from maps and a BPF iterator.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fs.h>
#include <stdarg.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>

#include "ckpt/criu/adopt.h"
#include "ckpt/memory/target/plan.h"
#include "ckpt/preload/record.h"
#include "ckpt/preload/sockets/paths.h"
#include "userland/lib/kernel/net/unix_path.h"
#include "ckpt/preload/sockets/hide.h"
#include "ckpt/preload/memory/memory.h"
#include "ckpt/preload/plugin.h"
#include "ckpt/task/state.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

#define VM_LOCKED_BIT 13

static struct memory_placement_plan plan;

/* The hidden mappings of the process that CRIU is dumping, sorted by address. */
static struct {
	pid_t pid;
	struct span {
		uint64_t start, end;
	} *list;
	size_t n, size;
} hidden;

/* A plan has only a limited number of segments. */
static bool is_planned_segment(uint64_t device, uint64_t inode)
{
	for (size_t i = plan.n; i-- && plan.entry[i].kind == PLAN_SEGMENT;)
		if (plan.entry[i].segment.device == device && plan.entry[i].segment.inode == inode)
			return true;
	return false;
}

/* ---- smaps ---- */

/* These are the flags that CRIU reads. */
static void put_flags(FILE *to, uint64_t flags)
{
	static const char *const names[64] = {
		[8] = "gd",  [10] = "pf", [13] = "lo", [14] = "io", [15] = "sr", [16] = "rr",
		[17] = "dc", [20] = "ac", [21] = "nr", [22] = "ht", [25] = "wf", [26] = "dd",
		[29] = "hg", [30] = "nh", [31] = "mg", [37] = "ss", [40] = "dp"};

#ifdef __aarch64__
	flags &= ~(1ULL << 37); /* it permits memory tagging, and does not mark a shadow stack */
#endif
	fputs("VmFlags: ", to);
	for (int i = 0; i < 64; i++)
		if (flags >> i & 1 && names[i])
			fprintf(to, "%s ", names[i]);
	fputc('\n', to);
}

static void put_empty(FILE *to, uint64_t start, uint64_t size, const char *flags)
{
	fprintf(to, "%" PRIx64 "-%" PRIx64 " rw-p 00000000 00:00 0 \nVmFlags: %s \n", start, start + size,
		flags);
}

/* CRIU collects a stack in its region if another mapping ends where the stack begins. */
static void put_staging(FILE *to, const struct memory_placement_plan_entry *p)
{
	put_empty(to, p->process.staging - MEMORY_PAGE, MEMORY_PAGE, "nr");
	put_empty(to, p->process.staging, p->process.staging_size, "gd nr");
}

/* The mapping is locked when its pages are in place. CRIU would fill it with zeros. */
static uint64_t hide_mapping(const struct memory_placement_plan_entry **range, const struct procfs_map *map,
			     uint64_t flags)
{
	const bool is_private = map->perms[3] == 'p';

	if (is_private ? memory_plan_covered_bytes_of_mapping(&plan, range, map->start, map->end) <
				 map->end - map->start
		       : !is_planned_segment(makedev(map->device >> 20, map->device & 0xfffff), map->inode))
		return flags;
	hidden.list = grow(hidden.list, &hidden.size, hidden.n * sizeof(struct span), sizeof(struct span));
	hidden.list[hidden.n++] = (struct span){map->start, map->end};
	return is_private ? flags & ~(1ULL << VM_LOCKED_BIT) : flags;
}

static FILE *open_flags(pid_t pid)
{
	_close_ int program =
		task_snapshot_open_bpf_program((unsigned int)strtoul(getenv(MEMORY_FLAGS_ENV), nullptr, 10));
	const int iterator = task_snapshot_open_bpf_iterator(program, pid);

	return iterator < 0 ? nullptr : fdopen(iterator, "r");
}

static bool put_smaps(FILE *to, pid_t pid, const struct memory_placement_plan_entry *process)
{
	_procfs_ struct procfs maps = procfs_open(pid, "maps");
	_fclose_ FILE *all_flags = open_flags(pid);
	const struct memory_placement_plan_entry *range = process + 1;
	bool owes_staging = process->process.staging;

	while (all_flags && procfs_next_line(&maps)) {
		_free_ char *line = must(strdup(maps.line));
		struct task_vm_flags vm = {0};
		struct procfs_map map;

		if (!procfs_parse_map(line, &map))
			return false;
		if (strcmp(map.path, "[vsyscall]") != 0 &&
		    (fread(&vm, sizeof(vm), 1, all_flags) != 1 || vm.start != map.start))
			return false;
		if (owes_staging && map.start > process->process.staging) {
			put_staging(to, process);
			owes_staging = false;
		}
		fprintf(to, "%s\n", maps.line);
		put_flags(to, hide_mapping(&range, &map, vm.flags));
	}
	if (owes_staging)
		put_staging(to, process);
	return all_flags && maps.file;
}

static int make_smaps(pid_t pid, const struct memory_placement_plan_entry *process)
{
	_close_ int fd = memfd_create("smaps", MFD_CLOEXEC);
	_fclose_ FILE *to = fd < 0 ? nullptr : fdopen(dup(fd), "w");

	if (to && put_smaps(to, pid, process) && fflush(to) == 0 && lseek(fd, 0, SEEK_SET) == 0)
		return take_fd(fd);
	return -1;
}

static bool has_segments(void)
{
	return plan.n && plan.entry[plan.n - 1].kind == PLAN_SEGMENT;
}

static bool hide_pages(pid_t pid, int *fd)
{
	const struct memory_placement_plan_entry *process;

	hidden.pid = pid;
	hidden.n = 0;
	if (plan.n || memory_plan_load(&plan, criu_get_image_dir()) == 0) {
		process = memory_plan_find_process(&plan, nested_pid_inner(hidden.pid));
		if (!process || (!process->process.staging && !has_segments()))
			return false;
		*fd = make_smaps(hidden.pid, process);
	}
	if (*fd < 0)
		errno = EIO;
	return true;
}

/* CRIU reads this file first when it dumps a process. */
bool memory_synthesize_smaps_on_criu_open(int dir, const char *path, int *fd)
{
	const pid_t pid = strcmp(path, "smaps") == 0 && !getenv(ADOPT_ENV) ? proc_dir_fd_to_pid(dir, "") : 0;
	int err;

	*fd = -1;
	if (!pid || pid == getpid() || !criu_get_image_dir)
		return false;
	err = memory_file_preallocation_save(criu_get_image_dir(), dir, pid);
	if (!err)
		return getenv(MEMORY_FLAGS_ENV) && hide_pages(pid, fd);
	errno = -err;
	return true;
}

/* ---- pages ---- */

/* Returns the first hidden mapping that ends after `address`, or the end of the list. */
static const struct span *hidden_after(uint64_t address)
{
	size_t low = 0, high = hidden.n;

	while (low < high) {
		const size_t middle = (low + high) / 2;

		if (hidden.list[middle].end <= address)
			low = middle + 1;
		else
			high = middle;
	}
	return hidden.list + low;
}

/* Scans only the gaps between the hidden mappings. */
static long scan_gaps(int pagemap, struct pm_scan_arg *whole)
{
	const struct span *next = hidden_after(whole->start), *last = hidden.list + hidden.n;
	uint64_t at = whole->start, found = 0;

	for (; at < whole->end; at = next < last ? next->end : whole->end) {
		struct pm_scan_arg gap = *whole;
		long n;

		while (next < last && next->end <= at)
			next++;
		gap.start = at;
		gap.end = next < last && next->start < whole->end ? next->start : whole->end;
		gap.vec += found * sizeof(struct page_region);
		gap.vec_len -= found;
		if (gap.start >= gap.end)
			continue;
		n = syscall(SYS_ioctl, pagemap, PAGEMAP_SCAN, &gap);
		if (n < 0)
			return n;
		found += (uint64_t)n;
		if (found == whole->vec_len) {
			whole->walk_end = gap.walk_end;
			return (long)found;
		}
	}
	whole->walk_end = whole->end;
	return (long)found;
}

EXPORTED int ioctl(int fd, unsigned long request, ...)
{
	va_list more;
	void *arg;

	va_start(more, request);
	arg = va_arg(more, void *);
	va_end(more);
	if (request == PAGEMAP_SCAN && hidden.n && proc_dir_fd_to_pid(fd, "/pagemap") == hidden.pid)
		return (int)scan_gaps(fd, arg);
	if (request == SIOCUNIXFILE)
		return socket_path_open_file(fd);
	return (int)syscall(SYS_ioctl, fd, request, arg);
}

EXPORTED off64_t lseek64(int fd, off64_t at, int whence)
{
	struct stat st;

	if (whence == SEEK_DATA && has_segments() && fstat(fd, &st) == 0 &&
	    is_planned_segment(st.st_dev, st.st_ino)) {
		errno = ENXIO;
		return -1;
	}
	return syscall(SYS_lseek, fd, at, whence);
}
