/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Image file with the socket input that a process had not yet received when it was frozen. The source node
 * writes it, and the target node injects it into the kernel again. The file is a sequence of records, each
 * followed by its data. Fields are in host byte order, except for addresses and ports. The prefix `r` means
 * remote and `l` means local.
 */
#ifndef SSI_QUEUED_H
#define SSI_QUEUED_H

#include <linux/types.h>
#include <stddef.h>
#include <stdint.h>

#include <ssi/dip.h>

#define QUEUED_FILE "queued"

enum queued_kind {
	QUEUED_DATAGRAM = 1, /* UDP datagram in the receive queue */
	QUEUED_CONNECTION,   /* TCP connection in the accept queue, with its received data */
	QUEUED_HALF_OPEN,    /* TCP handshake in progress */
};

struct queued {
	uint8_t kind;	/* enum queued_kind */
	uint8_t family; /* address family of the packets: DIP_INET or DIP_INET6 */
	uint8_t tos, ttl;
	__be16 rport, lport;
	uint8_t raddr[16], laddr[16]; /* IPv4 uses the first four bytes; the rest is zero */
	uint32_t len;		      /* length of the data that follows */
	/* TCP only. No data has been sent on these connections yet. */
	struct dip_pending_conn agreed;
	uint32_t clock;	 /* local TCP timestamp clock at the freeze */
	uint32_t echo;	 /* peer's timestamp (handshakes only) */
	uint16_t window; /* peer's window as on the wire (unscaled) */
	uint8_t fin;	 /* the peer has sent a FIN */
	uint8_t pad;
};

/*
 * Reads the record at offset *at and advances *at. Returns false at the end of the file or if the record is
 * truncated.
 */
bool queued_next(const uint8_t *file, size_t size, size_t *at, struct queued *q, const uint8_t **data);

#endif
