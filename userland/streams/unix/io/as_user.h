/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Creates sockets as another user, in a short-lived child process that shares the caller's memory and
 * descriptors. The kernel records a socket's creator, so SO_PEERCRED and SO_PEERPIDFD then report that user
 * and an exited process instead of ssi-streams.
 */
#ifndef SSI_STREAMS_AS_USER_H
#define SSI_STREAMS_AS_USER_H

#include <stddef.h>
#include <sys/types.h>

/* Return the result of fn, or -errno. The child has exited by then. */
int as_user(uid_t uid, gid_t gid, const gid_t *groups, size_t n, int (*fn)(void *arg), void *arg);

#endif
