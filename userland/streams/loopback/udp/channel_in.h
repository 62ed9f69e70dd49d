/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The receiving side of channels (channel_out.h). The tc program delivers a datagram only if it has the next number and its
 * sender's location is recorded. It passes the others to ssi-streams, which stops the channel if one is missing.
 */
#ifndef SSI_STREAMS_CHANNEL_IN_H
#define SSI_STREAMS_CHANNEL_IN_H

#include "userland/streams/loopback/udp/place.h"
#include "userland/streams/protocol/channel_message.h"

/* Handle a message from the sending node. */
void channel_in_received(const struct packet_frame *f, const struct channel_message *m);
/* Handle a datagram from the tunnel `interface` that the tc program has not delivered. */
void channel_in_take(uint32_t interface, const struct packet_frame *f);
/* Stop the channels to a socket that has got an entry, because ssi-streams must route its datagrams. */
void channels_in_stop(const struct place *to);
/* Make the tc program pass on the next datagram from this socket. */
void channel_in_forget_sender(struct place *from);
/* The same, but only if the socket has left the node from which it has sent. */
void channel_in_check_sender(struct place *from);

#endif
