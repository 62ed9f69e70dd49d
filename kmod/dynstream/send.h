/* SPDX-License-Identifier: GPL-2.0 */
/* Send path of the TCP bypass: copy data directly into the peer socket's receive queue. */
#ifndef DYNSTREAM_SEND_H
#define DYNSTREAM_SEND_H

#include <linux/types.h>

struct msghdr;
struct sock;

/*
 * Send as much of the message as the peer accepts and return the byte count, which may be 0. TCP handles
 * the remainder and any error. A blocking call may wait briefly. Chunks of up to 64 KiB are sent completely
 * or not at all. The socket must be established, and no lock may be held.
 */
size_t bypass_send(struct sock *sk, struct msghdr *msg);

#endif
