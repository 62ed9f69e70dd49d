/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Enable the TCP bypass on sockets that connect or listen while their cgroup is registered, and on the
 * sockets that such listeners accept.
 *
 * These sockets get a struct proto_ops owned by this module. The kernel holds a module reference for each
 * socket, and drops it when the socket's last file is closed and no call is in progress. struct sock itself
 * is not modified.
 */
#ifndef DYNSTREAM_SOCKETS_H
#define DYNSTREAM_SOCKETS_H

int __init sockets_init(void);
/* Call only when no socket uses this module's proto_ops. May sleep. */
void sockets_exit(void);

#endif
