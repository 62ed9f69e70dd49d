/* SPDX-License-Identifier: GPL-2.0 */
/*
 * pidfd_getfd() passes one socket, whereas a message passes hundreds. The restore worker therefore queues the sockets of
 * the process with the most fds, with one message for each batch of consecutive numbers. The process takes every socket
 * singly for which it finds no message.
 */
#ifndef SSI_CKPT_FASTPATH_BATCHES_H
#define SSI_CKPT_FASTPATH_BATCHES_H

#include "ckpt/fastpath/image.h"

#define FASTPATH_BATCHES   "fastpath.batches" /* an optional file with a struct fastpath_batches */
#define FASTPATH_BATCH_MAX 253		      /* the kernel's limit */

struct fastpath_batches {
	int32_t pid;   /* of the receiver, as in the image */
	int32_t queue; /* the worker's fd */
};

/* The data of a message: a range of the image's fds, which have the same close-on-exec flag. */
struct fastpath_batch {
	uint32_t first, n;
};

/* Returns the queue, which holds references to the sockets until it is closed, or -1. */
int fastpath_batches_queue(const struct fastpath_image *im, const int32_t *sockets, const char *dir);

#endif
