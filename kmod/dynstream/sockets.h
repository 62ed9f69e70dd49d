/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Which sockets take the short way: those that connect or listen while their control group is named, and what the latter accept.
 *
 * Such a socket has operations of ours (struct proto_ops), whose owner is this module: the kernel holds a reference for each, and
 * drops it when the last file of the socket is closed and no call is in it any more.  struct sock stays as TCP has made it.
 */
#ifndef DYNSTREAM_SOCKETS_H
#define DYNSTREAM_SOCKETS_H

int __init sockets_init(void);
/* Nobody has a socket of ours. May sleep. */
void sockets_exit(void);

#endif
