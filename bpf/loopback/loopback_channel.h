/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The state that loopback.bpf.c and ssi-streams share for channels. A channel carries the numbered datagrams from one node to
 * one UDP socket through the tunnel. See userland/streams/loopback/README.md.
 */
#ifndef SSI_LOOPBACK_CHANNEL_H
#define SSI_LOOPBACK_CHANNEL_H

#include <linux/types.h>

#include "loopback_pair.h"

#define LOOPBACK_CHANNELS    256  /* in each direction */
#define LOOPBACK_CHANNEL_MAX 9216 /* largest frame */

/* The state words have the 16-bit number of the next datagram, and these flags. */
#define LOOPBACK_CHANNEL_OPEN	(1U << 16) /* outbound: the tc program may use the tunnel */
#define LOOPBACK_CHANNEL_PASSED (1U << 17) /* outbound: it has passed a datagram to ssi-streams */
#define LOOPBACK_CHANNEL_BUSY	(1U << 18) /* inbound: ssi-streams is delivering a datagram */

/* A UDP socket, as the key of a map. */
struct loopback_socket {
	struct loopback_end at;
	__u16 home; /* see loopback_call.h */
};

/*
 * In the tunnel, this replaces the destination port and the length in the UDP header. A datagram that the receiving tc program
 * passes to ssi-streams has it in the source MAC field.
 */
struct loopback_label {
	__be16 slot; /* of the inbound channel */
	__be16 number;
};

struct loopback_outbound {
	__u32 state;
	__u32 interface, room; /* as in loopback_way.h */
	__be16 remote_slot;
};

struct loopback_inbound {
	__u32 state;
	__u32 interface; /* the tunnel, or 0 if the channel has stopped */
	__be16 port;
	__u16 home;
};

struct loopback_channels {
	struct loopback_outbound out[LOOPBACK_CHANNELS];
	struct loopback_inbound in[LOOPBACK_CHANNELS];
};

/* The copy of a datagram that has entered the tunnel. */
struct loopback_copy {
	__u16 slot; /* of the outbound channel */
	__u16 number;
	__u32 len;
	char frame[];
};

#endif
