/* SPDX-License-Identifier: GPL-2.0 */
/* Looks up the state of local TCP sockets through sock_diag. */
#ifndef SSI_STREAMS_LOCAL_SOCKET_H
#define SSI_STREAMS_LOCAL_SOCKET_H

#include <stddef.h>

#include "userland/lib/loaders/loopback.h"

/*
 * Return the state (TCP_ESTABLISHED etc.) of the socket that sends in direction p, 0 if there is none, or
 * -errno.
 */
int local_socket(const struct loopback_pair *p);
/* The same for n connections, batched to save system calls. */
void local_sockets(const struct loopback_pair *p, size_t n, int *state);

#endif
