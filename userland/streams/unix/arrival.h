/* SPDX-License-Identifier: GPL-2.0 */
/* Gives connections to an application that is being restored: CRIU's request STREAMS_GIVE. */
#ifndef SSI_STREAMS_ARRIVAL_H
#define SSI_STREAMS_ARRIVAL_H

#include "userland/streams/protocol/saved_state.h"

/*
 * `from` is the connection of the requesting process, which is being restored. *sock receives the application's socket or
 * pipe, which the caller must close. Return 0 or -errno.
 */
int arrival_give(const struct streams_request *rq, int from, int file, int *sock);
/*
 * Create an endpoint, which takes over the buffers of p. Return the application's end, 0 for unconnected datagrams, or
 * -errno.
 */
int arrival_make(const char *app, struct saved_state *p);
/* Create an endpoint that owns fd and the flows of `p`. */
struct endpoint *arrival_restore_endpoint(const char *app, int fd, struct saved_state *p);

#endif
