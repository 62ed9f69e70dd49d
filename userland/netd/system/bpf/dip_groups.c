// SPDX-License-Identifier: GPL-2.0
#include "dip_groups.h"

static void put16(__u16 *p, __u16 v)
{
	__atomic_store_n(p, v, __ATOMIC_RELEASE);
}

/* New backends are written before any bucket refers to them, and old ones are cleared last. */
void dip_lb_group_set_backends(struct dip_table_pointers *m, unsigned int group, const struct dip_group *want)
{
	struct dip_group *g = &m->groups[group % DIP_GROUPS];

	__atomic_store_n(&g->seed, want->seed, __ATOMIC_RELEASE);
	__atomic_store_n(&g->silent, want->silent, __ATOMIC_RELEASE);
	g->stood_in = want->stood_in;
	put16(&g->moves_to, want->moves_to);
	for (int i = 0; i < DIP_GROUP_MEMBERS; i++)
		if (want->node[i])
			put16(&g->node[i], want->node[i]);
	for (int i = 0; i < DIP_GROUP_SHARES; i++)
		if (g->share[i].word != want->share[i].word)
			__atomic_store_n(&g->share[i].word, want->share[i].word, __ATOMIC_RELEASE);
	for (int i = 0; i < DIP_GROUP_MEMBERS; i++)
		put16(&g->node[i], want->node[i]);
}

void dip_lb_group_set_heartbeat_deadline(struct dip_table_pointers *m, unsigned int group, uint64_t jiffies)
{
	__atomic_store_n(&m->groups[group % DIP_GROUPS].doubt_at, jiffies, __ATOMIC_RELEASE);
}

void dip_port_slot_set_lb_group(struct dip_table_pointers *m, unsigned int vip, bool udp, uint16_t port,
				unsigned int group, int place, uint16_t node, uint8_t flags)
{
	struct dip_slot s = {.state = DIP_SLOT_GROUP, .owner = node, .next = (__u16)(place + 1)};

	s.epoch = (__u16)group;
	s.flags = flags |
		  (dip_port_slot_get(m, vip, udp, port).flags & (DIP_SLOT_EXCEPTIONS | DIP_SLOT_EXPECTED));
	dip_port_slot_set(m, vip, udp, port, s);
}
