/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Support for sockets that preserve message boundaries. In a flow, each message is encoded as a be32 length
 * followed by the data, so all other code can treat the flow as bytes. The first two functions do no I/O.
 */
#ifndef SSI_STREAMS_MESSAGES_H
#define SSI_STREAMS_MESSAGES_H

#include <stddef.h>
#include <sys/types.h>

#include "userland/streams/protocol/flow.h"

#include "userland/streams/protocol/saved_state.h"

#define MESSAGE_HEAD 4
#define MESSAGE_MAX  (1 << 20) /* above the kernel's limit of about 600 KiB */

void messages_add(struct bytes *to, const void *data, size_t len);
/*
 * Return the length of the first message including its header, even if the message is incomplete. Return 0
 * if the header is incomplete.
 */
size_t messages_first(const char *data, size_t len);

/* ---- non-blocking socket I/O ---- */

/* The first is true for SOCK_SEQPACKET and SOCK_DGRAM, the second only for SOCK_DGRAM. */
bool socket_has_messages(int fd);
bool socket_has_datagrams(int fd);
/*
 * Receive one message and append it to `to`. `flags` and `author` are as for receive(). Return 1, 0 if there is none,
 * -ENODATA at end of file, -EXDEV if it contained descriptors (which cannot be relayed), or another -errno.
 */
int message_take(int fd, struct bytes *to, int flags, struct user *author);
/*
 * Send the complete messages in `b` from offset `from`, until the socket is full. Return the bytes consumed
 * from `b`, or -errno if none.
 */
ssize_t messages_send(int fd, const struct bytes *b, size_t from, struct user author);
/* Append a copy of all queued messages without consuming them. Return 0 or -errno; -EXDEV is as above. */
int messages_unread(int fd, struct bytes *to);

#endif
