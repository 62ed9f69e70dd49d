// SPDX-License-Identifier: GPL-2.0
/* Restores the properties of mappings: file lock, advice, memory policy, protection key, mlock and seal. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fs.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/task/restore.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/array.h"

#define SYSCALL_MSEAL  462 /* on all architectures; older headers lack it */
#define NODE_BITS      64
#define TYPE_DROPPABLE 8 /* MAP_DROPPABLE, likewise */

static void keep_error(int *err, long result)
{
	if (result < 0)
		*err = (int)result;
}

/* Before Linux 6.11, a mapping can be found only by reading all those before it. */
static long file_offset(const struct tracee_syscall_context *r, const struct task_range *range)
{
	_procfs_ struct procfs maps = procfs_open(r->tid, "maps");
	struct procmap_query query = {.size = sizeof(query), .query_addr = range->start};
	struct procfs_map map;

	if (maps.file && ioctl(fileno(maps.file), PROCMAP_QUERY, &query) == 0)
		return query.vma_start == range->start && query.vma_end == range->end ? (long)query.vma_offset
										      : -ENOENT;
	while (procfs_next_map(&maps, &map))
		if (map.start == range->start && map.end == range->end)
			return (long)map.offset;
	return -ENOENT;
}

/* Opens the mapped file in the process, with the process's own permissions and below its root directory. */
static long open_mapped(struct tracee_syscall_context *r, const struct task_range *range)
{
	char link[96], path[PATH_MAX] = "", root[PATH_MAX] = "";
	struct stat st;
	ssize_t len;

	snprintf(link, sizeof(link), "/proc/%d/root", r->tid);
	len = readlink(link, root, sizeof(root) - 1);
	snprintf(link, sizeof(link), "/proc/%d/map_files/%llx-%llx", r->tid, range->start, range->end);
	if (readlink(link, path, sizeof(path) - 1) < 0 || lstat(link, &st) < 0)
		return -errno;
	if (len <= 1 || strncmp(path, root, (size_t)len) != 0)
		len = 0;
	/* The link has the mode with which the file was opened. */
	return remote_call(r, SYS_openat, AT_FDCWD,
			   tracee_copy_syscall_argument(r, path + len, strlen(path + len) + 1),
			   (st.st_mode & S_IWUSR ? O_RDWR : O_RDONLY) | O_NOFOLLOW | O_NONBLOCK);
}

/* No fd refers to the open file of CRIU's mapping, so the mapping is replaced with one of a locked file. */
static long map_locked(struct tracee_syscall_context *r, const struct task_range *range)
{
	const long offset = file_offset(r, range), fd = offset < 0 ? offset : open_mapped(r, range);
	long result;

	if (fd < 0)
		return fd;
	result = remote_call(r, SYS_flock, fd, LOCK_EX | LOCK_NB)
			 ?: remote_call(r, SYS_mmap, range->start, range->end - range->start,
					range->protection, MAP_SHARED | MAP_FIXED, fd, offset);
	remote_call(r, SYS_close, fd);
	/* mlockall(MCL_FUTURE) is in effect again, but may be younger than the mapping. */
	return result < 0 ? result : remote_call(r, SYS_munlock, range->start, range->end - range->start);
}

int task_vma_restore_flags(struct tracee_syscall_context *r, const struct task_range *was, __u32 lacks)
{
	static const struct {
		__u32 flag;
		unsigned long advice;
	} advice[] = {{RANGE_WIPE_ON_FORK, MADV_WIPEONFORK}, {RANGE_DONT_FORK, MADV_DONTFORK},
		      {RANGE_DONT_DUMP, MADV_DONTDUMP},	     {RANGE_MERGEABLE, MADV_MERGEABLE},
		      {RANGE_HUGE, MADV_HUGEPAGE},	     {RANGE_NOT_HUGE, MADV_NOHUGEPAGE},
		      {RANGE_SEQUENTIAL, MADV_SEQUENTIAL},   {RANGE_RANDOM, MADV_RANDOM}};
	const unsigned long start = was->start, len = was->end - was->start;
	int err = 0;

	if (lacks & RANGE_FLOCK) {
		keep_error(&err, map_locked(r, was));
		lacks = task_vma_missing_flags(
			was, &(struct task_snapshot){0}); /* the new mapping has no other property */
	}
	for (size_t i = 0; i < ARRAY_SIZE(advice); i++)
		if (lacks & advice[i].flag)
			keep_error(&err, remote_call(r, SYS_madvise, start, len, advice[i].advice));
	/* The policy applies to new pages. Moving the restored ones would lengthen the freeze. */
	if (lacks & RANGE_LACKS_POLICY)
		keep_error(&err, remote_call(r, SYS_mbind, start, len, was->policy,
					     tracee_copy_syscall_argument(r, &was->policy_nodes,
									  sizeof(was->policy_nodes)),
					     NODE_BITS + 1));
	if (lacks & (RANGE_LOCKED | RANGE_LOCKED_ON_FAULT))
		keep_error(&err, remote_call(r, SYS_mlock2, start, len,
					     was->flags & RANGE_LOCKED_ON_FAULT ? MLOCK_ONFAULT : 0));
	if (lacks & RANGE_LACKS_PKEY)
		keep_error(&err, remote_call(r, SYS_pkey_mprotect, start, len, was->protection, was->pkey));
	/* The seal comes last, because it forbids some of the other calls. */
	if (lacks & RANGE_SEALED)
		keep_error(&err, remote_call(r, SYSCALL_MSEAL, start, len));
	return err;
}

/*
 * The vDSO keeps the state of getrandom() in such memory, and a copy of that state would repeat its values. The kernel
 * may drop the pages at any instruction, so every user copes with that. CRIU 4.1 restores them, as ordinary memory.
 */
int task_vma_renew_droppable(struct tracee_syscall_context *r, const struct task_range *was, bool has_guards)
{
	const unsigned long len = was->end - was->start;

	/* A new mapping would lack the guards, and kernels before Linux 6.11 refuse the type. */
	if (has_guards || remote_call(r, SYS_mmap, was->start, len, was->protection,
				      TYPE_DROPPABLE | MAP_ANONYMOUS | MAP_FIXED, -1UL) < 0)
		return (int)remote_call(r, SYS_madvise, was->start, len, MADV_DONTNEED);
	return task_vma_restore_flags(r, was, task_vma_missing_flags(was, &(struct task_snapshot){0}));
}
