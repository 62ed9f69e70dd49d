/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The pairs that a processor has used lately.  A socket has no room for one, and needs none: a pair is found anew in each tick in
 * which it is used, and is dropped a few ticks later.  So an idle connection costs nothing here.
 *
 * Each processor's have a lock, which is held, with bottom halves off, for as long as a pair is used.  Those of sockets come after it.
 */
#ifndef DYNSTREAM_RECENT_H
#define DYNSTREAM_RECENT_H

#include <linux/init.h>

#include "pair.h"

/* The pair of an established socket, as of this tick: good until recent_put(). In a call on that socket; does not sleep. */
struct pair *recent_get(struct sock *sk);
void recent_put(void);

/*
 * Its peer is woken in a moment, not now: more is about to come.  wake: its sk_data_ready while it was bare; a later one may want to own
 * the socket.  Between recent_get() and recent_put(); no socket is locked.
 */
void recent_wake_later(struct pair *p, void (*wake)(struct sock *sk));
/* Whoever was to be woken so by this processor is woken now: the writer is going to wait. No lock is held. */
void recent_wake(void);

/* When it returns nobody uses a pair that was found before it was called. */
void recent_forget(void);

int __init recent_init(void);
/* Nobody calls any more. May sleep. */
void recent_exit(void);

#endif
