/* SPDX-License-Identifier: GPL-2.0 */
/* Binds the UNIX sockets that have a path, during a restore. */
#ifndef SSI_PRELOAD_PATHS_H
#define SSI_PRELOAD_PATHS_H

#include <sys/socket.h>
#include <sys/un.h>

/* Works like bind(), but gives the socket its original name (ckpt/sockets/unix/bound_names.h). Returns 0 or -errno. */
int socket_path_bind(int sock, const struct sockaddr_un *at, socklen_t len);
/*
 * CRIU fails if unix_path_hides_relative_name() holds, although the restore uses the path that netssi has recorded. The
 * first function acts as SIOCUNIXFILE. The second then acts as readlink() for that descriptor, with a path
 * that CRIU accepts. It returns -1 for any other link.
 */
int socket_path_open_file(int sock);
ssize_t socket_path_read_link(const char *link, char *buf, size_t size);

#endif
