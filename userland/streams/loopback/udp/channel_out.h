/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The sending side of channels, which carry the datagrams for a busy socket through the tunnel. A copy of each datagram is kept
 * until the receiving node acknowledges it. Closing a channel repeats the remaining copies over the link, so whatever is sent
 * over the link afterwards follows them.
 */
#ifndef SSI_STREAMS_CHANNEL_OUT_H
#define SSI_STREAMS_CHANNEL_OUT_H

#include "userland/streams/loopback/udp/place.h"
#include "userland/streams/protocol/channel_message.h"

/* A local datagram of `len` bytes has been sent to this socket over the link. This may begin to open a channel. */
void channel_out_note(struct place *to, size_t len);
/* Close the channel to this socket, if it has one. */
void channel_out_close(struct place *to);
/* The same, but only if the socket is no longer on the channel's node. */
void channel_out_check(struct place *to);
/* Close the channels to `node`, or all if that is NULL. */
void channels_out_close(const char *node);
/* Update the socket locations from the datagrams that the tc program has sent. This may free entries. */
void channels_out_catch_up(void);
/* Handle a message from the receiving node. */
void channel_out_received(const struct packet_frame *f, const struct channel_message *m);
/* Return the time of the next call. */
int64_t channels_out_turn(int64_t now_ms);
bool channels_out_need_tunnel(void);

#endif
