/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Packet steering for load-balanced ports. This file is part of dip_steer.h and has only pure functions. A
 * group is the set of backends (members) of a port, and a share is one of its hash buckets.
 *
 * A connection stays with its backend when the group changes. No node tracks connections. Instead, each
 * backend that may have the connection gets the verdict DIP_LOOK and does a socket lookup, and
 * dip_group_found() turns the result into the final verdict.
 */
#ifndef SSI_DIP_GROUP_H
#define SSI_DIP_GROUP_H

#ifndef SSI_DIP_STEER_H
#error "include ssi/dip_steer.h"
#endif

DIP_ABI_ASSERT(DIP_GROUP_SHARES == 1 << (64 - 54));

/*
 * Map a client to a hash bucket. This runs for every packet, so the hash is just the top bits of one
 * multiplication.
 */
DIP_INLINE __u32 dip_group_hash(__u64 seed, const struct dip_flow *f, int by_client)
{
	__u64 x = f->family == DIP_INET ? (__force __u32)f->raddr.a4
					: dip_hash64(f->raddr.a64[0]) ^ f->raddr.a64[1];

	if (!by_client)
		x += (__u64)(__force __u16)f->rport << 32;
	return (__u32)((x ^ seed) * 0x9e3779b97f4a7c15ULL >> 54);
}

/* Return the lowest backend index in a non-empty bitmap. */
DIP_INLINE __u32 dip_group_lowest(__u32 set)
{
	__u32 bit = set & -set;

	return (bit & 0xffff0000 ? 16 : 0) + (bit & 0xff00ff00 ? 8 : 0) + (bit & 0xf0f0f0f0 ? 4 : 0) +
	       (bit & 0xcccccccc ? 2 : 0) + (bit & 0xaaaaaaaa ? 1 : 0);
}

/* Return the node on which the backend with the given index runs. */
DIP_INLINE __u16 dip_group_at(const struct dip_group *g, __u32 place)
{
	return DIP_LOAD(g->node[place & (DIP_GROUP_MEMBERS - 1)]);
}

/* Return the node of the lowest backend in a bitmap, or DIP_NOBODY if the bitmap is empty. */
DIP_INLINE __u16 dip_group_node(const struct dip_group *g, __u32 set)
{
	return set ? dip_group_at(g, dip_group_lowest(set)) : DIP_NOBODY;
}

/*
 * Return true if another node may have considered this one failed, and so may have connections in this
 * node's hash buckets that the table does not show.
 */
DIP_INLINE int dip_group_doubts(const struct dip_ctx *x, const struct dip_group *g)
{
	return x->now > DIP_LOAD(g->doubt_at) - 1; /* a doubt_at of 0 wraps around and means never */
}

/*
 * Choose the next hop from a bitmap of backends: the lowest one that answers heartbeats. A backend that
 * does not answer may still be alive, so it gets a copy.
 */
DIP_INLINE struct dip_result dip_group_to(const struct dip_group *g, __u32 set, struct dip_result r)
{
	__u32 heard = set & ~DIP_LOAD(g->silent);

	r.node = dip_group_node(g, heard ? heard : set);
	r.also = heard ? dip_group_node(g, set & ~heard) : DIP_NOBODY;
	return r;
}

/* Steer a packet that belongs to one of the backends in `set`, which does not include this node. */
DIP_INLINE struct dip_result dip_group_forward(const struct dip_ctx *x, const struct dip_flow *f,
					       const struct dip_group *g, __u32 set, __u8 reason)
{
	struct dip_result to = dip_group_to(g, set, dip_make_result(x, DIP_DROP, reason, DIP_NOBODY));
	struct dip_result r = dip_elsewhere(x, f, reason, to.node);

	r.also = r.verdict == DIP_FORWARD ? to.also : DIP_NOBODY;
	return r;
}

/*
 * Return the bitmap of backends that accept a hash bucket's datagrams: the primary, plus the backup while
 * the primary misses heartbeats.
 */
