/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The event loop. It uses a single epoll instance, so idle descriptors cost nothing. A struct watch is
 * embedded in the object that owns the descriptor, and any callback may free it after loop_unwatch().
 */
#ifndef SSI_STREAMS_LOOP_H
#define SSI_STREAMS_LOOP_H

#include <stdint.h>
#include <sys/epoll.h>

struct watch {
	int fd;
	uint32_t events; /* the currently requested epoll events */
	bool on;
	void (*ready)(void *of, uint32_t events);
	void *of; /* the owning object, passed to ready() */
};

/* Return the time in milliseconds, including time spent in suspend. */
int64_t loop_now(void);
/*
 * events is a mask of EPOLLIN and EPOLLOUT, or 0; EPOLLHUP and EPOLLERR are always reported. Return 0, or
 * -errno if epoll cannot watch the descriptor.
 */
int loop_watch(struct watch *w, uint32_t events);
/*
 * Call this before closing or handing over the descriptor, because epoll keeps watching a socket that is
 * still open elsewhere.
 */
void loop_unwatch(struct watch *w);
/* Wait for events, at most until `until_ms`, and run their callbacks. Return 0 or -errno. */
int loop_wait(int64_t until_ms);

#endif
