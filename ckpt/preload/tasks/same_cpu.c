// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU during a dump. CRIU and its parasite code take turns about a hundred times for each
 * process. Both are real-time tasks, so the kernel wakes each on another CPU, and the interrupts cost a
 * quarter of the dump. They are therefore bound to one CPU.
 *
 * A thread is bound only between two changes of its registers, while it runs CRIU's code. The application
 * cannot observe that, and the affinity is back before it is saved.
 */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "ckpt/events/preload.h"
#include "ckpt/preload/tasks/tracee.h"
#include "ckpt/proc/bound_thread.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/util/cleanup.h"

static struct bound_thread *bound; /* maps BOUND_THREAD_FILE */
static cpu_set_t own_cpus;
static pid_t prepared; /* the last thread whose registers CRIU has set */

static bool map_record(void)
{
	char path[PATH_MAX];
	_close_ int fd = -1;
	void *at;

	if (bound)
		return true;
	snprintf(path, sizeof(path), "%s/" BOUND_THREAD_FILE, getenv(EVENTS_SAVE_ENV));
	fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd < 0 || posix_fallocate(fd, 0, sizeof(*bound)) ||
	    sched_getaffinity(0, sizeof(own_cpus), &own_cpus))
		return false;
	at = mmap(nullptr, sizeof(*bound), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	bound = at == MAP_FAILED ? nullptr : at;
	return bound;
}

void cpu_unpin_tracer_and_tracee(void)
{
	if (!bound || !bound->tid)
		return;
	affinity_restore(nested_pid_outer(bound->tid), &bound->cpus);
	bound->tid = 0;
	sched_setaffinity(0, sizeof(own_cpus), &own_cpus);
}

void cpu_unpin_and_set_next_tracee_to_pin(pid_t tid)
{
	cpu_unpin_tracer_and_tracee();
	prepared = tid;
}

/* A thread without real-time priority, as in a checkpoint, might wait long for one particular CPU. */
void cpu_pin_tracer_and_tracee(pid_t tid)
{
	int cpu = sched_getcpu();
	cpu_set_t one;

	if (!getenv(EVENTS_SAVE_ENV) || tid != prepared || (bound && bound->tid) || cpu < 0 ||
	    (sched_getscheduler(tid) & ~SCHED_RESET_ON_FORK) != SCHED_RR || !map_record() ||
	    sched_getaffinity(tid, sizeof(bound->cpus), &bound->cpus) < 0 ||
	    !CPU_ISSET((size_t)cpu, &bound->cpus))
		return;
	CPU_ZERO(&one);
	CPU_SET((size_t)cpu, &one);
	bound->tid = nested_pid_inner(tid);
	sched_setaffinity(0, sizeof(one), &one);
	sched_setaffinity(tid, sizeof(one), &one);
}
