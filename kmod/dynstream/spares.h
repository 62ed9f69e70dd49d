/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A pool of linear skbs in two sizes for bypassed data. They are recycled, because allocating and clearing
 * an skb costs more than the rest of the send. Each CPU caches a few, and a global depot carries them from
 * CPUs that only read to CPUs that only write. A queued skb is charged to its socket; the few free ones are
 * not charged. Bottom halves must be disabled unless stated otherwise.
 */
#ifndef DYNSTREAM_SPARES_H
#define DYNSTREAM_SPARES_H

#include <linux/skbuff.h>

enum spare_kind { SPARE_SMALL, SPARE_LARGE, SPARE_KINDS };

#define SPARE_BYTES(kind)    ((kind) == SPARE_SMALL ? SZ_4K : SZ_32K)
#define SPARE_ROOM(kind)     SKB_WITH_OVERHEAD(SPARE_BYTES(kind))
#define SPARE_TRUESIZE(kind) SKB_TRUESIZE(SPARE_ROOM(kind))

/* Return an empty skb from the pool, or NULL if there is none. */
struct sk_buff *spare_take(enum spare_kind kind);
/* Allocate a new skb, or return NULL. May be called in any context that `gfp` allows. */
struct sk_buff *spare_make(enum spare_kind kind, gfp_t gfp);

/*
 * Return true for an unmodified skb from this pool. An skb from a device has skb_iif set, and TCP may have
 * coalesced a segment into a pool skb.
 */
static inline bool is_spare(const struct sk_buff *skb)
{
	return !skb->skb_iif && skb->mark && !skb_is_nonlinear(skb) && !skb->cloned;
}

/* Return an skb to the pool. It must not be queued or owned by a socket. */
void spare_give(struct sk_buff *skb);
/* Free this CPU's cache and the depot. */
void spares_free(void);

void __init spares_init(void);
/* Call only when the pool has no more users. May sleep. */
void spares_exit(void);

#endif
