/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A port that several nodes serve: who takes this packet?  A part of dip_steer.h, as pure as the rest of it.
 *
 * A connection stays with its member, whatever the group becomes.  No node keeps a list of connections: a member
 * that may have the one that a packet belongs to is told to look for its socket (DIP_LOOK), and dip_group_found()
 * decides with what it found.
 */
#ifndef SSI_DIP_GROUP_H
#define SSI_DIP_GROUP_H

#ifndef SSI_DIP_STEER_H
#error "include ssi/dip_steer.h"
#endif

DIP_ABI_ASSERT(DIP_GROUP_SHARES == 1 << (64 - 54));

/* Into which share of a group a client falls: the highest bits of one product, for every packet pays for it. */
DIP_INLINE __u32 dip_group_hash(__u64 seed, const struct dip_flow *f, int by_client)
{
	__u64 x = f->family == DIP_INET ? (__force __u32)f->raddr.a4
					: dip_hash64(f->raddr.a64[0]) ^ f->raddr.a64[1];

	if (!by_client)
		x += (__u64)(__force __u16)f->rport << 32;
	return (__u32)((x ^ seed) * 0x9e3779b97f4a7c15ULL >> 54);
}

/* The lowest member of a set that is not empty. */
DIP_INLINE __u32 dip_group_lowest(__u32 set)
{
	__u32 bit = set & -set;

	return (bit & 0xffff0000 ? 16 : 0) + (bit & 0xff00ff00 ? 8 : 0) + (bit & 0xf0f0f0f0 ? 4 : 0) +
	       (bit & 0xcccccccc ? 2 : 0) + (bit & 0xaaaaaaaa ? 1 : 0);
}

/* The node of a member. */
DIP_INLINE __u16 dip_group_at(const struct dip_group *g, __u32 place)
{
	return DIP_LOAD(g->node[place & (DIP_GROUP_MEMBERS - 1)]);
}

/* ... of the lowest of a set. */
DIP_INLINE __u16 dip_group_node(const struct dip_group *g, __u32 set)
{
	return set ? dip_group_at(g, dip_group_lowest(set)) : DIP_NOBODY;
}

/* May another node have connections in this one's shares that the table does not tell of? */
DIP_INLINE int dip_group_doubts(const struct dip_ctx *x, const struct dip_group *g)
{
	return x->now > DIP_LOAD(g->doubt_at) - 1; /* 0 wraps round: never */
}

/* Of a set, the lowest member that is heard is sent the packet.  One that is silent may live, and is sent a copy. */
DIP_INLINE struct dip_result dip_group_to(const struct dip_group *g, __u32 set, struct dip_result r)
{
	__u32 heard = set & ~DIP_LOAD(g->silent);

	r.node = dip_group_node(g, heard ? heard : set);
	r.also = heard ? dip_group_node(g, set & ~heard) : DIP_NOBODY;
	return r;
}

/* It is for one of a set that does not have this node. */
DIP_INLINE struct dip_result dip_group_pass_on(const struct dip_ctx *x, const struct dip_flow *f,
					       const struct dip_group *g, __u32 set, __u8 reason)
{
	struct dip_result to = dip_group_to(g, set, dip_say(x, DIP_DROP, reason, DIP_NOBODY));
	struct dip_result r = dip_elsewhere(x, f, reason, to.node);

	r.also = r.verdict == DIP_FORWARD ? to.also : DIP_NOBODY;
	return r;
}

/* Who takes the datagrams of a share: its first member, and the stand-in while that is silent. */
DIP_INLINE __u32 dip_group_takers(const struct dip_group *g, struct dip_share s)
{
	return 1U << (s.first & 31) | (DIP_LOAD(g->silent) >> (s.first & 31) & 1) << (s.also & 31);
}

/* What is not here goes to the `rest`.  The last one resets it, unless it doubts: then not all may have been asked. */
DIP_INLINE struct dip_result dip_group_ask(const struct dip_ctx *x, const struct dip_group *g, __u8 reason,
					   __u32 rest)
{
	if (!rest && dip_group_doubts(x, g))
		reason = reason == DIP_R_GROUP_ASKED ? DIP_R_GROUP_EARLIER : DIP_R_GROUP_DOUBT;
	return dip_group_to(g, rest, dip_say(x, DIP_LOOK, reason, DIP_NOBODY));
}

/*
 * Several members may have the connection.  Who takes new clients and has no socket for it asks the others: it passes
 * the packet to the lowest, and each to the next above it, also where they disagree for a moment on who is `first`.
 * So it goes in no circle, and the last one resets.  node: who comes next.
 */
