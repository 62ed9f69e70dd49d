// SPDX-License-Identifier: GPL-2.0
/* Computes how many blocks this node should hold. */
#include "ephemeral_int.h"

#include "userland/netd/membership/member.h"

#define BLOCK "source_block"

unsigned int ephemeral_count_blocks_in_state(const struct ephemeral_ports *s, enum state state)
{
	unsigned int n = 0;

	for (unsigned int b = ephemeral_range_first_block(s); b < ephemeral_range_end_block(s); b++)
		n += s->state[b] == state;
	return n;
}

unsigned int ephemeral_count_owned_blocks(const struct ephemeral_ports *s)
{
	return ephemeral_range_end_block(s) - ephemeral_range_first_block(s) -
	       ephemeral_count_blocks_in_state(s, NONE);
}

unsigned int ephemeral_count_usable_blocks(const struct ephemeral_ports *s)
{
	unsigned int n = 0;

	for (unsigned int b = 0; b < BLOCKS; b++)
		n += s->state[b] == OURS;
	return n;
}

/*
 * Returns the number of blocks kept free, so that a new node or one below its share can lease some at once.
 */
static unsigned int reserve(const struct ephemeral_ports *s)
{
	return (ephemeral_range_end_block(s) - ephemeral_range_first_block(s)) / 8 ?: 1;
}

static unsigned int fair_share(const struct ephemeral_ports *s)
{
	const struct kddm_object *obj;
	unsigned int nodes = 0,
		     all = ephemeral_range_end_block(s) - ephemeral_range_first_block(s) - reserve(s);

	kddm_for_each(kddm_find_set_by_id(s->dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		nodes += obj->value_len >= sizeof(*info) && node_is_in_datapath(info);
	}
	return (nodes ? all / nodes : all) ?: 1;
}

unsigned int ephemeral_blocks_per_lease(const struct ephemeral_ports *s)
{
	return member_get_setting_uint_or_default(s->dp->netd->member, BLOCK, 512) / BLOCK_PORTS ?: 1;
}

static unsigned int free_blocks(const struct ephemeral_ports *s)
{
	unsigned int n = 0;

	for (unsigned int b = ephemeral_range_first_block(s); b < ephemeral_range_end_block(s); b++)
		n += !s->dp->lessee[b];
	return n;
}

unsigned int ephemeral_max_blocks_allowed(const struct ephemeral_ports *s)
{
	unsigned int unused = free_blocks(s), share = fair_share(s);
	unsigned int most = ephemeral_count_owned_blocks(s) + (unused > reserve(s) ? unused - reserve(s) : 0);

	return most > share ? most : share;
}

unsigned int ephemeral_count_surplus_blocks(const struct ephemeral_ports *s)
{
	unsigned int have = ephemeral_count_owned_blocks(s), share = fair_share(s), unused = free_blocks(s),
		     lacking;

	lacking = unused < reserve(s) ? reserve(s) - unused : 0;
	return have <= share ? 0 : have - share < lacking ? have - share : lacking;
}

unsigned int ephemeral_desired_block_count(const struct ephemeral_ports *s)
{
	unsigned int have = ephemeral_count_owned_blocks(s), share = fair_share(s),
		     len = ephemeral_blocks_per_lease(s), limit = ephemeral_max_blocks_allowed(s),
		     want = have;
	unsigned int start = share / 2 > len ? share / 2 : len < share ? len : share;

	if (have < start)
		want = start;
	/* unless more blocks are already pending */
	else if (2 * s->used >= s->have && ephemeral_count_blocks_in_state(s, OURS) == have)
		want = have + (have > len ? have : len);
	return want > limit ? limit : want;
}
