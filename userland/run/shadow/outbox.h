/* SPDX-License-Identifier: GPL-2.0 */
/* Runs the primary node's end of the link (ckpt/shadow/link.h) in a worker, which lives for one epoch. */
#ifndef SSI_RUN_OUTBOX_H
#define SSI_RUN_OUTBOX_H

#include "userland/lib/proto/messages/message.h"

struct outbox_hooks {
	void (*confirmed)(uint64_t bytes); /* the shadow has the committed round */
	void (*broken)(
		const char *why); /* the stream has ended, and outbox_connect() continues without a loss */
	void (*ended)(const char *why); /* the epoch is over; outbox_stop() does not call this */
};

/*
 * `epoch` starts the receivers, and its plan.dir is the image directory on this node. The caller gets the streams for the
 * tracker and for the sender of the data directories. Returns 0 or -errno.
 */
int outbox_start(const struct recv_request *epoch, const struct outbox_hooks *hooks, int *memory, int *data);
void outbox_stop(void);
/* Closes `fd`. A stream belongs to one epoch. */
void outbox_connect(int fd);
/* Call before the freeze. Until the commit or the abort, the senders never wait for the network. */
void outbox_absorb(void);
/*
 * Ends a round, after the senders have written their last frames. Takes the image directory away. The senders must stay
 * silent until `confirmed`. Returns 0 or -errno.
 */
int outbox_commit(int64_t frozen_boot_ms);
/* Ends the epoch with the dump of a migration, which stays in the image directory. Returns 0 or -errno. */
int outbox_hand_over(void);
/* Gives the worker real-time priority. */
void outbox_hurry(void);
/* Returns true until the worker has read and removed the committed images. */
bool outbox_has_images(void);
/* What the senders have written so far becomes a part of the next round. */
void outbox_abort(void);

#endif
