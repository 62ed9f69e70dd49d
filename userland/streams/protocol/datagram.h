/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Parses loopback UDP packets in the format of lib/bpf/network/loopback.h, and builds ICMP port unreachable
 * replies. This code does no I/O.
 */
#ifndef SSI_STREAMS_DATAGRAM_H
#define SSI_STREAMS_DATAGRAM_H

#include "userland/streams/protocol/packet.h"

#define DATAGRAM_WORD \
	(10 + 6) /* offset of the loopback_datagram.h metadata: after the virtio header and one MAC */
#define DATAGRAM_REFUSAL 256 /* upper bound for the size of an ICMP reply */

struct datagram {
	struct loopback_pair pair;
	struct loopback_meta word; /* valid only for packets read from the device */
	bool refusal;		   /* an ICMP error for a datagram from pair.to to pair.from */
};

/* Return 0, or -EPROTO if the packet is neither UDP nor port unreachable. */
int datagram_read(const char *data, size_t len, struct datagram *out);
/* Build the port unreachable reply to a datagram that datagram_read() accepted. Return its length. */
size_t datagram_refuse(const char *data, size_t len, char out[DATAGRAM_REFUSAL]);

enum datagram_probe_kind { PROBE_ASKS, PROBE_HAS, PROBE_LACKS, PROBE_FOLLOWS, PROBE_FORWARDED, PROBE_LEFT };

/*
 * A question between two nodes, or its answer: does the node have a socket at this address? PROBE_FORWARDED follows the
 * datagrams that the source of a migration has queued for the socket. It also answers PROBE_FOLLOWS, which is forwarded
 * like a datagram. PROBE_LEFT says that the socket is no longer on the node that sends the probe.
 */
struct datagram_probe {
	enum datagram_probe_kind kind;
	struct loopback_end at;
};

/* Return 0, or -EPROTO if the packet is no probe. */
int datagram_read_probe(const char *data, size_t len, struct datagram_probe *out);
/* Return the length of the packet. */
size_t datagram_write_probe(const struct datagram_probe *probe, char out[PACKET_SHORT]);

#endif
