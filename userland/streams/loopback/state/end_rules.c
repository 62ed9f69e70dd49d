// SPDX-License-Identifier: GPL-2.0
/*
 * State transitions and routing decisions for loopback connections. Events that do not apply to a state are
 * ignored, because supervisors also send redundant ones.
 */
#include "userland/streams/loopback/state/end_rules.h"

enum end_place end_after(enum end_place p, enum streams_op op)
{
	switch (op) {
	case STREAMS_STAYS:
		return p == END_FROZEN ? END_HERE : p;
	case STREAMS_WENT:
		return p == END_FROZEN ? END_ELSEWHERE : p;
	case STREAMS_RUNS:
		return p == END_COMES ? END_HERE : p;
	case STREAMS_UNDONE:
		return p == END_COMES ? END_ELSEWHERE : p;
	default:
		return p;
	}
}

enum packet_way packet_way(enum end_place sender, enum end_place receiver, bool by_lo)
{
	/* sent by a stale copy of the socket */
	if (by_lo && (sender == END_ELSEWHERE || sender == END_GONE))
		return WAY_NOWHERE;
	/* a late reply to an earlier SYN, from a node that the queued SYN may not go to */
	if (sender == END_SOUGHT)
		return WAY_NOWHERE;
	if ((by_lo && end_moves(sender)) || end_moves(receiver))
		return WAY_WAITS;
	if (receiver == END_GONE)
		return WAY_REFUSED;
	return receiver == END_HERE ? WAY_HERE : WAY_THERE;
}
