// SPDX-License-Identifier: GPL-2.0
/* Builds and searches snapshots of task state. See state.h. */
#include "ckpt/task/state.h"

#include <errno.h>
#include <linux/bpf.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

#define READ_BYTES 16384

void task_snapshot_add_thread(struct task_snapshot *all, const struct task_thread *thread)
{
	all->thread = grow(all->thread, &all->thread_size, all->threads * sizeof(*thread), sizeof(*thread));
	all->thread[all->threads++] = *thread;
}

void task_snapshot_add_sem_undo(struct task_snapshot *all, const struct task_undo *undo)
{
	all->undo = grow(all->undo, &all->undo_size, all->undos * sizeof(*undo), sizeof(*undo));
	all->undo[all->undos++] = *undo;
}

void task_snapshot_add_memory_range(struct task_snapshot *all, const struct task_range *range)
{
	all->range = grow(all->range, &all->range_size, all->ranges * sizeof(*range), sizeof(*range));
	all->range[all->ranges++] = *range;
}

void task_snapshot_add_guard(struct task_snapshot *all, const struct task_range *guard)
{
	struct task_range *last = all->guards ? &all->guard[all->guards - 1] : nullptr;

	if (last && last->pid == guard->pid && last->end == guard->start) {
		last->end = guard->end;
		return;
	}
	all->guard = grow(all->guard, &all->guard_size, all->guards * sizeof(*guard), sizeof(*guard));
	all->guard[all->guards++] = *guard;
}

void task_snapshot_add_cwd(struct task_snapshot *all, pid_t tid, const char *path)
{
	struct task_cwd d = {tid, strdup(path)};

	if (!d.path)
		abort(); /* as grow() does */
	all->directory = grow(all->directory, &all->directory_size, all->directories * sizeof(d), sizeof(d));
	all->directory[all->directories++] = d;
}

void task_snapshot_free(struct task_snapshot *all)
{
	for (size_t i = 0; i < all->directories; i++)
		free(all->directory[i].path);
	free(all->thread);
	free(all->undo);
	free(all->range);
	free(all->guard);
	free(all->directory);
	*all = (struct task_snapshot){0};
}

/* ---- reading from the kernel ---- */

/* CRIU does not have libbpf. */
int task_snapshot_open_bpf_program(unsigned int id)
{
	union bpf_attr attr;

	memset(&attr, 0, sizeof(attr));
	attr.prog_id = id;
	return (int)syscall(SYS_bpf, BPF_PROG_GET_FD_BY_ID, &attr, sizeof(attr));
}

int task_snapshot_open_bpf_iterator(int program, pid_t pid)
{
	union bpf_iter_link_info of = {.task = {.pid = (__u32)pid}};
	_close_ int link = -1;
	union bpf_attr attr;

	memset(&attr, 0, sizeof(attr));
	attr.link_create.prog_fd = (__u32)program;
	attr.link_create.attach_type = BPF_TRACE_ITER;
	attr.link_create.iter_info = (unsigned long)&of;
	attr.link_create.iter_info_len = sizeof(of);
	link = (int)syscall(SYS_bpf, BPF_LINK_CREATE, &attr, sizeof(attr));
	if (link < 0)
		return -1;
	memset(&attr, 0, sizeof(attr));
	attr.iter_create.link_fd = (__u32)link;
	return (int)syscall(SYS_bpf, BPF_ITER_CREATE, &attr, sizeof(attr));
}

/* Returns the size of the record, or 0 if it is incomplete. All sizes are multiples of 8. */
static size_t take_record(struct task_snapshot *all, const void *record, size_t len)
{
	if (len < sizeof(struct task_undo))
		return 0;
	switch (*(const __u32 *)record) {
	case TASK_THREAD:
		if (len < sizeof(struct task_thread))
			return 0;
		task_snapshot_add_thread(all, record);
		return sizeof(struct task_thread);
	case TASK_RANGE:
		if (len < sizeof(struct task_range))
			return 0;
		task_snapshot_add_memory_range(all, record);
		return sizeof(struct task_range);
	default:
		task_snapshot_add_sem_undo(all, record);
		return sizeof(struct task_undo);
	}
}

int task_snapshot_read_from_kernel(struct task_snapshot *all, int program, pid_t pid)
{
	_close_ int list = task_snapshot_open_bpf_iterator(program, pid);
	alignas(__u64) char buffer[READ_BYTES];
	size_t len = 0;
	ssize_t n;

	if (list < 0)
		return -errno;
	/* An iterator returns EAGAIN after a million objects without output, or if it has too many readers. */
	while ((n = read(list, buffer + len, sizeof(buffer) - len)) > 0 || (n < 0 && errno == EAGAIN)) {
		size_t at = 0, size;

		len += n > 0 ? (size_t)n : 0;
		while ((size = take_record(all, buffer + at, len - at)))
			at += size;
		len -= at;
		memmove(buffer, buffer + at, len);
	}
	return n < 0 ? -errno : 0;
}

/* ---- searching ---- */

static int by_tid(const void *a, const void *b)
{
	const struct task_thread *x = a, *y = b;

	return (x->tid > y->tid) - (x->tid < y->tid);
}

/* Ranges that overlap are equal. */
static int by_address(const void *a, const void *b)
{
	const struct task_range *x = a, *y = b;

	if (x->pid != y->pid)
		return x->pid > y->pid ? 1 : -1;
	return (x->start >= y->end) - (x->end <= y->start);
}

/* They are many, and usually in order already. */
static void sort_ranges(struct task_range *range, size_t n)
{
	size_t ordered = 1;

	while (ordered < n && by_address(&range[ordered - 1], &range[ordered]) < 0)
		ordered++;
	if (ordered < n)
		qsort(range, n, sizeof(*range), by_address);
}

void task_snapshot_sort(struct task_snapshot *all)
{
	if (all->threads)
		qsort(all->thread, all->threads, sizeof(*all->thread), by_tid);
	sort_ranges(all->range, all->ranges);
	sort_ranges(all->guard, all->guards);
}

const struct task_thread *task_snapshot_find_thread(const struct task_snapshot *all, pid_t tid)
{
	const struct task_thread key = {.tid = tid};

	return all->threads ? bsearch(&key, all->thread, all->threads, sizeof(key), by_tid) : nullptr;
}

const struct task_range *task_snapshot_find_memory_range(const struct task_snapshot *all, pid_t pid,
							 __u64 address)
{
	const struct task_range key = {.pid = pid, .start = address, .end = address + 1};

	return all->ranges ? bsearch(&key, all->range, all->ranges, sizeof(key), by_address) : nullptr;
}

bool task_has_cpu_affinity(const struct task_thread *thread)
{
	for (int i = 0; i < TASK_CPU_WORDS; i++)
		if (thread->cpus[i])
			return true;
	return false;
}
