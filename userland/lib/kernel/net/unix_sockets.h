/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lists the UNIX sockets of this network namespace with sock_diag. /proc/net/unix is not suitable: it is read
 * in pieces, and omits a listener if a connection closes between two of them.
 */
#ifndef SSI_UNIX_SOCKETS_H
#define SSI_UNIX_SOCKETS_H

#include <stdint.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/types.h>
#include <sys/un.h>

struct unix_socket {
	uint32_t inode, peer; /* peer is 0 if there is none */
	uint32_t file;	      /* the inode of the file that bind() created, or 0 */
	dev_t device;	      /* of that file; stat() reports another one on btrfs and overlayfs */
	int type;
	bool listens;
	uid_t uid;
	uint32_t backlog;		       /* of a listening socket */
	size_t name_len;		       /* 0 if the socket has no name */
	char name[sizeof(struct sockaddr_un)]; /* as given to bind(), followed by a NUL */
};

typedef void unix_socket_fn(void *arg, const struct unix_socket *s);

/* Calls fn for each socket whose state is in `states`, such as 1 << TCP_LISTEN. Returns 0 or -errno. */
int unix_sockets_each(uint32_t states, unix_socket_fn *fn, void *arg);
/* Returns true if a datagram socket is connected to the socket with this inode. */
bool unix_socket_has_clients(uint32_t inode);

/* The kernel gives such a name to a client that has none. */
static inline bool unix_socket_is_autobound(const struct unix_socket *s)
{
	return s->type == SOCK_DGRAM && s->name_len == 6 && !*s->name &&
	       strspn(s->name + 1, "0123456789abcdef") == 5;
}

#endif
