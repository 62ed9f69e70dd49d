/* SPDX-License-Identifier: GPL-2.0 */
/* The plain case of a read, of what came the short way. TCP reads the same queue, and does in all other cases. */
#ifndef DYNSTREAM_RECEIVE_H
#define DYNSTREAM_RECEIVE_H

#include <linux/types.h>

struct msghdr;
struct sock;

/* Bytes, or -errno of a wait, as from TCP; 0: nothing was done, it is for TCP. The socket is established; no lock is held. */
int receive_short(struct sock *sk, struct msghdr *msg, size_t len, int flags);

#endif
