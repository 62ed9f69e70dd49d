/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_UNIX_PEER_H
#define SSI_UNIX_PEER_H

#include <sys/types.h>

/*
 * Stores in *peer the inode of the peer of a UNIX socket in this network namespace, or 0 if the socket is
 * unconnected or not yet accepted. Returns 0 or -errno (-ENOENT if there is no such socket). On error *peer
 * is 0.
 */
int unix_peer(ino_t inode, ino_t *peer);

#endif
