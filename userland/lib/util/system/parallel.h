/* SPDX-License-Identifier: GPL-2.0 */
/* A loop whose iterations run in several threads. No thread outlives the call, so the caller may fork afterwards. */
#ifndef SSI_PARALLEL_H
#define SSI_PARALLEL_H

#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <sys/param.h>

#define PARALLEL_THREADS_MAX 8
#define PARALLEL_ITEMS_MIN   2 /* for each thread */

struct parallel_loop {
	void (*fn)(void *arg, size_t i);
	void *arg;
	size_t n, next;
};

static inline size_t parallel_threads(void)
{
	cpu_set_t cpus;

	/* The call fails if the node has more CPUs than the set. */
	if (sched_getaffinity(0, sizeof(cpus), &cpus) < 0)
		return PARALLEL_THREADS_MAX;
	return MIN((size_t)CPU_COUNT(&cpus), PARALLEL_THREADS_MAX);
}

static inline void *parallel_run(void *arg)
{
	struct parallel_loop *loop = (struct parallel_loop *)arg;

	for (size_t i; (i = __atomic_fetch_add(&loop->next, 1, __ATOMIC_RELAXED)) < loop->n;)
		loop->fn(loop->arg, i);
	return nullptr;
}

/* The threads receive no signals, and get the caller's real-time priority even with SCHED_RESET_ON_FORK. */
static inline void parallel_init_attributes(pthread_attr_t *attributes)
{
	struct sched_param priority;
	sigset_t all;

	sigfillset(&all);
	pthread_attr_init(attributes);
	pthread_attr_setsigmask_np(attributes, &all);
	if (sched_getparam(0, &priority) < 0 || !priority.sched_priority)
		return;
	pthread_attr_setinheritsched(attributes, PTHREAD_EXPLICIT_SCHED);
	pthread_attr_setschedpolicy(attributes, SCHED_RR);
	pthread_attr_setschedparam(attributes, &priority);
}

/* Calls fn for each i below n. The caller takes part, and does all the work if no thread can be started. */
static inline void parallel_for(size_t n, void (*fn)(void *arg, size_t i), void *arg)
{
	const size_t wanted = MIN(parallel_threads(), n / PARALLEL_ITEMS_MIN);
	struct parallel_loop loop = {fn, arg, n, 0};
	pthread_t thread[PARALLEL_THREADS_MAX];
	pthread_attr_t attributes;
	size_t started = 0;

	parallel_init_attributes(&attributes);
	while (started + 1 < wanted &&
	       pthread_create(&thread[started], &attributes, parallel_run, &loop) == 0)
		started++;
	pthread_attr_destroy(&attributes);
	parallel_run(&loop);
	while (started)
		pthread_join(thread[--started], nullptr);
}

#endif
