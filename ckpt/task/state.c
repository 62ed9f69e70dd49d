// SPDX-License-Identifier: GPL-2.0
/* Builds and searches snapshots of task state. See state.h. */
#include "ckpt/task/state.h"

#include <errno.h>
#include <linux/bpf.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

#define READ_BYTES 16384

void tasks_add_thread(struct tasks *all, const struct task_thread *thread)
{
	all->thread = grow(all->thread, &all->thread_size, all->threads * sizeof(*thread), sizeof(*thread));
	all->thread[all->threads++] = *thread;
}

void tasks_add_undo(struct tasks *all, const struct task_undo *undo)
{
	all->undo = grow(all->undo, &all->undo_size, all->undos * sizeof(*undo), sizeof(*undo));
	all->undo[all->undos++] = *undo;
}

void tasks_add_range(struct tasks *all, const struct task_range *range)
{
	all->range = grow(all->range, &all->range_size, all->ranges * sizeof(*range), sizeof(*range));
	all->range[all->ranges++] = *range;
}

void tasks_add_directory(struct tasks *all, pid_t tid, const char *path)
{
	struct task_directory d = {tid, strdup(path)};

	if (!d.path)
		abort(); /* as grow() does */
	all->directory = grow(all->directory, &all->directory_size, all->directories * sizeof(d), sizeof(d));
	all->directory[all->directories++] = d;
}

void tasks_free(struct tasks *all)
{
	for (size_t i = 0; i < all->directories; i++)
		free(all->directory[i].path);
	free(all->thread);
	free(all->undo);
	free(all->range);
	free(all->directory);
	*all = (struct tasks){0};
}

/* ---- reading from the kernel ---- */

/* CRIU does not have libbpf. */
int tasks_open_program(unsigned int id)
{
	union bpf_attr attr;

	memset(&attr, 0, sizeof(attr));
	attr.prog_id = id;
	return (int)syscall(SYS_bpf, BPF_PROG_GET_FD_BY_ID, &attr, sizeof(attr));
}

int tasks_open_iterator(int program, pid_t pid)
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
static size_t take_record(struct tasks *all, const void *record, size_t len)
{
	if (len < sizeof(struct task_undo))
		return 0;
	switch (*(const __u32 *)record) {
	case TASK_THREAD:
		if (len < sizeof(struct task_thread))
			return 0;
		tasks_add_thread(all, record);
		return sizeof(struct task_thread);
	case TASK_RANGE:
		if (len < sizeof(struct task_range))
			return 0;
		tasks_add_range(all, record);
		return sizeof(struct task_range);
	default:
		tasks_add_undo(all, record);
		return sizeof(struct task_undo);
	}
}

int tasks_read(struct tasks *all, int program, pid_t pid)
{
	_close_ int list = tasks_open_iterator(program, pid);
	_Alignas(__u64) char buffer[READ_BYTES];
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

void tasks_sort(struct tasks *all)
{
	if (all->threads)
		qsort(all->thread, all->threads, sizeof(*all->thread), by_tid);
	if (all->ranges)
		qsort(all->range, all->ranges, sizeof(*all->range), by_address);
}

const struct task_thread *tasks_find(const struct tasks *all, pid_t tid)
{
	const struct task_thread key = {.tid = tid};

	return all->threads ? bsearch(&key, all->thread, all->threads, sizeof(key), by_tid) : NULL;
}

const struct task_range *tasks_range_at(const struct tasks *all, pid_t pid, __u64 address)
{
	const struct task_range key = {.pid = pid, .start = address, .end = address + 1};

	return all->ranges ? bsearch(&key, all->range, all->ranges, sizeof(key), by_address) : NULL;
}

bool task_is_pinned(const struct task_thread *thread)
{
	for (int i = 0; i < TASK_CPU_WORDS; i++)
		if (thread->cpus[i])
			return true;
	return false;
}
