/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Nodes that never vote (`netctl join --no-vote`), typically because they lose their log with the power.
 *
 * Such a node is recognised by a fixed pattern in the upper bits of its Raft ID. The ID is registered atomically
 * with the node, so no leader can see the node without this property.
 */
#ifndef SSI_MEMBER_NO_VOTE_H
#define SSI_MEMBER_NO_VOTE_H

#include <stdint.h>

#define NO_VOTE_MASK 0xffffffff80000000ull /* the other bits stay random: they are the TIPC instance */
#define NO_VOTE_MARK 0x6e6f766f80000000ull

static inline bool member_raft_id_is_permanent_nonvoter(uint64_t raft_id)
{
	return (raft_id & NO_VOTE_MASK) == NO_VOTE_MARK;
}

/* Turn a random number into a Raft ID of the requested kind. */
static inline uint64_t member_make_raft_id(uint64_t random, bool no_vote)
{
	return no_vote ? NO_VOTE_MARK | (random & ~NO_VOTE_MASK) : random & INT64_MAX;
}

#endif