DIP_INLINE __u32 dip_group_udp_backends(const struct dip_group *g, struct dip_share s)
{
	return 1U << (s.first & 31) | (DIP_LOAD(g->silent) >> (s.first & 31) & 1) << (s.also & 31);
}

/* Return the node to which the previous backend `me` passes flooded SYNs, or DIP_NOBODY. See port_ring.h. */
DIP_INLINE __u16 dip_group_successor(const struct dip_group *g, struct dip_share s, __u32 me)
{
	if (me != s.also || me == s.first || DIP_LOAD(g->silent) >> (s.first & 31) & 1)
		return DIP_NOBODY;
	return dip_group_at(g, s.first);
}

/*
 * Request a socket lookup; on a miss the packet is forwarded to the backends in `rest`. The last backend
 * resets the connection, unless dip_group_doubts() says that an unlisted backend may have it.
 */
DIP_INLINE struct dip_result dip_group_ask(const struct dip_ctx *x, const struct dip_group *g, __u8 reason,
					   __u32 rest)
{
	if (!rest && dip_group_doubts(x, g))
		reason = reason == DIP_R_GROUP_ASKED ? DIP_R_GROUP_EARLIER : DIP_R_GROUP_DOUBT;
	return dip_group_to(g, rest, dip_make_result(x, DIP_LOOK, reason, DIP_NOBODY));
}

/*
 * Steer a packet whose connection may be on one of several backends. If the backend that accepts new
 * clients has no socket for it, that backend forwards the packet to the lowest other one, and each backend
 * forwards it to the next higher one. The order holds even while nodes briefly disagree about `first`, so
 * the packet cannot loop. The last backend resets the connection. result.node is the next backend.
 */
DIP_INLINE struct dip_result dip_group_look(const struct dip_ctx *x, const struct dip_flow *f,
					    const struct dip_group *g, struct dip_share s, __u32 me)
{
	__u32 own = 1U << (me & 31), rest = s.may & ~own;
	__u8 reason = DIP_R_GROUP_FIRST;
	__u16 from;

	if (f->flags & DIP_F_ERROR) /* the stack never replies to an ICMP error */
		return dip_make_result(x, DIP_ACCEPT, DIP_R_GROUP_HERE, x->self);
	if (DIP_UNLIKELY(dip_unicast(x->vip, f))) { /* no other node received the frame */
		from = dip_sender(x, f);
		if (from == x->self) /* this node is forwarding it to another backend */
			return dip_make_result(x, DIP_DROP, DIP_R_GROUP_ELSEWHERE, DIP_NOBODY);
		if (from)
			rest &= ~(own - 1);
		if (from || me != s.first)
			reason = dip_group_udp_backends(g, s) & own ? DIP_R_GROUP_ASKED_FIRST
								    : DIP_R_GROUP_ASKED;
		/* Without a director, that backend sends a SYN only to its successor. */
		if (from && from == dip_group_at(g, s.first) && !(x->vip->flags & DIP_VIP_FRONT))
			reason = DIP_R_GROUP_ASKED_FIRST;
	} else if (me != s.first) {
		/* A queued SYN arrived before this backend had a successor. */
		return dip_make_result(x, DIP_LOOK, me == s.also ? DIP_R_GROUP_ALSO : DIP_R_GROUP_EARLIER,
				       f->flags & DIP_F_QUEUED ? DIP_NOBODY : dip_group_successor(g, s, me));
	} else if (s.defers && !(f->flags & DIP_F_QUEUED)) {
		return dip_make_result(x, DIP_LOOK, DIP_R_GROUP_EARLIER, DIP_NOBODY);
	} else if (dip_group_doubts(x, g)) {
		rest = 0; /* every backend received it; forwarding only serves to decide on a reset */
	}
	return dip_group_ask(x, g, reason, rest);
}

