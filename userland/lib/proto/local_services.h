/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_NODE_NAMES_H
#define SSI_NODE_NAMES_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/un.h>

/*
 * Returns true if `path` is the UNIX socket of a per-node service. An application always uses the instance
 * on the node where it currently runs.
 */
bool node_names_has(const char *path);
/* Like node_names_has(), for a socket address as returned by the kernel. */
bool node_names_at(const struct sockaddr_un *at, size_t len);

#endif
