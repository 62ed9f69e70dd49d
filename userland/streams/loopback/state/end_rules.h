/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The location of one end of a loopback connection, its transitions during a migration, and the resulting
 * packet routing. This code does no I/O.
 *   HERE <-> FROZEN -> ELSEWHERE <-> COMES -> HERE
 *
 * Any state can change to GONE.
 */
#ifndef SSI_STREAMS_END_RULES_H
#define SSI_STREAMS_END_RULES_H

#include "userland/lib/proto/relay/streams.h"

enum end_place {
	END_ELSEWHERE, /* on another node, or location unknown */
	END_HERE,
	END_FROZEN, /* its application is frozen for migration and may resume here */
	END_COMES,  /* its application is being restored here, which may still be rolled back */
	END_SOUGHT, /* the server of a new connection has not been located yet */
	END_GONE,   /* as if its program had been killed: the peer gets a reset */
};

/*
 * In these states, packets to and from the end are queued. Its own packets are sent only if it finally runs
 * on this node.
 */
static inline bool end_moves(enum end_place p)
{
	return p == END_FROZEN || p == END_COMES || p == END_SOUGHT;
}

/* Return the next state. op is STREAMS_STAYS, _WENT, _RUNS or _UNDONE. */
enum end_place end_after(enum end_place p, enum streams_op op);

enum packet_way {
	WAY_NOWHERE,
	WAY_HERE,  /* deliver locally through lo */
	WAY_THERE, /* forward to the receiver's node */
	WAY_WAITS,
	WAY_REFUSED, /* reject the packet with RST or ICMP */
};

/* by_lo is true if the packet was sent on this node, false if it came from another one. */
enum packet_way packet_way(enum end_place sender, enum end_place receiver, bool by_lo);

#endif
