/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Puts data back into an endpoint's socket, so that the remote application can be restored onto it. Nothing can be inserted ahead of
 * a queue, so the queue is emptied, and refilled through the socket of the running program.
 */
#ifndef SSI_STREAMS_REQUEUE_H
#define SSI_STREAMS_REQUEUE_H

#include "userland/streams/unix/endpoint.h"

/* Return true if the socket now has all that the application in `p` has not read. Otherwise the endpoint can go on relaying. */
bool requeue_unread(struct endpoint *h, const char *app, const struct saved_state *p);

#endif
