// SPDX-License-Identifier: GPL-2.0
#include "spares.h"

#include <linux/percpu.h>

#define CPU_CACHE_MAX	8     /* cached skbs per size and CPU */
#define DEPOT_BYTES_MAX SZ_1M /* depot limit in bytes per size */

struct hand {
	unsigned int n;
	struct sk_buff *skb[CPU_CACHE_MAX];
};

static DEFINE_PER_CPU(struct hand[SPARE_KINDS], hands);
static struct sk_buff_head depots[SPARE_KINDS];

struct sk_buff *spare_take(enum spare_kind kind)
{
	struct hand *hand = this_cpu_ptr(&hands[kind]);

	lockdep_assert_in_softirq();
	return likely(hand->n) ? hand->skb[--hand->n] : skb_dequeue(&depots[kind]);
}

struct sk_buff *spare_make(enum spare_kind kind, gfp_t gfp)
{
	struct sk_buff *skb = alloc_skb(SPARE_ROOM(kind), gfp | __GFP_NOMEMALLOC | __GFP_NOWARN);

	if (skb)
		skb->mark = 1 + kind;
	return skb;
}

void spare_give(struct sk_buff *skb)
{
	const enum spare_kind kind = skb->mark == 1 + SPARE_SMALL ? SPARE_SMALL : SPARE_LARGE;
	struct hand *hand = this_cpu_ptr(&hands[kind]);

	lockdep_assert_in_softirq();
	skb->len = 0;
	skb_reset_tail_pointer(skb);
	if (likely(hand->n < CPU_CACHE_MAX))
		hand->skb[hand->n++] = skb;
	else if (skb_queue_len_lockless(&depots[kind]) < DEPOT_BYTES_MAX / SPARE_BYTES(kind))
		skb_queue_head(&depots[kind], skb);
	else
		consume_skb(skb);
}

static void free_cpu_cache(int cpu)
{
	for (int kind = 0; kind < SPARE_KINDS; kind++) {
		struct hand *hand = per_cpu_ptr(&hands[kind], cpu);

		while (hand->n)
			consume_skb(hand->skb[--hand->n]);
		skb_queue_purge_reason(&depots[kind], SKB_CONSUMED);
	}
}

void spares_free(void)
{
	lockdep_assert_in_softirq();
	free_cpu_cache(smp_processor_id());
}

void __init spares_init(void)
{
	for (int kind = 0; kind < SPARE_KINDS; kind++)
		skb_queue_head_init(&depots[kind]);
}

void spares_exit(void)
{
	int cpu;

	for_each_possible_cpu(cpu) free_cpu_cache(cpu);
}
