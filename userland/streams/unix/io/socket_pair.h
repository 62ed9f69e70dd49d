/* SPDX-License-Identifier: GPL-2.0 */
/* Creates a connection whose ends report the names and credentials of a connection on another node. */
#ifndef SSI_STREAMS_SOCKET_PAIR_H
#define SSI_STREAMS_SOCKET_PAIR_H

#include "userland/streams/protocol/saved_state.h"

/* fds[i] gets the name of parties[i], and the other socket reports its credentials. Return 0 or -errno. */
int socket_pair_make(int type, const struct party *const parties[2], int fds[2]);
/* Describe the peer of a connected socket. The caller frees the groups. */
struct party socket_peer_party(int sock);

#endif
