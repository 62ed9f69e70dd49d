/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Find the local peer socket of a connection, and check whether anything on the path could observe, modify
 * or drop its segments. Such hooks can be added without notification, so the result is valid for one jiffy
 * only.
 */
#ifndef DYNSTREAM_PAIR_H
#define DYNSTREAM_PAIR_H

#include <linux/types.h>
#include <ssi/dynstream.h>

#include "vip.h"

struct sock;

/* A connection as seen from `sk`. References to both sockets are held. */
struct pair {
	struct sock *sk;
	struct sock *peer; /* NULL unless `way` is SSI_DYNSTREAM_SHORT */
	u32 tick;	   /* jiffies at the time of the lookup */
	u32 heard;	   /* rcv_nxt of `sk` at its last send */
	u16 spin_us;
	u8 way;	       /* enum ssi_dynstream_way */
	u8 unanswered; /* consecutive writes without a reply; saturates */
	struct vip_ports ports;
};

/* Call from a system call on the established socket `sk`, with no spinlock held. */
void pair_find(struct pair *p, struct sock *sk);
/*
 * Reclaim the forward-allocated memory that a busy socket keeps. Returns false if the socket is owned.
 * Bottom halves must be disabled.
 */
bool pair_idle(struct pair *p);
/* Drop the references and set p->sk to NULL. Bottom halves must be disabled. */
void pair_put(struct pair *p);

#endif
