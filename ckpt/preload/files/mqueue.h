/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_CKPT_PRELOAD_MQUEUE_H
#define SSI_CKPT_PRELOAD_MQUEUE_H

/* Opens the queue that a path with MQUEUE_PREFIX describes. Returns the descriptor, or -1 with errno set. */
int mqueue_open(const char *path, int flags);

#endif
