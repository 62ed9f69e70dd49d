/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The other end of a connection, and whether anything stands between the two that would see, change or refuse their segments.  Such
 * things come and go without notice, so what was found holds for one tick of the clock.
 */
#ifndef DYNSTREAM_PAIR_H
#define DYNSTREAM_PAIR_H

#include <linux/types.h>
#include <ssi/dynstream.h>

#include "vip.h"

struct sock;

/* As `sk` sees it. References to both sockets are held. */
struct pair {
	struct sock *sk;
	struct sock *peer; /* NULL unless `way` is the short one */
	u32 tick;	   /* jiffies when it was found */
	u32 heard;	   /* what had come from the peer when `sk` sent last: a sequence number */
	u16 spin_us;
	u8 way;	       /* enum ssi_dynstream_way */
	u8 unanswered; /* writes in a row, up to a few */
	struct vip_ports ports;
};

/* In a call on `sk`, which is established; no spinlock is held. */
void pair_find(struct pair *p, struct sock *sk);
/* Gives back the memory that the socket keeps charged while it is busy; false: not now, it is owned. Bottom halves are off. */
bool pair_idle(struct pair *p);
/* Bottom halves are off. `sk` is NULL afterwards. */
void pair_put(struct pair *p);

#endif