/*
 * Steer an ICMP error, or a packet for a migrating backend, in director mode. Backends see a packet only
 * when it is forwarded to them, in the order of dip_group_look(). A migrating backend therefore forwards
 * the new clients of other backends, and copies the packets that it queues to its target node. An ICMP
 * error is forwarded to all backends.
 */
DIP_INLINE struct dip_result dip_group_fronted(const struct dip_ctx *x, const struct dip_flow *f,
					       const struct dip_group *g, struct dip_share s,
					       struct dip_slot slot)
{
	__u32 me = slot.next - 1U, own = 1U << (me & 31);
	__u32 rest = f->proto != DIP_PROTO_TCP ? 0 : s.may & ~(dip_sender(x, f) ? own | (own - 1) : own);
	struct dip_result r = dip_make_result(x, DIP_HOLD, DIP_R_GROUP_HOLD, dip_group_at(g, me));

	if (r.node != x->self) { /* the backend is migrating to this node */
		if (dip_sender(x, f))
			return r;
		return dip_elsewhere(x, f, DIP_R_GROUP_ELSEWHERE, rest ? dip_group_node(g, s.may) : r.node);
	}
	if (f->flags & DIP_F_ERROR) {
		r = dip_make_result(x, DIP_ACCEPT, DIP_R_GROUP_HERE, x->self);
		r.also = dip_group_node(g, rest);
		return r;
	}
	if (rest)
		r = dip_make_result(x, DIP_LOOK, me == s.first ? DIP_R_GROUP_HELD_FIRST : DIP_R_GROUP_HELD,
				    dip_group_node(g, rest));
	r.also = DIP_LOAD(g->moves_to);
	return r;
}

/*
 * Steer a packet for a migrating backend without a director. The backend does not queue a SYN that another backend
 * answers, because the bucket may be its own by the time of the release.
 */
DIP_INLINE struct dip_result dip_group_held(const struct dip_ctx *x, const struct dip_flow *f,
					    const struct dip_group *g, struct dip_share s, __u32 me)
{
	__u16 successor = dip_group_successor(g, s, me);
	int accepts = me == s.first ? !s.defers : me == s.also && !successor;

	if (accepts || f->proto != DIP_PROTO_TCP || f->flags & DIP_F_ERROR || dip_unicast(x->vip, f))
		return dip_make_result(x, DIP_HOLD, DIP_R_GROUP_HOLD, dip_group_at(g, me));
	return dip_make_result(x, DIP_LOOK, DIP_R_GROUP_HELD, successor);
}

DIP_INLINE int dip_fronted(const struct dip_ctx *x, const struct dip_flow *f)
{
	return x->vip->flags & DIP_VIP_FRONT && dip_unicast(x->vip, f);
}

/* Steer a packet whose hash bucket belongs to other nodes. */
DIP_INLINE struct dip_result dip_group_other(const struct dip_ctx *x, const struct dip_flow *f,
					     const struct dip_group *g, struct dip_share s, __u8 reason)
{
#ifndef DIP_DROPS_ONLY
	/*
	 * No other node received the frame, so query every backend that may have the connection, starting
	 * with the lowest.
	 */
	if (DIP_UNLIKELY(s.may & (s.may - 1)) && dip_unicast(x->vip, f))
		return dip_group_forward(
			x, f, g, f->proto == DIP_PROTO_TCP ? s.may : dip_group_udp_backends(g, s), reason);
#endif
	return dip_elsewhere(x, f, reason, dip_group_at(g, s.first));
}

/* Steer a packet in a hash bucket in which the local backend may have connections. */
DIP_INLINE struct dip_result dip_group_member(const struct dip_ctx *x, const struct dip_flow *f,
					      const struct dip_group *g, struct dip_share s,
					      struct dip_slot slot)
{
	__u32 me = slot.next - 1U;

