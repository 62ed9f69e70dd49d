/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The record of the one thread that ckpt/preload/tasks/same_cpu.c has bound to CRIU's CPU. It is kept in the image
 * directory, so that the supervisor can release the thread if CRIU is killed.
 */
#ifndef SSI_CKPT_BOUND_THREAD_H
#define SSI_CKPT_BOUND_THREAD_H

#include <sched.h>
#include <string.h>
#include <sys/types.h>

#define BOUND_THREAD_FILE ".bound-thread" /* the dot keeps it from being sent or saved */

struct bound_thread {
	pid_t tid;	/* in the application's namespace; 0 if none */
	cpu_set_t cpus; /* its own affinity */
};

/*
 * The kernel remembers a requested mask and applies it to CPUs that become available later. A thread that
 * could use all CPUs therefore gets the full mask back, not just today's CPUs.
 */
static inline void affinity_restore(pid_t tid, const cpu_set_t *cpus)
{
	cpu_set_t all;

	memset(&all, 0xff, sizeof(all));
	if (sched_setaffinity(tid, sizeof(all), &all) < 0 || sched_getaffinity(tid, sizeof(all), &all) < 0 ||
	    !CPU_EQUAL(&all, cpus))
		sched_setaffinity(tid, sizeof(*cpus), cpus);
}

#endif
