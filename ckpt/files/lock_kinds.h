/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The NFS client lists an OFD lock as a POSIX lock if it was taken under a delegation. CRIU would restore such a lock
 * with the wrong owner.
 */
#ifndef SSI_CKPT_LOCK_KINDS_H
#define SSI_CKPT_LOCK_KINDS_H

#include <sys/types.h>

#include "ckpt/error.h"

/* Corrects CRIU's image of locks while the processes are frozen. Returns 0, or -errno with a message. */
int nfs_ofd_locks_fix_type_in_image(const pid_t *pids, const char *images, char error[CKPT_ERROR_MAX]);

#endif
