/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Parses and builds loopback packets in the format of lib/bpf/network/loopback.h: virtio header, Ethernet, IP,
 * TCP. This code does no I/O.
 */
#ifndef SSI_STREAMS_PACKET_H
#define SSI_STREAMS_PACKET_H

#include <stddef.h>
#include <stdint.h>

#include "userland/lib/bpf/network/loopback.h"

#define PACKET_MAX \
	(10 + 14 + 40 + 65535) /* virtio, Ethernet and IPv6 headers plus the largest IPv6 payload */
#define PACKET_IP    (10 + 14) /* offset of the IP header */
#define PACKET_SHORT (10 + 14 + 40 + 20)

struct packet {
	struct loopback_pair pair;
	uint8_t flags; /* TH_SYN etc., from <netinet/tcp.h> */
	uint32_t seq;  /* sequence number of the first byte */
	uint32_t next; /* sequence number after the segment; set only by packet_read() */
	uint32_t ack;  /* acknowledgement number */
	uint32_t size; /* payload length */
};

/*
 * Return the offset of the transport header and store the addresses in *p. Return 0 unless this is a
 * complete packet of `protocol`.
 */
size_t packet_transport_offset(const char *data, size_t len, uint8_t protocol, struct loopback_pair *p);
/* Return 0, or -EPROTO if this is not a complete TCP packet. */
int packet_read(const char *data, size_t len, struct packet *out);
bool packet_is_v4(const struct loopback_pair *p);
/*
 * Write all headers that precede the transport header, and return their length. `payload` is the length of
 * the IP payload, and sum_at the offset of the checksum in the transport header.
 */
size_t packet_write_head(const struct loopback_pair *p, uint8_t protocol, size_t payload, size_t sum_at,
			 char *out);
/* Build a segment without data or options. Return its length, at most PACKET_SHORT. */
size_t packet_write(const struct packet *p, char out[PACKET_SHORT]);

/* Build the RST with which a closed socket would answer this segment. */
struct packet packet_reset(const struct packet *p);
/*
 * Build a probe for the receiver of `p`: an ACK with a sequence number far outside its window. A live
 * socket replies with an ACK and otherwise ignores the probe.
 */
struct packet packet_probe(const struct loopback_pair *p, uint32_t far);

#endif
