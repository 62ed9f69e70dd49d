/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Temporarily assumes a program's credentials. The kernel checks and records them when a socket is created
 * or connected.
 */
#ifndef SSI_STREAMS_IDENTITY_H
#define SSI_STREAMS_IDENTITY_H

#include <stddef.h>
#include <sys/types.h>

/* Return 0 or -errno. Always call identity_restore() afterwards. */
int identity_take(uid_t uid, gid_t gid, const gid_t *groups, size_t n);
void identity_restore(void);

#endif
