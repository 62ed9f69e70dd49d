/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Connected UNIX datagram sockets as proxy endpoints. They have no end of file, and only a send reveals
 * that the peer has closed its socket, so that has to be polled.
 */
#ifndef SSI_STREAMS_UNIX_DATAGRAMS_H
#define SSI_STREAMS_UNIX_DATAGRAMS_H

#include <stdint.h>

#include "userland/lib/proto/relay/streams.h"

struct endpoint;

/* Has the peer of this socket been closed? */
bool unix_datagrams_over(int fd);
/* The program has closed the socket that the endpoint is connected to. */
void unix_datagrams_note_close(struct endpoint *h);
/* Return the endpoint of a connected datagram socket with this name that the application has left on this node, or NULL. */
const struct endpoint *unix_datagrams_held(const char *app, const struct streams_name *name);
/* Close the endpoints whose peer socket is closed. Return the time of the next call. */
int64_t unix_datagrams_turn(int64_t now_ms);

#endif
