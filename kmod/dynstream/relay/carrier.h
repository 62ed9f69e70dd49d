/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A carrier consists of a kTLS connection (the wire), the attached streams, and the frame queues of the
 * user-space holder. See ssi/carrier.h.
 *
 * One work item does all reading and writing, a bounded amount per run, with `lock` held. The lock order
 * is:
 *
 *   lock -> filters, sockets, pipes -> their wait queues -> due_lock
 *
 * A pipe's mutex is only tried, because a program can hold it indefinitely.
 *
 * sendfile() can read the list in /proc with a pipe locked, so the /proc code takes none of these locks and
 * reads the counters locklessly.
 */
#ifndef DYNSTREAM_CARRIER_H
#define DYNSTREAM_CARRIER_H

#include <linux/hashtable.h>
#include <linux/mutex.h>
#include <linux/workqueue.h>
#include <ssi/carrier.h>

#include "carrier_owner.h"
#include "carrier_watch.h"

struct stream;

enum carrier_state { CARRIER_RUNS, CARRIER_STOPPED, CARRIER_BROKEN };

/* A queue of complete frames from or for the holder. */
struct frame_queue {
	struct list_head frames;
	unsigned int count;
	size_t size; /* memory used by the frames */
};

/* A receive or transmit buffer of the connection. The bytes from `at` to `len` are still unprocessed. */
struct wire_buffer {
	u8 *data;
	struct bio_vec *pages; /* pages of `data`; without them kTLS would make an extra copy */
	size_t size, at, len;
};

struct carrier {
	struct list_head entry;
	struct carrier_owner owner;
	struct work_struct work;
	wait_queue_head_t wait; /* the holder waits here */

	spinlock_t due_lock;
	struct list_head due; /* streams whose local end needs service */

	struct mutex lock; /* protects all fields below, and the streams */
	enum carrier_state state;
	int error;	   /* in state BROKEN: the final result of read() */
	struct watch wire; /* has a file only in state CARRIER_RUNS */
	struct wire_buffer rx, tx;
	struct frame_queue up, down;
	bool at_end;		   /* the other node has closed its direction */
	bool streams_go_first;	   /* in the next `tx`; they take turns with the holder */
	unsigned int older_frames; /* the first frames of `down`, which were queued before an attach */
	u64 sent, received;
	DECLARE_HASHTABLE(streams, 7);
	unsigned int n_streams;
	struct list_head speaking; /* streams with frames to send, served round-robin */
	struct list_head halted;
};

/* Returns the carrier or an ERR_PTR(). All functions here use the error codes of ssi/carrier.h. */
struct carrier *carrier_create(const struct ssi_carrier_create *arg);
void carrier_destroy(struct carrier *c);
/* Schedule the carrier's work item. May be called in any context. */
void carrier_kick(struct carrier *c);

/* Call these with `lock` held. They return -EAGAIN instead of waiting for the connection. */
int carrier_attach(struct carrier *c, const struct ssi_carrier_stream *arg);
int carrier_stop(struct carrier *c);
ssize_t carrier_send(struct carrier *c, const u8 __user *from, size_t len);
ssize_t carrier_receive(struct carrier *c, u8 __user *to, size_t len);
__poll_t carrier_events(const struct carrier *c);

/* Print one line for each carrier in this network namespace. */
void carriers_show(struct seq_file *seq, const struct net *net);
int __init carriers_init(void);
void carriers_exit(void);

#endif