	if (DIP_UNLIKELY(f->proto != DIP_PROTO_TCP && me != s.first) &&
	    !(dip_group_udp_backends(g, s) >> (me & 31) & 1))
		return dip_group_other(x, f, g, s, DIP_R_GROUP_FORMER);
	/*
	 * A switch floods a packet that was forwarded to a failed backend. Forwarding it again from here
	 * would create a loop.
	 */
	if (DIP_UNLIKELY(s.may & (s.may - 1)) && dip_is_flooded(x, f) && dip_sender(x, f))
		return dip_make_result(x, DIP_DROP, DIP_R_GROUP_ELSEWHERE, DIP_NOBODY);
#ifndef DIP_DROPS_ONLY /* XDP has little stack and leaves these cases to tc */
	if (DIP_UNLIKELY(slot.flags & DIP_SLOT_HELD || f->flags & DIP_F_ERROR) && dip_fronted(x, f))
		return dip_group_fronted(x, f, g, s, slot);
	if (DIP_UNLIKELY(slot.flags & DIP_SLOT_HELD) && !(f->flags & DIP_F_QUEUED))
		return dip_group_held(x, f, g, s, me);
	if (DIP_UNLIKELY(s.may & (s.may - 1) || dip_group_doubts(x, g)) && f->proto == DIP_PROTO_TCP)
		return dip_group_look(x, f, g, s, me);
#endif
	return dip_make_result(x, DIP_ACCEPT, DIP_R_GROUP_HERE, x->self);
}

DIP_INLINE const struct dip_group *dip_group_of(const struct dip_ctx *x, struct dip_slot slot)
{
	return &x->t->groups[slot.epoch & (DIP_GROUPS - 1)];
}

DIP_INLINE struct dip_share dip_group_share(const struct dip_group *g, const struct dip_flow *f,
					    struct dip_slot slot)
{
	__u32 share = dip_group_hash(g->seed, f, slot.flags & DIP_SLOT_CLIENT);
	struct dip_share s = {.word = DIP_LOAD(g->share[share].word)};

	return s;
}

DIP_INLINE struct dip_result dip_steer_group(const struct dip_ctx *x, const struct dip_flow *f,
					     struct dip_slot slot)
{
	const struct dip_group *g = dip_group_of(x, slot);
	struct dip_share s = dip_group_share(g, f, slot);

	/* slot.next == 0 (no local backend) selects the zero bit that was shifted in */
	if ((__u64)s.may << 1 >> (slot.next & 63) & 1)
		return dip_group_member(x, f, g, s, slot);
	/* The packet comes from a director that does not know yet that the backend has migrated away. */
	if (DIP_UNLIKELY(dip_fronted(x, f)) && !slot.next && DIP_LOAD(g->moves_to) && dip_sender(x, f))
		return dip_make_result(x, DIP_FORWARD, DIP_R_FORWARD, DIP_LOAD(g->moves_to));
	return dip_group_other(x, f, g, s, DIP_R_GROUP_ELSEWHERE);
}

/*
 * Steer a segment whose address pair has a flow exception. The exception's node has a closed connection, but another
 * backend may have accepted a newer one with the same pair. A frame that only one node receives therefore goes to the
 * exception's node first and then to the backends in ascending order. No backend resets or accepts a new connection.
 */
DIP_INLINE struct dip_result dip_group_excepted(const struct dip_ctx *x, const struct dip_flow *f,
						struct dip_slot slot, const struct dip_way *w)
{
	const struct dip_group *g = dip_group_of(x, slot);
	__u32 may = dip_group_share(g, f, slot).may, own = may & (__u32)(1ULL << (slot.next & 63) >> 1),
	      rest = 0;

