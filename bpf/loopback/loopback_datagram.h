/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Per-datagram metadata that loopback.bpf.c and ssi-streams exchange in the source MAC field of the
 * Ethernet header.
 */
#ifndef SSI_LOOPBACK_DATAGRAM_H
#define SSI_LOOPBACK_DATAGRAM_H

#include <linux/types.h>

/*
 * skb marks. LOOPBACK_MARK_RESENT marks an unread datagram, or the SYN of an unaccepted connection, that a
 * supervisor resends to its application. LOOPBACK_MARK_REMOTE marks a datagram from another node that has not
 * yet passed lo.
 */
#define LOOPBACK_MARK_RESENT 0x73736c6f
#define LOOPBACK_MARK_REMOTE 0x73736c70

struct loopback_meta {
	__u16 home;   /* the sender's home node; see loopback_call.h */
	__u8 refused; /* no socket on this node accepts the datagram */
	__u8 hops;    /* of a datagram from another node, for the case that it is refused */
};

#endif
