/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Takes over an application's connections during a dump and returns them during a restore: CRIU's requests
 * STREAMS_TAKE and STREAMS_GIVE.
 */
#ifndef SSI_STREAMS_HANDOVER_H
#define SSI_STREAMS_HANDOVER_H

#include "userland/lib/proto/relay/streams.h"

/*
 * fds are the socket and a file for its saved state. If rq->inode is 0, fds has only the file, for a
 * connection that the application has already closed. Return 0 or -errno.
 */
int handover_take(const struct streams_request *rq, const int fds[2]);
/* Handle STREAMS_PIPES: write the inodes of the application's relayed pipes to file. Return 0 or -errno. */
int handover_pipes(const struct streams_request *rq, int file);
/*
 * `from` is the connection of the requesting process, which is being restored. *sock receives the
 * application's socket, which the caller must close. Return 0 or -errno.
 */
int handover_give(const struct streams_request *rq, int from, int file, int *sock);

#endif