DIP_INLINE struct dip_result dip_group_look(const struct dip_ctx *x, const struct dip_flow *f,
					    const struct dip_group *g, struct dip_share s, __u32 me)
{
	__u32 own = 1U << (me & 31), rest = s.may & ~own;
	__u8 reason = DIP_R_GROUP_FIRST;
	__u16 from;

	if (f->flags & DIP_F_ERROR) /* of the stack, which answers no error */
		return dip_say(x, DIP_ACCEPT, DIP_R_GROUP_HERE, x->self);
	if (DIP_UNLIKELY(dip_unicast(x->vip, f))) { /* nobody else heard it */
		from = dip_sender(x, f);
		if (from == x->self) /* on its way to who is asked */
			return dip_say(x, DIP_DROP, DIP_R_GROUP_ELSEWHERE, DIP_NOBODY);
		if (from)
			rest &= ~(own - 1);
		if (from || me != s.first)
			reason = dip_group_takers(g, s) & own ? DIP_R_GROUP_ASKED_FIRST : DIP_R_GROUP_ASKED;
	} else if (me != s.first) {
		return dip_say(x, DIP_LOOK, me == s.also ? DIP_R_GROUP_ALSO : DIP_R_GROUP_EARLIER,
			       DIP_NOBODY);
	} else if (dip_group_doubts(x, g)) {
		rest = 0; /* all have heard it, and to ask them is only to know whether to reset */
	}
	return dip_group_ask(x, g, reason, rest);
}

/*
 * With a front nobody hears a packet but those that it is passed to, one after the other as in dip_group_look().  So a member
 * that moves passes on the new clients of others, and sends what it holds to the node that it moves to; an error goes on to all.
 */
DIP_INLINE struct dip_result dip_group_fronted(const struct dip_ctx *x, const struct dip_flow *f,
					       const struct dip_group *g, struct dip_share s,
					       struct dip_slot slot)
{
	__u32 me = slot.next - 1U, own = 1U << (me & 31);
	__u32 rest = f->proto != DIP_PROTO_TCP ? 0 : s.may & ~(dip_sender(x, f) ? own | (own - 1) : own);
	struct dip_result r = dip_say(x, DIP_HOLD, DIP_R_GROUP_HOLD, dip_group_at(g, me));

	if (r.node != x->self) { /* it is about to come here */
		if (dip_sender(x, f))
			return r;
		return dip_elsewhere(x, f, DIP_R_GROUP_ELSEWHERE, rest ? dip_group_node(g, s.may) : r.node);
	}
	if (f->flags & DIP_F_ERROR) {
		r = dip_say(x, DIP_ACCEPT, DIP_R_GROUP_HERE, x->self);
		r.also = dip_group_node(g, rest);
		return r;
	}
	if (rest)
		r = dip_say(x, DIP_LOOK, me == s.first ? DIP_R_GROUP_HELD_FIRST : DIP_R_GROUP_HELD,
			    dip_group_node(g, rest));
	r.also = DIP_LOAD(g->moves_to);
	return r;
}

DIP_INLINE int dip_fronted(const struct dip_ctx *x, const struct dip_flow *f)
{
	return x->vip->flags & DIP_VIP_FRONT && dip_unicast(x->vip, f);
}

/* The share's packet is not for this node. */
DIP_INLINE struct dip_result dip_group_other(const struct dip_ctx *x, const struct dip_flow *f,
					     const struct dip_group *g, struct dip_share s, __u8 reason)
{
#ifndef DIP_DROPS_ONLY
	/* Nobody else heard it: all that may have the connection are asked, from the lowest on. */
	if (DIP_UNLIKELY(s.may & (s.may - 1)) && dip_unicast(x->vip, f))
		return dip_group_pass_on(x, f, g, f->proto == DIP_PROTO_TCP ? s.may : dip_group_takers(g, s),
					 reason);
#endif
	return dip_elsewhere(x, f, reason, dip_group_at(g, s.first));
}

/* This node's member may have connections in the share. */
DIP_INLINE struct dip_result dip_group_member(const struct dip_ctx *x, const struct dip_flow *f,
					      const struct dip_group *g, struct dip_share s,
					      struct dip_slot slot)
{
	__u32 me = slot.next - 1U;

