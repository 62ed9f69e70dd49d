/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_NODE_NAMES_H
#define SSI_NODE_NAMES_H

#include <stddef.h>
#include <string.h>
#include <sys/un.h>

/*
 * Returns true if `path` is the UNIX socket of a per-node service. An application always uses the instance
 * on the node where it currently runs.
 */
bool node_names_has(const char *path);
/*
 * Like node_names_has(), for the peer of a datagram socket as returned by the kernel. The names of
 * node_names_set() count too.
 */
bool node_names_at(const struct sockaddr_un *at, size_t len);

/*
 * The datagram sockets for which the application has proxy sockets, and will have them on the target. Each path is enclosed
 * in newlines. The name of a renamed socket is followed by a line with a tab and its path. The list may be NULL. CRIU's plugin finds it in the file NODE_NAMES_FILE in the image directory.
 */
#define NODE_NAMES_FILE "target-sockets"
void node_names_set(const char *list);
/* If the list has the name of a renamed socket, replaces it with that socket's path. Returns the address's length. */
size_t node_names_follow_rename(struct sockaddr_un *at, size_t len);

static inline const char *without_var(const char *path)
{
	return strncmp(path, "/var/run/", strlen("/var/run/")) ? path : path + strlen("/var");
}

#endif
