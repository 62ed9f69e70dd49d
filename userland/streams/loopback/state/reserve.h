/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Reserves the ports of a connection whose client has migrated, by holding an idle socket. Otherwise the
 * kernel could reuse the ports for a new connection to the same server, which would confuse it with the old
 * one.
 */
#ifndef SSI_STREAMS_RESERVE_H
#define SSI_STREAMS_RESERVE_H

#include "userland/lib/bpf/network/loopback.h"

/*
 * p is the direction from the migrated end. Return a descriptor, or 0 if the port is not ephemeral or
 * cannot be reserved.
 */
int reserve_ports(const struct loopback_pair *p);
/*
 * Only keeps connect() from choosing the source port, so the application's socket can exist beside the reservation. That
 * covers the times in a migration at which neither this socket nor the one of reserve_ports() exists.
 */
int reserve_source_port(const struct loopback_pair *p);
/* The same for any UDP port. Return 0 if it is in use. */
int reserve_datagrams(const struct loopback_end *at);
/* Release a reservation without sending anything to the peer. */
void reserve_end(int *fd);
/* Return true if the port, in host byte order, is in the ephemeral range. */
bool reserve_is_ephemeral(uint16_t port);

#endif