	if (DIP_UNLIKELY(f->proto != DIP_PROTO_TCP && me != s.first) &&
	    !(dip_group_takers(g, s) >> (me & 31) & 1))
		return dip_group_other(x, f, g, s, DIP_R_GROUP_FORMER);
	/* A switch floods a question to a member that is dead: from here it would go round. */
	if (DIP_UNLIKELY(s.may & (s.may - 1)) && dip_overheard(x, f) && dip_sender(x, f))
		return dip_say(x, DIP_DROP, DIP_R_GROUP_ELSEWHERE, DIP_NOBODY);
#ifndef DIP_DROPS_ONLY /* XDP leaves the rest to tc, and has little stack */
	if (DIP_UNLIKELY(slot.flags & DIP_SLOT_HELD || f->flags & DIP_F_ERROR) && dip_fronted(x, f))
		return dip_group_fronted(x, f, g, s, slot);
	if (DIP_UNLIKELY(slot.flags & DIP_SLOT_HELD) && !(f->flags & DIP_F_QUEUED))
		return dip_say(x, DIP_HOLD, DIP_R_GROUP_HOLD, dip_group_at(g, me));
	if (DIP_UNLIKELY(s.may & (s.may - 1) || dip_group_doubts(x, g)) && f->proto == DIP_PROTO_TCP)
		return dip_group_look(x, f, g, s, me);
#endif
	return dip_say(x, DIP_ACCEPT, DIP_R_GROUP_HERE, x->self);
}

DIP_INLINE struct dip_result dip_steer_group(const struct dip_ctx *x, const struct dip_flow *f,
					     struct dip_slot slot)
{
	const struct dip_group *g = &x->t->groups[slot.epoch & (DIP_GROUPS - 1)];
	__u32 share = dip_group_hash(g->seed, f, slot.flags & DIP_SLOT_CLIENT);
	struct dip_share s = {.word = DIP_LOAD(g->share[share].word)};

	if ((__u64)s.may << 1 >> (slot.next & 63) & 1) /* without a place: the bit that was shifted in */
		return dip_group_member(x, f, g, s, slot);
	/* From a front that does not know yet that the member has left. */
	if (DIP_UNLIKELY(dip_fronted(x, f)) && !slot.next && DIP_LOAD(g->moves_to) && dip_sender(x, f))
		return dip_say(x, DIP_FORWARD, DIP_R_FORWARD, DIP_LOAD(g->moves_to));
	return dip_group_other(x, f, g, s, DIP_R_GROUP_ELSEWHERE);
}

/* What a member found for a packet. */
enum dip_found {
	DIP_FOUND_NONE, /* no socket, or a listener that has never seen the client */
	DIP_FOUND_OVER, /* a connection in TIME_WAIT */
	DIP_FOUND_CONN,
};

/* The end of the decision for a member that moves: what it would take waits, the rest goes on. */
DIP_INLINE struct dip_result dip_group_found_held(struct dip_result r, int begins, enum dip_found found)
{
	/* Also without a socket: what waited for accept() has none until the move is over. */
	int own = !begins || found == DIP_FOUND_CONN || r.reason == DIP_R_GROUP_HELD_FIRST;

	r.verdict = own ? DIP_HOLD : DIP_FORWARD;
	r.reason = own ? DIP_R_GROUP_HOLD : DIP_R_GROUP_ASKS;
	r.also = own ? r.also : DIP_NOBODY;
	return r;
}

/* The end of the decision DIP_LOOK.  begins: the packet asks for a new connection. */
DIP_INLINE struct dip_result dip_group_found(struct dip_result r, int begins, enum dip_found found)
{
	int first = r.reason == DIP_R_GROUP_FIRST || r.reason == DIP_R_GROUP_ASKED_FIRST;
	int asked = first || r.reason == DIP_R_GROUP_ASKED;

	if (r.reason == DIP_R_GROUP_HELD || r.reason == DIP_R_GROUP_HELD_FIRST)
		return dip_group_found_held(r, begins, found);
	if (found == DIP_FOUND_CONN || (found == DIP_FOUND_OVER && !begins) ||
	    (begins && (first || r.reason == DIP_R_GROUP_ALSO || r.reason == DIP_R_GROUP_DOUBT))) {
		r.verdict = DIP_ACCEPT;
		r.reason = DIP_R_GROUP_HERE;
	} else if (asked && r.node) {
		r.verdict = DIP_FORWARD;
		r.reason = DIP_R_GROUP_ASKS;
	} else {
		/* Two nodes that disagree for a moment refuse no new client: it asks again. */
		r.verdict = asked && !begins ? DIP_ACCEPT : DIP_DROP;
		r.reason = asked && !begins ? DIP_R_GROUP_NOBODY : DIP_R_GROUP_ELSEWHERE;
	}
	r.also = r.verdict == DIP_FORWARD ? r.also : DIP_NOBODY;
	return r;
}

#endif /* SSI_DIP_GROUP_H */
