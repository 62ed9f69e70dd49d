/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Sends the list of the UNIX sockets that an application serves (ckpt/external/own_sockets.h) to its home
 * node. That node creates the sockets that it does not hold, because it has rebooted or because the
 * application bound them on another node.
 */
#ifndef SSI_STREAMS_ANNOUNCE_H
#define SSI_STREAMS_ANNOUNCE_H

#include "userland/lib/proto/relay/streams.h"

struct carrier;
struct frame;

/* Handle STREAMS_SERVES. `file` may be -1. Return 0 or -errno. */
int announce_set(const char *app, int file);
/* Note a socket with which the application has arrived, until its supervisor reports the whole list. */
void announce_arrived(const char *app, const struct streams_name *name);
/* Does a local application with this home, which is another node, serve the name? */
bool announce_has(const char *home, const struct streams_name *name);
/* The application no longer runs here. */
void announce_forget(const char *app);
/* Send each list that the current carrier to the home node has not delivered yet. */
void announce_send(void);
/* Handle FRAME_SERVES on the home node. Return 0 or -EPROTO. */
int announce_take(const struct carrier *c, const struct frame *f);

#endif
