/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Reassembles the UDP datagrams that the kernel has fragmented on lo, in the packet format of
 * lib/bpf/network/loopback.h. Their fragments come in order, but those of several CPUs may be interleaved. This code does no I/O.
 */
#ifndef SSI_STREAMS_FRAGMENTS_H
#define SSI_STREAMS_FRAGMENTS_H

#include "userland/streams/protocol/packet.h"

#define FRAGMENTS_DATAGRAMS 64 /* a further datagram replaces an incomplete one */

struct fragments {
	struct partial_datagram *partial[FRAGMENTS_DATAGRAMS];
	unsigned int oldest;
};

/*
 * Return the length of the complete packet in `data`, which has room for PACKET_MAX bytes. A packet that is no
 * fragment stays unchanged, and the last fragment is replaced with its datagram. Return 0 for any other fragment.
 */
size_t fragments_join(struct fragments *all, char *data, size_t len);
void fragments_free(struct fragments *all);

#endif
