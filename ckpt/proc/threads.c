// SPDX-License-Identifier: GPL-2.0
/*
 * Migrates thread attributes that CRIU does not save: timer slack, I/O priority, time slice and utilization clamps. Real-time tasks have no
 * timer slack, and both the frozen threads (rt_priority.c) and the restoring CRIU are real-time. Without this
 * step, a migrated program would wake up separately for every timer.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "ckpt/proc/bound_thread.h"
#include "ckpt/proc/fds.h"
#include "ckpt/processes.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/grow.h"

#define THREADS_FILE  "threads"
#define SLACK_FILE    "/proc/%d/timerslack_ns"
#define SLACK_DEFAULT 50000 /* the kernel's default, in ns */
#define WHO_PROCESS   1	    /* IOPRIO_WHO_PROCESS; libc has no header for it */
#define CLASS_SHIFT   13

struct thread {
	pid_t inner;
	unsigned long slack;
	int io;
	bool has_hints;
	unsigned long long slice;
	unsigned int least, most;
};

constexpr unsigned int UTIL_MAX = 1024;

struct threads {
	struct thread *list; /* sorted by thread ID */
	size_t n, size;	     /* elements used, bytes allocated */
};

static void each_thread(const pid_t *pids, void (*fn)(void *arg, pid_t tid), void *arg)
{
	for (; pids && *pids; pids++)
		proc_each_thread(e, *pids)
			fn(arg, e.number);
}

static unsigned long slack_of(pid_t tid)
{
	return value_read("", SLACK_DEFAULT, SLACK_FILE, tid);
}

static void save_thread(void *arg, pid_t tid)
{
	fprintf(arg, "%d %lu %d\n", process_pid_in_own_namespace(tid), slack_of(tid),
		(int)syscall(SYS_ioprio_get, WHO_PROCESS, tid));
}

static struct sched_attr attributes_of(pid_t tid)
{
	struct sched_attr a = {};

	syscall(SYS_sched_getattr, tid, &a, sizeof(a), 0);
	return a;
}

/* The default slice depends on the node's CPUs, so it is saved as 0. Kernels without clamps report 0 for both. */
static void save_hints(void *arg, pid_t tid)
{
	const struct sched_attr a = attributes_of(tid);
	const unsigned long long slice = a.sched_runtime == attributes_of(1).sched_runtime ? 0
											   : a.sched_runtime;
	const unsigned int most = a.sched_util_max ?: UTIL_MAX;

	if (!a.sched_priority && (slice || a.sched_util_min || most != UTIL_MAX))
		fprintf(arg, "hints %d %llu %u %u\n", process_pid_in_own_namespace(tid), slice,
			a.sched_util_min, most);
}

int ckpt_thread_sched_attrs_save(const pid_t *pids, const char *dir)
{
	char path[PATH_MAX];
	FILE *f;

	snprintf(path, sizeof(path), "%s/" THREADS_FILE, dir);
	f = fopen(path, "we");
	if (!f)
		return -errno;
	each_thread(pids, save_thread, f);
	each_thread(pids, save_hints, f);
	return ferror(f) | (fclose(f) != 0) ? -EIO : 0;
}

static int by_pid(const void *a, const void *b)
{
	const struct thread *x = a, *y = b;

	return (x->inner > y->inner) - (x->inner < y->inner);
}

/* The clamps follow separately, because the target's kernel may lack them. */
static void load_hints(pid_t tid, const struct thread *was)
{
	struct sched_attr a = attributes_of(tid);

	a.sched_runtime = was->slice;
	syscall(SYS_sched_setattr, tid, &a, 0);
	a.sched_flags |= SCHED_FLAG_UTIL_CLAMP;
	a.sched_util_min = was->least;
	a.sched_util_max = was->most;
	syscall(SYS_sched_setattr, tid, &a, 0);
}

static struct thread *find_thread(const struct threads *all, pid_t inner)
{
	const struct thread key = {.inner = inner};

	return all->n ? bsearch(&key, all->list, all->n, sizeof(key), by_pid) : nullptr;
}

/* A thread created after the save gets the default slack, unless it already has a non-zero value. */
static void load_thread(void *arg, pid_t tid)
{
	const struct thread *was = find_thread(arg, process_pid_in_own_namespace(tid));

	if (was || !slack_of(tid))
		value_write(was ? was->slack : SLACK_DEFAULT, SLACK_FILE, tid);
	if (was && was->io >> CLASS_SHIFT > 0)
		syscall(SYS_ioprio_set, WHO_PROCESS, tid, was->io);
	if (was && was->has_hints)
		load_hints(tid, was);
}

static void release_if_bound(void *arg, pid_t tid)
{
	const struct bound_thread *bound = arg;

	if (process_pid_in_own_namespace(tid) == bound->tid)
		affinity_restore(tid, &bound->cpus);
}

void ckpt_thread_restore_cpu_affinity(const pid_t *pids, const char *dir)
{
	struct bound_thread bound;
	char path[PATH_MAX];
	_close_ int fd = -1;

	snprintf(path, sizeof(path), "%s/" BOUND_THREAD_FILE, dir);
	fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	if (fd >= 0 && read(fd, &bound, sizeof(bound)) == sizeof(bound) && bound.tid)
		each_thread(pids, release_if_bound, &bound);
	unlink(path);
}

void ckpt_thread_sched_attrs_restore(const pid_t *pids, const char *dir)
{
	struct threads all = {0};
	struct thread t = {}, *was;
	char path[PATH_MAX];
	FILE *f;

	snprintf(path, sizeof(path), "%s/" THREADS_FILE, dir);
	f = fopen(path, "re");
	while (f && fscanf(f, "%d %lu %d", &t.inner, &t.slack, &t.io) == 3) {
		all.list = grow(all.list, &all.size, all.n * sizeof(t), sizeof(t));
		all.list[all.n++] = t;
	}
	if (all.n)
		qsort(all.list, all.n, sizeof(t), by_pid);
	while (f && fscanf(f, " hints %d %llu %u %u", &t.inner, &t.slice, &t.least, &t.most) == 4)
		if ((was = find_thread(&all, t.inner)))
			*was = (struct thread){t.inner, was->slack, was->io, true, t.slice, t.least, t.most};
	if (f)
		fclose(f);
	each_thread(pids, load_thread, &all);
	free(all.list);
}
