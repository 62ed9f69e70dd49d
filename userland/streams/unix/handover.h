/* SPDX-License-Identifier: GPL-2.0 */
/* Takes over an application's connections during a dump, and saves their state: CRIU's request STREAMS_TAKE. */
#ifndef SSI_STREAMS_HANDOVER_H
#define SSI_STREAMS_HANDOVER_H

#include "userland/lib/proto/relay/streams.h"

/* The first sequence number after a split. The data that was unread at that time precedes it. */
#define SPLIT_SEQUENCE (1ULL << 62)

struct endpoint;

/* May the endpoint have a placeholder instead of its program's output with this sequence number? */
bool handover_is_placeholder(const struct endpoint *h, uint64_t at);

/*
 * fds are the socket and a file for its saved state. If rq->inode is 0, fds has only the file, for a sender of
 * unconnected datagrams. `from` is the connection of the requesting process. Return 0 or -errno.
 */
int handover_take(const struct streams_request *rq, int from, const int fds[2]);
/* Handle STREAMS_PIPES: write the inodes of the application's relayed pipes to file. Return 0 or -errno. */
int handover_pipes(const struct streams_request *rq, int file);
/* Write an endpoint that migrates with `app` to `file`. `end` is the application's end, or -1. Return 0 or -errno. */
int handover_save(struct endpoint *h, const char *app, int end, int file);
/* Handle STREAMS_IS_PAIRED. */
bool handover_is_paired(int sock);

#endif
