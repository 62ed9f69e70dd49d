/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A small single-threaded event loop. It uses poll() because a supervisor has few fds, and some are regular
 * files, which epoll rejects. Any callback may remove or free a watch.
 */
#ifndef SSI_RUN_LOOP_H
#define SSI_RUN_LOOP_H

#include <stdint.h>

struct watch;
typedef void watch_fn(struct watch *w, short revents);

struct watch {
	int fd;
	short events; /* if 0, the fd is not polled unless `always` is set */
	bool always;  /* poll even without events, to get POLLHUP and POLLERR */
	watch_fn *fn;
	void *arg;
};

struct timer {
	int64_t at_ms; /* expiry time; 0 if disarmed */
	void (*fn)(struct timer *t);
	void *arg;
	bool known;
};

int64_t loop_now_ms(void);
void loop_watch(struct watch *w);
void loop_unwatch(struct watch *w);
void loop_timer(struct timer *t, int ms); /* a negative `ms` disarms the timer */
/* Registers a function that is called before each poll to update the watches' `events`. */
void loop_prepare(void (*fn)(void *arg), void *arg);
/* Runs until loop_quit() and returns the code passed to it. */
int loop_run(void);
void loop_quit(int code);

#endif
