/* SPDX-License-Identifier: GPL-2.0 */
/*
 * How the clients of a port are spread over the nodes that serve it: an object of the set `ports`, whose key names no
 * node. Pure functions: who writes it, and when, is in claims/claims_group.c.
 *
 * Clients fall into shares (include/ssi/dip_group.h). Each share has one member that takes new ones. A change moves as
 * few shares as the weights allow, in steps, each when all nodes know the one before:
 *
 *   next     the member before knows that it has to look for connections from now on, see `may`
 *   first    the next one takes new clients; so does the one before, until all know that
 *   settled
 *
 * Whoever had a share may still have connections there until it says otherwise.
 *
 * A member is named by the node where it began, as in the key of its claim, wherever it has moved since.
 *
 * Each share has a stand-in, too, which follows from the weights. That one takes the share's new clients when it does not
 * hear the first any more, without asking anybody (datapath/group_pulse.c). So it counts among those that may have
 * connections when the share gets another first member or another stand-in.
 */
#ifndef SSI_PORT_RING_H
#define SSI_PORT_RING_H

#include <ssi/dip.h>

#include "objects.h"

#define RING_MEMBERS DIP_GROUP_MEMBERS
#define RING_SHARES  DIP_GROUP_SHARES
#define RING_NOBODY  0xff

struct port_ring {
	struct port_value port;	       /* PORT_RING; `node` is one of the members */
	uint64_t seed;		       /* of the shares */
	uint64_t changed_ms;	       /* Unix time: somebody got shares, or lost some */
	uint16_t member[RING_MEMBERS]; /* 0: a free place */
	uint16_t node[RING_MEMBERS]; /* where it was seen last; as long as it has a claim, that knows better */
	uint16_t weight[RING_MEMBERS]; /* by which the shares were given */
	uint32_t may[RING_SHARES];     /* bit i: member i may have connections */
	uint8_t first[RING_SHARES]; /* the member that takes new clients; RING_NOBODY only while there is no member */
	uint8_t also[RING_SHARES]; /* ... and the one before, else equals `first` */
	uint8_t next[RING_SHARES]; /* ... and the one that is to, else equals `first` */
};

static_assert(sizeof(struct port_ring) <= KDDM_VALUE_MAX, "it is one object");

/* Does this object of `ports` say how clients are spread? */
static inline bool port_is_ring(const struct kddm_object *obj)
{
	return obj->value_len >= sizeof(struct port_ring) &&
	       ((const struct port_value *)obj->value)->flags & PORT_RING;
}

/* ... or that a node is one of several that serve the port? */
static inline bool port_is_member(const struct kddm_object *obj)
{
	const struct port_key *k = (const struct port_key *)obj->key;

	return k->vip != PORT_VIP_LOCAL && k->node;
}

static inline bool port_is_shared(const struct kddm_object *obj)
{
	return port_is_ring(obj) || port_is_member(obj);
}

/* Are these keys of one port, whichever members they name? */
static inline bool port_same(const struct port_key *a, const struct port_key *b)
{
	return a->vip == b->vip && a->proto == b->proto && a->port == b->port;
}

struct ring_member {
	uint16_t member, node;
	uint16_t weight; /* 0: no new clients, unless nobody else takes any */
	/* Its server is gone, its node is not: it stays until all know who has its shares, and it has no connections. */
	bool ends;
};

/* An empty one: before the first ring_balance(). */
void ring_begin(struct port_ring *r);
/* Changes the ring for these members. True: it is another one now. More than RING_MEMBERS: the last ones get nothing. */
bool ring_balance(struct port_ring *r, const struct ring_member *members, size_t n);
/* All nodes know the ring as it is: the next step. True: there was one. */
bool ring_settle(struct port_ring *r);
bool ring_settled(const struct port_ring *r);
/* The place of a member, -1: none. */
int ring_place(const struct port_ring *r, uint32_t member);
/* Shares in which this member takes new clients, or is about to. */
unsigned int ring_has(const struct port_ring *r, int place);
/* Does it take new clients somewhere, or will it, as far as some node knows? */
bool ring_takes(const struct port_ring *r, int place);
/* May it have connections where it takes no new ones? */
bool ring_lingers(const struct port_ring *r, int place);
/* The member has connections only in shares i with has[i], and in those where it takes new ones. True: that changed the ring. */
bool ring_forget(struct port_ring *r, int place, const bool has[RING_SHARES]);
/* The place of the share's stand-in, RING_NOBODY: it has none. */
uint8_t ring_stand_in(const struct port_ring *r, int share);
/* The member at `place` may have connections where it stands in for these (a bit for each place). True: that was news. */
bool ring_stood_in(struct port_ring *r, int place, uint32_t others);

/* What one node knows beside the ring. Sets have a bit for each place. */
struct ring_view {
	uint16_t node[RING_MEMBERS]; /* where the members are */
	uint32_t claimed;	     /* those that have not ended */
	int place;		     /* of the one that is here, or about to be; -1: none */
	uint32_t silent;	     /* it does not hear these */
	bool stands_in;		     /* ... and takes their new clients where it is the stand-in */
	uint32_t stood_in;	     /* it may have connections of their shares since */
};

/* The ring as the table of that node has it. Returns its place there, for members on one node count as one; or -1. */
int ring_table(const struct port_ring *r, const struct ring_view *view, struct dip_group *out);

#endif
