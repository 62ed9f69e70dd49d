/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The buffers that data is passed in: linear skbs of two sizes.  One that has been read is written next, for to allocate and clear one
 * costs more than all the rest.  Each processor keeps a few, and a depot takes them from who only reads to who only writes.  In a
 * socket's queue one is charged to that socket; the spare ones are nobody's, and few.  Bottom halves are off, where not said otherwise.
 */
#ifndef DYNSTREAM_SPARES_H
#define DYNSTREAM_SPARES_H

#include <linux/skbuff.h>

enum spare_kind { SPARE_SMALL, SPARE_LARGE, SPARE_KINDS };

#define SPARE_BYTES(kind)    ((kind) == SPARE_SMALL ? SZ_4K : SZ_32K)
#define SPARE_ROOM(kind)     SKB_WITH_OVERHEAD(SPARE_BYTES(kind))
#define SPARE_TRUESIZE(kind) SKB_TRUESIZE(SPARE_ROOM(kind))

/* An empty one, or NULL: there is no spare one. */
struct sk_buff *spare_take(enum spare_kind kind);
/* A new one, or NULL. In any context that `gfp` allows. */
struct sk_buff *spare_make(enum spare_kind kind, gfp_t gfp);

/* Is it one of these, as it was? What came from a device has an interface; TCP may have joined a segment to it. */
static inline bool is_spare(const struct sk_buff *skb)
{
	return !skb->skb_iif && skb->mark && !skb_is_nonlinear(skb) && !skb->cloned;
}

/* It is in no queue, and no socket's. */
void spare_give(struct sk_buff *skb);
/* Frees those of this processor and of the depot. */
void spares_free(void);

void __init spares_init(void);
/* Nobody takes or gives any more. May sleep. */
void spares_exit(void);

#endif
