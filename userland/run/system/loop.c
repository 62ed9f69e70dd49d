// SPDX-License-Identifier: GPL-2.0
/* Event loop; see loop.h. A removed watch leaves an empty slot, so indexes stay valid during callbacks. */
#include <errno.h>
#include <poll.h>
#include <stddef.h>
#include <stdlib.h>
#include <time.h>

#include "userland/lib/util/log.h"
#include "userland/lib/util/clock.h"
#include "userland/run/system/loop.h"

#define MAX_WATCHES 64
#define MAX_TIMERS  48

static struct watch *watches[MAX_WATCHES];
static struct timer *timers[MAX_TIMERS];
static int n_watches, n_timers;
static void (*prepare_fn)(void *arg);
static void *prepare_arg;
static bool quit;
static int quit_code;

int64_t loop_now_ms(void)
{
	return boottime_ms();
}

void loop_watch(struct watch *w)
{
	int i;

	for (i = 0; i < n_watches; i++)
		if (!watches[i])
			break;
	if (i == MAX_WATCHES) {
		log_err("too many file descriptors in the event loop");
		abort();
	}
	watches[i] = w;
	if (i == n_watches)
		n_watches++;
}

void loop_unwatch(struct watch *w)
{
	for (int i = 0; i < n_watches; i++)
		if (watches[i] == w)
			watches[i] = nullptr;
}

void loop_timer(struct timer *t, int ms)
{
	t->at_ms = ms < 0 ? 0 : loop_now_ms() + ms + 1;
	if (t->known)
		return;
	if (n_timers == MAX_TIMERS)
		abort();
	t->known = true;
	timers[n_timers++] = t;
}

void loop_prepare(void (*fn)(void *arg), void *arg)
{
	prepare_fn = fn;
	prepare_arg = arg;
}

void loop_quit(int code)
{
	quit = true;
	quit_code = code;
}

static void run_timers(void)
{
	int64_t now = loop_now_ms();

	for (int i = 0; i < n_timers; i++) {
		struct timer *t = timers[i];

		if (t->at_ms && t->at_ms <= now) {
			t->at_ms = 0;
			t->fn(t);
		}
	}
}

/* Returns the poll() timeout: milliseconds until the next timer, or -1. */
static int next_timer(void)
{
	int64_t now = loop_now_ms(), next = -1;

	for (int i = 0; i < n_timers; i++)
		if (timers[i]->at_ms && (next < 0 || timers[i]->at_ms - now < next))
			next = timers[i]->at_ms > now ? timers[i]->at_ms - now : 0;
	return (int)next;
}

static int fill(struct pollfd *p)
{
	for (int i = 0; i < n_watches; i++) {
		struct watch *w = watches[i];
		bool on = w && w->fd >= 0 && (w->events || w->always);

		p[i] = (struct pollfd){.fd = on ? w->fd : -1, .events = on ? w->events : 0};
	}
	return n_watches;
}

int loop_run(void)
{
	struct pollfd p[MAX_WATCHES];

	quit = false;
	while (!quit) {
		struct watch *seen[MAX_WATCHES];
		int n;

		run_timers();
		if (!quit && prepare_fn)
			prepare_fn(prepare_arg); /* may arm timers */
		if (quit)
			break;
		n = fill(p);
		for (int i = 0; i < n; i++)
			seen[i] = watches[i];
		if (poll(p, (nfds_t)n, next_timer()) < 0) {
			if (errno != EINTR)
				return -errno;
			continue;
		}
		/* Skip watches that were added to a free slot during this iteration. */
		for (int i = 0; i < n && !quit; i++)
			if (p[i].revents && watches[i] && watches[i] == seen[i] && watches[i]->fd == p[i].fd)
				watches[i]->fn(watches[i], p[i].revents);
	}
	return quit_code;
}
