/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Fast path for reading data that arrived through the bypass. TCP reads the same queue and handles all
 * other cases.
 */
#ifndef DYNSTREAM_RECEIVE_H
#define DYNSTREAM_RECEIVE_H

#include <linux/types.h>

struct msghdr;
struct sock;

/*
 * Returns the byte count, -errno from waiting (as TCP would), or 0 if nothing was done and TCP must handle
 * the call. The socket must be established, and no lock may be held.
 */
int bypass_receive(struct sock *sk, struct msghdr *msg, size_t len, int flags);

#endif
