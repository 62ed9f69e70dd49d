/* SPDX-License-Identifier: GPL-2.0 */
/* Data of one end goes into the receive queue of the other. */
#ifndef DYNSTREAM_SEND_H
#define DYNSTREAM_SEND_H

#include <linux/types.h>

struct msghdr;
struct sock;

/*
 * As much of the message as the other end takes: how many bytes, 0 for none.  What is left, and why, is TCP's to find out.  A call
 * that may wait does so for a moment.  Up to 64 KiB go as a whole or not at all.  The socket is established; no lock is held.
 */
size_t send_short(struct sock *sk, struct msghdr *msg);

#endif
