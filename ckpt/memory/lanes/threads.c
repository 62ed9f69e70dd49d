// SPDX-License-Identifier: GPL-2.0
/* See threads.h. */
#include "ckpt/memory/lanes/threads.h"

#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "userland/lib/proto/relay/lane_set.h"

#define STACK_BYTES  (256 << 10)
#define EXIT_STEP_US 20

static struct lane_thread {
	pthread_t handle;
	pid_t tid;
	sem_t begins, ends;
} threads[LANES_MAX - 1];
static unsigned int n_threads;
static lane_work_fn *current_work; /* NULL ends the threads */
static void *current_arg;

#define each_thread(t) for (struct lane_thread *t = threads; t < threads + n_threads; t++)

static void *serve(void *thread)
{
	struct lane_thread *t = thread;

	t->tid = gettid();
	prctl(PR_SET_NAME, "ssi-lane");
	while (TEMP_FAILURE_RETRY(sem_wait(&t->begins)) == 0 && current_work) {
		current_work((unsigned int)(t - threads) + 1, current_arg);
		sem_post(&t->ends);
	}
	return nullptr;
}

bool lane_threads_start(unsigned int lanes)
{
	pthread_attr_t attributes;
	sigset_t all;

	sigfillset(&all);
	pthread_attr_init(&attributes);
	pthread_attr_setstacksize(&attributes, STACK_BYTES);
	pthread_attr_setsigmask_np(&attributes, &all);
	for (struct lane_thread *t = threads; n_threads + 1 < lanes; t++, n_threads++)
		if (sem_init(&t->begins, 0, 0) || sem_init(&t->ends, 0, 0) ||
		    pthread_create(&t->handle, &attributes, serve, t))
			break;
	pthread_attr_destroy(&attributes);
	return n_threads + 1 == lanes;
}

/* Another process changes the caller's priority, so the value that the C library remembers is of no use. */
static void wake_all(lane_work_fn *work, void *arg)
{
	const int policy = sched_getscheduler(0);
	struct sched_param priority = {0};

	sched_getparam(0, &priority);
	current_work = work;
	current_arg = arg;
	each_thread(t)
	{
		pthread_setschedparam(t->handle, policy, &priority);
		sem_post(&t->begins);
	}
}

void lane_threads_run(lane_work_fn *work, void *arg)
{
	wake_all(work, arg);
	work(0, arg);
	each_thread(t)
	{
		TEMP_FAILURE_RETRY(sem_wait(&t->ends));
		/* The last thread of a killed process frees its memory, which must not delay the application. */
		pthread_setschedparam(t->handle, SCHED_OTHER, &(struct sched_param){0});
	}
}

void lane_threads_end(void)
{
	wake_all(nullptr, nullptr);
	each_thread(t)
	{
		pthread_join(t->handle, nullptr);
		while (tgkill(getpid(), t->tid, 0) == 0)
			usleep(EXIT_STEP_US);
	}
	n_threads = 0;
}
