/* SPDX-License-Identifier: GPL-2.0 */
/* Binds the UNIX sockets that have a path, during a restore. */
#ifndef SSI_PRELOAD_PATHS_H
#define SSI_PRELOAD_PATHS_H

#include <sys/socket.h>
#include <sys/un.h>

/* Works like bind(), but gives the socket its original name (ckpt/sockets/unix/bound_names.h). Returns 0 or -errno. */
int socket_path_bind(int sock, const struct sockaddr_un *at, socklen_t len);

#endif
