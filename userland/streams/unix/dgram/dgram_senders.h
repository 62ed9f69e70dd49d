/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lists the sockets of this node that may be waiting for a reply from a datagram server. The kernel does not
 * record who has sent a datagram that was already read, so every named datagram socket is a candidate.
 */
#ifndef SSI_STREAMS_DGRAM_SENDERS_H
#define SSI_STREAMS_DGRAM_SENDERS_H

#include <stdint.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "userland/lib/proto/relay/streams.h"

#define DGRAM_SENDERS_MAX 256 /* each lengthens the freeze on the target, and any user can create them */

struct dgram_sender {
	struct sockaddr_un at;
	socklen_t len;
	uint32_t inode;
	uint32_t peer; /* the inode of the socket that it is connected to, or 0 */
};

/*
 * Call fn for each candidate, until its results add up to DGRAM_SENDERS_MAX. Per-node services, and
 * sockets that this process cannot reach by their path, are skipped.
 */
void dgram_senders_each(int (*fn)(void *arg, const struct dgram_sender *s), void *arg);
/* Return the inode of the socket that a sender is connected to, or 0. `file` is the inode of its path, or 0 for an abstract name. */
uint32_t dgram_sender_peer(const struct streams_name *name, uint32_t file);

#endif
