// SPDX-License-Identifier: GPL-2.0
#include "pace.h"

#include <pthread.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"

#define NS_PER_S 1000000000
#define BURST_NS 20000000 /* unused time that a stream may make up for */

struct pace {
	pthread_mutex_t lock;
	pthread_cond_t lifted;
	unsigned int references;
	uint64_t rate, bytes;
	int64_t free_ns; /* CLOCK_MONOTONIC at which all bytes so far have had their time */
};

struct pace *pace_limiter_new(uint64_t rate)
{
	struct pace *p = must(malloc(sizeof(*p)));

	*p = (struct pace){PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, .references = 1,
			   .rate = rate};
	return p;
}

struct pace *pace_limiter_ref(struct pace *p)
{
	if (p)
		__atomic_add_fetch(&p->references, 1, __ATOMIC_RELAXED);
	return p;
}

void pace_limiter_unref(struct pace *p)
{
	if (p && !__atomic_sub_fetch(&p->references, 1, __ATOMIC_ACQ_REL))
		free(p);
}

void pace_remove_rate_limit(struct pace *p)
{
	if (!p)
		return;
	pthread_mutex_lock(&p->lock);
	p->rate = 0;
	pthread_cond_broadcast(&p->lifted);
	pthread_mutex_unlock(&p->lock);
}

static void await_turn(struct pace *p, size_t bytes)
{
	const int64_t earliest = monotonic_ns() - BURST_NS;
	struct timespec until;

	p->free_ns = (p->free_ns > earliest ? p->free_ns : earliest) + (int64_t)(bytes * NS_PER_S / p->rate);
	until = (struct timespec){p->free_ns / NS_PER_S, p->free_ns % NS_PER_S};
	while (p->rate && pthread_cond_clockwait(&p->lifted, &p->lock, CLOCK_MONOTONIC, &until) == 0)
		;
}

void pace_wait_to_send(struct pace *p, size_t bytes)
{
	pthread_mutex_lock(&p->lock);
	if (p->rate)
		await_turn(p, bytes);
	p->bytes += bytes;
	pthread_mutex_unlock(&p->lock);
}

uint64_t pace_get_bytes_sent(struct pace *p)
{
	uint64_t bytes;

	pthread_mutex_lock(&p->lock);
	bytes = p->bytes;
	pthread_mutex_unlock(&p->lock);
	return bytes;
}
