// SPDX-License-Identifier: GPL-2.0
/* Readiness callbacks for sockets and pipes, built on their wait queues. */
#include <linux/file.h>
#include <linux/fs.h>

#include "carrier_watch.h"

struct watch_table {
	poll_table table;
	struct watch *watch;
	unsigned int used;
};

static int woken(wait_queue_entry_t *entry, unsigned int mode, int sync, void *key)
{
	struct watch *w = entry->private;
	__poll_t events = READ_ONCE(w->events);

	/* Wakeups for socket state changes have no key. */
	if (key ? key_to_poll(key) & events : events)
		w->ready(w);
	return 0;
}

static void enqueue(struct file *file, wait_queue_head_t *head, poll_table *table)
{
	struct watch_table *t = container_of(table, struct watch_table, table);
	wait_queue_entry_t *entry;

	if (WARN_ON_ONCE(t->used == WATCH_QUEUES))
		return;
	t->watch->queues[t->used].head = head;
	entry = &t->watch->queues[t->used++].entry;
	init_waitqueue_func_entry(entry, woken);
	entry->private = t->watch;
	add_wait_queue(head, entry);
}

void watch_begin(struct watch *w, struct file *file, void (*ready)(struct watch *w))
{
	struct watch_table t = {.watch = w};

	*w = (struct watch){.file = get_file(file), .ready = ready};
	init_poll_funcptr(&t.table, enqueue);
	vfs_poll(file, &t.table);
}

void watch_end(struct watch *w)
{
	int i;

	if (!w->file)
		return;
	for (i = 0; i < WATCH_QUEUES && w->queues[i].head; i++)
		remove_wait_queue(w->queues[i].head, &w->queues[i].entry);
	fput(w->file);
	w->file = NULL;
}

void watch_for(struct watch *w, __poll_t events)
{
	WRITE_ONCE(w->events, events);
	/*
	 * Pairs with the waker's barrier: either woken() sees the new events or the poll sees the file's
	 * new state.
	 */
	smp_mb();
	if (watch_poll(w) & events)
		w->ready(w);
}
