// SPDX-License-Identifier: GPL-2.0
/* The thread that reads the events of the userfaultfds. See view_events.h. */
#include "ckpt/memory/view_events.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "ckpt/processes.h"

/* The lock makes reading an event and setting the flag one step, and keeps the fd open meanwhile. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static bool pending;
static int sources = -1;

static void read_event(void)
{
	struct epoll_event source;
	struct uffd_msg event;

	if (epoll_wait(sources, &source, 1, 0) != 1 || read(source.data.fd, &event, sizeof(event)) < 0)
		return;
	pending = true;
	if (event.event == UFFD_EVENT_FORK) /* the next round attaches to the child if it still exists */
		close((int)event.arg.fork.ufd);
}

static void *read_events(void *unused)
{
	pthread_setschedparam(pthread_self(), SCHED_RR,
			      &(struct sched_param){.sched_priority = CKPT_RT_PRIORITY});
	for (;;) {
		poll(&(struct pollfd){.fd = sources, .events = POLLIN}, 1, -1);
		pthread_mutex_lock(&lock);
		read_event();
		pthread_mutex_unlock(&lock);
	}
	return unused;
}

int view_events_add(int uffd)
{
	static bool started;
	pthread_t thread;

	if (sources < 0)
		sources = epoll_create1(EPOLL_CLOEXEC);
	started = started || (sources >= 0 && pthread_create(&thread, NULL, read_events, NULL) == 0);
	if (!started)
		return -EAGAIN;
	return epoll_ctl(sources, EPOLL_CTL_ADD, uffd, &(struct epoll_event){EPOLLIN, {.fd = uffd}}) < 0
		       ? -errno
		       : 0;
}

void view_events_close(int uffd)
{
	pthread_mutex_lock(&lock);
	epoll_ctl(sources, EPOLL_CTL_DEL, uffd, NULL);
	close(uffd);
	pthread_mutex_unlock(&lock);
}

/* Returns the flag, which becomes (flag && keep) || raise. */
static bool update(bool keep, bool raise)
{
	bool was;

	pthread_mutex_lock(&lock);
	was = pending;
	pending = (was && keep) || raise;
	pthread_mutex_unlock(&lock);
	return was;
}

void view_events_raise(void)
{
	update(true, true);
}

bool view_events_pending(void)
{
	return update(true, false);
}

bool view_events_take(void)
{
	return update(false, false);
}
