/* SPDX-License-Identifier: GPL-2.0 */
/* Non-blocking I/O on UNIX sockets, with handling of control messages. */
#ifndef SSI_STREAMS_UNIX_IO_H
#define SSI_STREAMS_UNIX_IO_H

#include <stddef.h>
#include <sys/socket.h>
#include <sys/types.h>
#include <sys/un.h>

#include "userland/streams/protocol/saved_state.h"

/*
 * Return the number of bytes, 0 at end of file, -EXDEV if descriptors arrived (they cannot be relayed),
 * -EMSGSIZE if the message exceeds len, or another -errno. flags are as for recvmsg(). If stamped is not
 * NULL, it is set when a timestamp arrived (SO_TIMESTAMP), which distinguishes an empty message from end of
 * file. *author, which may be NULL, is set if credentials arrived.
 */
ssize_t receive(int fd, void *to, size_t len, int flags, bool *stamped, struct user *author);
/*
 * Like receive(), but also store the sender's name and credentials. They are left unchanged if the kernel
 * does not supply them.
 */
ssize_t receive_from(int fd, void *to, size_t len, int flags, struct sockaddr_un *from, socklen_t *from_len,
		     struct ucred *who);
/*
 * Set whether the socket accepts descriptors, and return the previous setting. From Linux 6.16, a send that a relay
 * could not deliver thus fails with EPERM. The connections of a listener inherit its setting.
 */
bool accept_descriptors(int fd, bool accepts);
/* `get` is getsockname or getpeername. The length is 0 for an unnamed socket. */
struct streams_name socket_name(int fd, int (*get)(int fd, struct sockaddr *name, socklen_t *len));
/* Only for SOCK_STREAM, on which an empty write sends nothing. */
bool is_shut_for_writing(int stream);
/* Return the -errno with which a message would fail, or 0. Nothing is sent. */
int messages_probe(int fd);
/* Send data and return the number of bytes or -errno. A receiver with SO_PASSCRED sees `author` instead of root. */
ssize_t deliver(int fd, const void *data, size_t len, struct user author);
/* Like deliver(), with MSG_OOB. */
ssize_t deliver_urgent(int fd, char byte, struct user author);
/* Like deliver(), but to the given address. */
ssize_t deliver_to(int fd, const void *data, size_t len, struct user author, const struct sockaddr_un *to,
		   socklen_t to_len);

#endif
