/* SPDX-License-Identifier: GPL-2.0 */
/* Tells when a socket or a pipe is ready, as level-triggered epoll does. The owner serializes all calls. */
#ifndef DYNSTREAM_CARRIER_WATCH_H
#define DYNSTREAM_CARRIER_WATCH_H

#include <linux/poll.h>
#include <linux/wait.h>

#define WATCH_QUEUES 2 /* a pipe has one for each direction */

struct watch {
	struct file *file; /* a reference; NULL: nothing is watched */
	__poll_t events;   /* read without a lock by who wakes */
	/* In any context, with the lock of a wait queue held; also when nothing is ready. */
	void (*ready)(struct watch *w);
	struct {
		wait_queue_head_t *head;
		wait_queue_entry_t entry;
	} queues[WATCH_QUEUES];
};

/* Takes a reference. The wait queues of `file` must live as long as it does. */
void watch_begin(struct watch *w, struct file *file, void (*ready)(struct watch *w));
/* When it returns `ready` does not run, and will not. Also for one that watches nothing. */
void watch_end(struct watch *w);
/* From now on these events are told; at once, if one is there. */
void watch_for(struct watch *w, __poll_t events);

static inline __poll_t watch_poll(const struct watch *w)
{
	return vfs_poll(w->file, NULL);
}

#endif
