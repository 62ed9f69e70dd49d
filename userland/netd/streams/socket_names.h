/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tells ssi-streams which application or node serves each UNIX socket of a home (SOCKET_NAMES_VIEW). The nodes publish
 * their sockets, and the replicated tables decide whose list counts.
 */
#ifndef SSI_NETD_SOCKET_NAMES_H
#define SSI_NETD_SOCKET_NAMES_H

struct netd;

/* Return 0 or -errno. */
int socket_names_start(struct netd *n);
/*
 * Return the application that serves a path or "@NAME" away from `home`, "" for a program on the home node, or NULL. Only this
 * node and the homes of its applications are known. The result is valid until the event loop continues.
 */
const char *socket_names_server(const char *home, const char *path);

#endif
