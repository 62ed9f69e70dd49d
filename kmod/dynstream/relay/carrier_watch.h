/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Level-triggered readiness notification for a socket or pipe, similar to epoll. The owner must serialize
 * all calls.
 */
#ifndef DYNSTREAM_CARRIER_WATCH_H
#define DYNSTREAM_CARRIER_WATCH_H

#include <linux/poll.h>
#include <linux/wait.h>

#define WATCH_QUEUES 2 /* a pipe has one for each direction */

struct watch {
	struct file *file; /* a reference is held; NULL if nothing is watched */
	__poll_t events;   /* read locklessly by the wakeup callback */
	/* Called in any context, with a wait queue lock held. Spurious calls are possible. */
	void (*ready)(struct watch *w);
	struct {
		wait_queue_head_t *head;
		wait_queue_entry_t entry;
	} queues[WATCH_QUEUES];
};

/* Takes a reference to `file`. The file's wait queues must live as long as the file. */
void watch_begin(struct watch *w, struct file *file, void (*ready)(struct watch *w));
/* On return, `ready` is not running and will not be called again. Safe to call on an inactive watch. */
void watch_end(struct watch *w);
/* Set the events to report. `ready` is called immediately if one of them is already pending. */
void watch_for(struct watch *w, __poll_t events);

static inline __poll_t watch_poll(const struct watch *w)
{
	return vfs_poll(w->file, NULL);
}

#endif
