/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Exchanges the lists of UNIX sockets (SOCKET_NAMES_PUBLISHED) between the nodes that share a home. They are not in the
 * replicated tables, because a program may bind many short-lived sockets.
 */
#ifndef SSI_NETD_SOCKET_LISTS_H
#define SSI_NETD_SOCKET_LISTS_H

#include <jansson.h>
#include <stdint.h>

#include "userland/netd/tables/engine/nodes.h"

struct netd;

/* `changed` is called whenever a list has changed or a call has failed. Return 0 or -errno. */
int socket_lists_start(struct netd *n, void (*changed)(void));
/* Select the nodes whose lists are needed, by number, and repeat the calls that have failed. Return false while one must be repeated later. */
bool socket_lists_select(const bool wanted[NODES_MAX + 1]);
/* Return a node's list, which is borrowed, or NULL if it has not arrived. */
json_t *socket_lists_of(uint32_t node);

#endif
