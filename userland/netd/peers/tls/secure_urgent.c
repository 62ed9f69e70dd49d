// SPDX-License-Identifier: GPL-2.0
/*
 * The priority of the relay threads. A stream that carries gigabytes must not take the application's CPU, but its
 * last bytes are part of the freeze. It therefore gets real-time priority when an urgent stream of its group opens.
 */
#include <pthread.h>
#include <sched.h>
#include <unistd.h>

#include "secure_int.h"

#define URGENT_PRIORITY 2 /* the event loop uses 3 */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, secure_relay_priority) relays;

void secure_relay_raise_priority(struct secure_relay_priority *own)
{
	const struct sched_param urgent = {.sched_priority = URGENT_PRIORITY};
	const struct secure_relay_priority *other;

	own->thread = gettid();
	pthread_mutex_lock(&lock);
	LIST_INSERT_HEAD(&relays, own, link);
	LIST_FOREACH(other, &relays, link)
		if (own->ahead && (other == own || (own->group && other->group == own->group)))
			sched_setscheduler(other->thread, SCHED_RR, &urgent);
	pthread_mutex_unlock(&lock);
}

void secure_relay_restore_priority(struct secure_relay_priority *own)
{
	pthread_mutex_lock(&lock);
	LIST_REMOVE(own, link);
	pthread_mutex_unlock(&lock);
}
