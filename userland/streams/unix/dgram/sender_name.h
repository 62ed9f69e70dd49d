/* SPDX-License-Identifier: GPL-2.0 */
/* Gives the socket that stands in for a remote sender of datagrams the sender's name, so that the server can reply. */
#ifndef SSI_STREAMS_SENDER_NAME_H
#define SSI_STREAMS_SENDER_NAME_H

#include "userland/lib/proto/relay/streams.h"

struct dgram_from;
struct endpoint;

/* `app` is the server, or "" for a program of this node. If another program uses the name, fd remains unnamed. */
void sender_name_take(const char *app, int fd, const struct dgram_from *from);
/* Give fd the name, but let replies go to whatever socket has it on this node. */
void sender_name_show(int fd, const struct dgram_from *from);
/* Remove the path of the endpoint's socket. */
void sender_name_forget(const struct endpoint *h);
/* Close the endpoint's socket. The next datagram gets a new one, which is connected to whatever has the server's name then. */
void sender_name_release(struct endpoint *h);
/* Does the name lead back to the sender, through a proxy socket or a socket that is held for it? */
bool sender_name_is_relayed(const char *app, struct streams_name name);
/* The socket that was held for this name has been closed, so a sender that still uses the name needs the path itself. */
void sender_name_renew(const struct streams_name *name);
/* Release a name because an arriving application owns it. Return false if no endpoint had it. */
bool sender_name_yield(const struct streams_name *name);

#endif
