/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The payload of FRAME_CALL: the credentials of a connecting client and the name of the socket it connects
 * to. This code does no I/O. Its input comes from another node and is validated.
 */
#ifndef SSI_STREAMS_CALLER_H
#define SSI_STREAMS_CALLER_H

#include <stddef.h>
#include <stdint.h>

#include "userland/lib/proto/relay/streams.h"

#define CALLER_GROUPS 256 /* the receiver rejects more; see read_groups() in listener.c */
#define CALLER_MAX    (4 * (8 + CALLER_GROUPS) + 2 * STREAMS_NAME_MAX)

/* The sender of a datagram: the name (possibly empty), owner and mode of its socket. */
struct dgram_from {
	struct streams_name name;
	uint32_t uid, gid, mode;
};

struct caller {
	uint32_t uid, gid;
	uint32_t n_groups, groups[CALLER_GROUPS];
	struct streams_name name; /* the destination socket, as the application named it */
	struct dgram_from from;	  /* only for SOCK_DGRAM; see dgram_unconnected.h */
};

/* Serialize c and return the length. */
size_t caller_write(char to[CALLER_MAX], const struct caller *c);
/* Return 0 or -EPROTO. */
int caller_read(const char *data, size_t len, struct caller *out);

#endif
