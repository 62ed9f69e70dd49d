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

#define CALLER_GROUPS 4096 /* a client with more is refused */
#define CALLER_MAX    (4 * (8 + CALLER_GROUPS) + 2 * STREAMS_NAME_MAX)
/* With this type, the name is the be64 ID of a named pipe (unix/pipe/session.h). */
#define CALLER_PIPE 256

/* The name (possibly empty) of the client's socket. The sender of a datagram also has its owner and mode. */
struct dgram_from {
	struct streams_name name;
	uint32_t uid, gid, mode;
};

struct caller {
	uint32_t uid, gid;
	uint32_t n_groups, groups[CALLER_GROUPS];
	struct streams_name name; /* the destination socket, as the application named it */
	struct dgram_from from;	  /* see dgram_unconnected.h */
};

/* Serialize c and return the length. */
size_t caller_write(char to[CALLER_MAX], const struct caller *c);
/* Return 0 or -EPROTO. */
int caller_read(const char *data, size_t len, struct caller *out);

#endif
