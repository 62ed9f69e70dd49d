/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Corrects two faults in CRIU's image of locks.
 *
 * CRIU records locks only at the first place where it finds an open file. That omits the POSIX locks of the other
 * processes that share the open file, and all locks if the first place is an unread message.
 *
 * The NFS client lists an OFD lock as a POSIX lock if it was taken under a delegation. CRIU would restore such a lock
 * with the wrong owner.
 */
#ifndef SSI_CKPT_LOCK_IMAGE_H
#define SSI_CKPT_LOCK_IMAGE_H

#include <sys/types.h>

#include "ckpt/error.h"

/* Call while the processes that CRIU has dumped are frozen. Returns 0, or -errno with a message. */
int lock_image_correct(const pid_t *pids, const char *images, char error[CKPT_ERROR_MAX]);

#endif
