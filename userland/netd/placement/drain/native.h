/* SPDX-License-Identifier: GPL-2.0 */
/* Finds the local connections of this node's applications that are not relayed, because both ends are here. */
#ifndef SSI_PLACE_NATIVE_H
#define SSI_PLACE_NATIVE_H

#include <jansson.h>

/*
 * Returns entries in the format of `netctl streams`, without repetitions and counters. "via" is `node` for a pipe or datagram socket that would
 * keep passing through this node. An entry of the kind "listener" has no peer, and names an application with a listening
 * socket that only local programs can reach. This function is thread-safe, and reads all of /proc.
 */
json_t *native_connections_scan(const char *node);

#endif
