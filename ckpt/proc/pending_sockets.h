/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds sockets with queued input: UDP sockets with unread datagrams, TCP listeners with unaccepted
 * connections, and TCP connections with unread data. One sock_diag dump is much cheaper than querying
 * thousands of sockets individually.
 */
#ifndef SSI_CKPT_HOLDING_H
#define SSI_CKPT_HOLDING_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct holding {
	struct holding_sock {
		ino_t inode;
		uint32_t waiting; /* bytes, or connections for a listener */
	} *sock;		  /* freed by the caller */
	size_t n, size;
	bool all; /* also include sockets with empty queues */
};

/*
 * Adds the UDP sockets or TCP listeners of this network namespace, depending on `protocol`. Returns 0 or
 * -errno.
 */
int holding_find(struct holding *h, int protocol);
/* Returns the socket's queue length and removes its entry, so that a socket with several fds counts once. */
uint32_t holding_take(struct holding *h, ino_t inode);

/*
 * Lists every TCP connection in this network namespace that a process holds, sorted by inode, with its
 * unread bytes. Returns 0 or -errno.
 */
int holding_connections(struct holding *h);
/* Returns NULL if the inode is not in the list. */
const struct holding_sock *holding_connection(const struct holding *h, ino_t inode);

#endif
