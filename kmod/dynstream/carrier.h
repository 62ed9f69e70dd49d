/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A carrier: a wire, the streams that are attached to it, and the frames of its holder. See ssi/carrier.h.
 *
 * One work item does all reading and writing, a bounded turn at a time, with `lock` held. The order of locks:
 *	lock -> filters, sockets, pipes -> their wait queues -> due_lock
 * sendfile() reads the list in /proc with a pipe locked. So that takes none of these, and reads the counters as they are.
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

/* Whole frames from or for the holder. */
struct frame_queue {
	struct list_head frames;
	size_t size; /* their memory */
};

/* Bytes from or for the wire: those from `at` to `len` are still to be dealt with. */
struct wire_buffer {
	u8 *data;
	struct bio_vec *pages; /* of `data`: kTLS encrypts from and to pages, and copies what has none */
	size_t size, at, len;
};

struct carrier {
	struct list_head entry;
	struct carrier_owner owner;
	struct work_struct work;
	wait_queue_head_t wait; /* the holder */

	spinlock_t due_lock;
	struct list_head due; /* streams whose end is to be looked at */

	struct mutex lock; /* of all below, and of the streams */
	enum carrier_state state;
	int error;	   /* BROKEN: what read() says at last */
	struct watch wire; /* has a file while the carrier RUNS */
	struct wire_buffer rx, tx;
	struct frame_queue up, down;
	u64 sent, received;
	DECLARE_HASHTABLE(streams, 7);
	unsigned int n_streams;
	struct list_head speaking; /* streams with something for the wire, which take turns */
	struct list_head halted;
};

/* Or an ERR_PTR(). Errors as ssi/carrier.h has them, for all of these. */
struct carrier *carrier_create(const struct ssi_carrier_create *arg);
void carrier_destroy(struct carrier *c);
/* It gets a turn. In any context. */
void carrier_kick(struct carrier *c);

/* With `lock` held. None waits for the wire: -EAGAIN. */
int carrier_attach(struct carrier *c, const struct ssi_carrier_stream *arg);
int carrier_stop(struct carrier *c);
ssize_t carrier_send(struct carrier *c, const u8 __user *from, size_t len);
ssize_t carrier_receive(struct carrier *c, u8 __user *to, size_t len);
__poll_t carrier_events(const struct carrier *c);

/* A line for each of this namespace. */
void carriers_show(struct seq_file *seq, const struct net *net);
int __init carriers_init(void);
void carriers_exit(void);

#endif
