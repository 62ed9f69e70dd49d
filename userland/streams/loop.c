// SPDX-License-Identifier: GPL-2.0
/* The epoll event loop of ssi-streams. */
#include "userland/streams/loop.h"

#include <errno.h>
#include <limits.h>
#include <stddef.h>
#include <time.h>

#include "userland/lib/util/clock.h"

#define MAX_EVENTS 256

static int epoll = -1;
static struct epoll_event ready_events[MAX_EVENTS]; /* current batch; loop_unwatch() clears its entries */
static int n_ready_events;

int64_t loop_now(void)
{
	return boottime_ms();
}

int loop_watch(struct watch *w, uint32_t events)
{
	struct epoll_event e = {.events = events, .data.ptr = w};

	if (w->on && w->events == events)
		return 0;
	if (epoll < 0 && (epoll = epoll_create1(EPOLL_CLOEXEC)) < 0)
		return -errno;
	if (epoll_ctl(epoll, w->on ? EPOLL_CTL_MOD : EPOLL_CTL_ADD, w->fd, &e) < 0)
		return -errno;
	w->on = true;
	w->events = events;
	return 0;
}

void loop_unwatch(struct watch *w)
{
	if (!w->on)
		return;
	epoll_ctl(epoll, EPOLL_CTL_DEL, w->fd, nullptr);
	w->on = false;
	for (int i = 0; i < n_ready_events; i++)
		if (ready_events[i].data.ptr == w)
			ready_events[i].data.ptr = nullptr;
}

static int ms_until(int64_t until_ms)
{
	int64_t now = loop_now();

	return until_ms <= now ? 0 : until_ms - now < INT_MAX ? (int)(until_ms - now) : INT_MAX;
}

int loop_wait(int64_t until_ms)
{
	n_ready_events = epoll_wait(epoll, ready_events, MAX_EVENTS, ms_until(until_ms));
	if (n_ready_events < 0) {
		n_ready_events = 0;
		return errno == EINTR ? 0 : -errno;
	}
	for (int i = 0; i < n_ready_events; i++) {
		const struct watch *w = ready_events[i].data.ptr;

		if (w)
			w->ready(w->of, ready_events[i].events);
	}
	n_ready_events = 0;
	return 0;
}
