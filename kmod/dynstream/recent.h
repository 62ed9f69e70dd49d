/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A per-CPU cache of recently used socket pairs. struct sock has no field for the pair and needs none: a
 * pair is looked up again in each jiffy in which it is used, and is evicted a few jiffies later. An idle
 * connection therefore costs nothing.
 *
 * Each CPU's cache has a lock, which is held with bottom halves disabled while a pair is in use. Socket
 * locks nest inside it.
 */
#ifndef DYNSTREAM_RECENT_H
#define DYNSTREAM_RECENT_H

#include <linux/init.h>

#include "pair.h"

/*
 * Return the pair of an established socket, looked up in the current jiffy and valid until recent_put().
 * Call from a system call on that socket. Does not sleep.
 */
struct pair *recent_get(struct sock *sk);
void recent_put(void);

/*
 * Defer waking the peer briefly, because more data is expected. `wake` is the peer's sk_data_ready from
 * when end_is_bare() held; a callback installed later might need socket ownership. Call between
 * recent_get() and recent_put(), with no socket locked.
 */
void recent_wake_later(struct pair *p, void (*wake)(struct sock *sk));
/* Perform this CPU's deferred wakeup now, because the writer is about to wait. No lock may be held. */
void recent_wake(void);

/* Flush the caches. On return, no pair that was looked up before the call is in use. */
void recent_flush(void);

int __init recent_init(void);
/* Call only when no other function of this file can be called any more. May sleep. */
void recent_exit(void);

#endif