	if (w->node != x->self && (!own || slot.flags & DIP_SLOT_HELD))
		return dip_steer_flow(x, f, w);
	if (dip_unicast(x->vip, f)) {
		__u16 from = dip_sender(x, f);

		if (dip_is_flooded(x, f) || (from ? from == x->self : w->node != x->self))
			return dip_steer_flow(x, f, w);
		rest = may & ~(from && own ? own | (own - 1) : own);
		if (dip_group_node(g, rest) == w->node)
			rest &= rest - 1;
	}
	return dip_make_result(x, DIP_LOOK,
			       w->node == x->self ? DIP_R_GROUP_EXCEPTION
			       : rest		  ? DIP_R_GROUP_ASKED
						  : DIP_R_GROUP_EARLIER,
			       dip_group_node(g, rest));
}

/* Result of a backend's socket lookup. */
enum dip_found {
	DIP_FOUND_NONE, /* no socket, a listener that has never seen the client, or another connection (dip_socket.h) */
	DIP_FOUND_CONN,
};

/* Final verdict for a migrating backend: queue the packets that it would accept and forward the others. */
DIP_INLINE struct dip_result dip_group_found_held(struct dip_result r, int begins, enum dip_found found)
{
	/*
	 * Queue non-SYN packets even without a socket: connections from the accept queue have none until
	 * the migration ends.
	 */
	int own = !begins || found == DIP_FOUND_CONN || r.reason == DIP_R_GROUP_HELD_FIRST;

	r.verdict = own ? DIP_HOLD : r.node ? DIP_FORWARD : DIP_DROP;
	r.reason = own ? DIP_R_GROUP_HOLD : r.node ? DIP_R_GROUP_ASKS : DIP_R_GROUP_ELSEWHERE;
	r.also = own ? r.also : DIP_NOBODY;
	return r;
}

/* Final verdict on the node of a flow exception. A SYN is accepted, so that the client's reset ends the old socket. */
DIP_INLINE struct dip_result dip_group_found_exception(struct dip_result r, int begins, enum dip_found found)
{
	int own = begins || found == DIP_FOUND_CONN;

	r.verdict = own ? DIP_ACCEPT : r.node ? DIP_FORWARD : DIP_DROP;
	r.reason = own ? DIP_R_FLOW_HERE : r.node ? DIP_R_GROUP_ASKS : DIP_R_GROUP_ELSEWHERE;
	return r;
}

/* Turn DIP_LOOK into the final verdict. `begins` is true if the packet opens a new connection (a SYN). */
DIP_INLINE struct dip_result dip_group_found(struct dip_result r, int begins, enum dip_found found)
{
	int first = r.reason == DIP_R_GROUP_FIRST || r.reason == DIP_R_GROUP_ASKED_FIRST;
	int asked = first || r.reason == DIP_R_GROUP_ASKED;
	int passes = begins && r.reason == DIP_R_GROUP_ALSO && r.node;

	if (r.reason == DIP_R_GROUP_HELD || r.reason == DIP_R_GROUP_HELD_FIRST)
		return dip_group_found_held(r, begins, found);
	if (r.reason == DIP_R_GROUP_EXCEPTION)
		return dip_group_found_exception(r, begins, found);
	if (found == DIP_FOUND_CONN ||
	    (begins && !passes && (first || r.reason == DIP_R_GROUP_ALSO || r.reason == DIP_R_GROUP_DOUBT))) {
		r.verdict = DIP_ACCEPT;
		r.reason = DIP_R_GROUP_HERE;
	} else if (passes || (asked && r.node)) {
		r.verdict = DIP_FORWARD;
		r.reason = DIP_R_GROUP_ASKS;
	} else {
		/*
		 * Drop a SYN instead of refusing it while two nodes briefly disagree. The client will
		 * retransmit.
		 */
		r.verdict = asked && !begins ? DIP_ACCEPT : DIP_DROP;
		r.reason = asked && !begins ? DIP_R_GROUP_NOBODY : DIP_R_GROUP_ELSEWHERE;
	}
	r.also = r.verdict == DIP_FORWARD ? r.also : DIP_NOBODY;
	return r;
}

#endif /* SSI_DIP_GROUP_H */
