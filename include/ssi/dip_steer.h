/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The steering decision of the distributed IP (dip): which node accepts a packet for a VIP.
 *
 * The functions are pure: they read a flow, the tables of <ssi/dip.h> and the time, and return a verdict, a
 * reason and a node. They are compiled into the XDP, tc and sk_lookup programs, the kernel module, netctl
 * and the unit tests, so they use no helpers, loops, division or allocation. Readers take no locks. Table
 * sizes are powers of two, so a mask serves as the bounds check.
 */
#ifndef SSI_DIP_STEER_H
#define SSI_DIP_STEER_H

#include <ssi/dip.h>
#include <ssi/dip_reasons.h>

#define DIP_INLINE	static inline __attribute__((always_inline, unused))
#define DIP_LOAD(x)	(*(const volatile __typeof__(x) *)&(x))
#define DIP_LIKELY(x)	__builtin_expect(!!(x), 1)
#define DIP_UNLIKELY(x) __builtin_expect(!!(x), 0)

#ifndef __force /* the kernel's sparse annotation */
#define __force
#endif

#if defined(__BYTE_ORDER__) && __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
#define DIP_NTOH16(x) ((__u16)__builtin_bswap16((__force __u16)(x)))
#define DIP_NTOH32(x) ((__u32)__builtin_bswap32((__force __u32)(x)))
#else
#define DIP_NTOH16(x) ((__force __u16)(x))
#define DIP_NTOH32(x) ((__force __u32)(x))
#endif

#define DIP_PROTO_ICMP	1
#define DIP_PROTO_TCP	6
#define DIP_PROTO_UDP	17
#define DIP_PROTO_ICMP6 58
#define DIP_PROTO_PROBE 253 /* reserved for experiments (RFC 3692); nodes test each other with it */

struct dip_tables {
	const struct dip_conf *conf;
	const struct dip_slot *ports;
	const struct dip_bucket *flows;
	__u32 flow_mask;
	const struct dip_group *groups; /* array of DIP_GROUPS entries */
};

#define DIP_F_ADDR   0x01 /* addresses are valid, even if the rest is malformed */
#define DIP_F_FRAG   0x02 /* IP fragment; frag_id identifies the datagram */
#define DIP_F_LATER  0x04 /* non-first fragment, which has no ports */
#define DIP_F_ICMP   0x08 /* ICMP message that does not quote a packet */
#define DIP_F_ND     0x10 /* neighbour discovery */
#define DIP_F_ERROR  0x20 /* ICMP error: fields are those of the quoted packet */
#define DIP_F_QUEUED 0x40 /* packet was released from the hold queue; see dip_owned_elsewhere() */

/* A parsed packet. In both directions, "local" is the VIP's side and "remote" is the client's side. */
struct dip_flow {
	union dip_addr raddr, laddr;
	__u64 dmac, smac; /* MACs in memory order, zero-extended; 0 to ignore them */
	const __u8 *eth;  /* Ethernet header if the MACs have not been loaded, else NULL */
	__be16 rport, lport;
	__u8 family; /* DIP_INET, DIP_INET6 */
	__u8 proto;
	__u8 flags;	 /* DIP_F_* */
	__u8 malformed;	 /* enum dip_reason or DIP_R_NONE */
	__u8 frag_known; /* 1 + verdict of the first fragment */
	__u16 frag_node; /* node chosen for the first fragment */
	__u32 frag_id;
};

struct dip_result {
	__u8 verdict; /* enum dip_verdict */
	__u8 reason;  /* enum dip_reason */
	__u16 node;   /* node that accepts the packet, if known */
	__u16 vip;    /* index of the VIP, if the packet is for one */
	__u16 also;   /* node that did not receive the frame and needs a copy, or 0 */
};

/* ---- hash functions: these must be identical on all nodes ---- */

DIP_INLINE __u32 dip_hash32(__u32 x)
{
	x ^= x >> 16;
	x *= 0x7feb352dU;
	x ^= x >> 15;
	x *= 0x846ca68bU;
	return x ^ x >> 16;
}

DIP_INLINE __u64 dip_hash64(__u64 x)
{
	x ^= x >> 32;
	x *= 0xd6e8feb86659fd93ULL;
	x ^= x >> 32;
	x *= 0xd6e8feb86659fd93ULL;
	return x ^ x >> 32;
}

/* Return the slot of an address in the perfect hash table of VIPs. */
DIP_INLINE __u32 dip_vip_hash(__u8 family, const union dip_addr *a, __u32 seed)
{
	__u64 x;

	if (family == DIP_INET)
		return (((__force __u32)a->a4 ^ seed) * 0x9e3779b1U) >> 24;
	x = (a->a64[0] ^ seed) * 0x9e3779b97f4a7c15ULL;
	x ^= x >> 29;
	x = (x ^ a->a64[1]) * 0xd6e8feb86659fd93ULL;
	return (__u32)(x >> 56);
}

DIP_INLINE __u32 dip_home_hash(__u8 proto, __u16 port)
{
	return dip_hash32((__u32)proto << 16 | port) & (DIP_HOMES - 1);
}

DIP_INLINE __u32 dip_home_hash_addr(__u8 family, const union dip_addr *a)
{
	if (family == DIP_INET)
		return dip_hash32((__force __u32)a->a4) & (DIP_HOMES - 1);
	return dip_hash64(a->a64[0] ^ dip_hash64(a->a64[1])) & (DIP_HOMES - 1);
}

/* Return the value that represents a remote address in a flow table entry. */
DIP_INLINE __u64 dip_flow_addr(__u8 family, const union dip_addr *a, __u64 key)
{
	if (family == DIP_INET)
		return (__force __u32)a->a4;
	return dip_hash64(dip_hash64(a->a64[0] ^ key) ^ a->a64[1]) ^ (key << 7 | key >> 57);
}

/* Return the part of dip_way.word that identifies the flow. The other bits hold the state and the node. */
DIP_INLINE __u64 dip_flow_word(__be16 rport, __be16 lport, __u8 key)
{
	struct dip_way w = {.word = 0};

	w.rport = rport;
	w.lport = lport;
	w.key = key;
	return w.word;
}

DIP_INLINE __u64 dip_flow_word_mask(void)
{
	return dip_flow_word((__force __be16)0xffff, (__force __be16)0xffff, 0xff);
}

/* The low 32 bits of the hash select the first bucket and the high 32 bits select the second. */
DIP_INLINE __u64 dip_flow_hash(__u64 addr, __u64 word, __u64 key)
{
	__u64 x = (addr ^ key) * 0x9e3779b97f4a7c15ULL;

	x ^= word * 0xc2b2ae3d27d4eb4fULL;
	x ^= x >> 32;
	x *= 0xd6e8feb86659fd93ULL;
	return x ^ x >> 32;
}

/* Return an index into peer_slots for a MAC (the low six bytes of dip_peer.word). */
DIP_INLINE __u32 dip_peer_hash(__u64 mac, __u32 seed, __u32 which)
{
	__u64 h = dip_hash64(mac ^ (__u64)seed << 32);

	return (__u32)(which ? h >> 32 : h) & (DIP_PEER_SLOTS - 1);
}

/* ---- lookups ---- */

/* Mask an index to fit a table of `size` entries. `size` must be a power of two. */
DIP_INLINE __u32 dip_below(__u32 index, __u32 size)
{
#ifdef __bpf__
	/*
	 * The verifier loses bounds that clang knows. Hide the value so that clang cannot optimize the mask
	 * away.
	 */
	__asm__ volatile("" : "+r"(index));
#endif
	return index & (size - 1);
}

DIP_INLINE const struct dip_vip *dip_vip_find(const struct dip_tables *t, __u8 family,
					      const union dip_addr *a)
{
	__u64 pick = DIP_LOAD(t->conf->vip_pick);
	__u32 i = dip_vip_hash(family, a, (__u32)pick) & (DIP_VIP_SLOTS - 1);
	const struct dip_vip *v = &t->conf->vips[(pick >> 32) & 1][i];

	if (v->family != family || v->addr.a32[0] != a->a32[0])
		return (const struct dip_vip *)0;
	if (family == DIP_INET6 && (v->addr.a32[1] != a->a32[1] || v->addr.a64[1] != a->a64[1]))
		return (const struct dip_vip *)0;
	return v;
}

DIP_INLINE struct dip_slot dip_slot_find(const struct dip_tables *t, __u32 vip, __u32 udp, __u16 port)
{
	struct dip_slot s;

	s.word = DIP_LOAD(t->ports[dip_below(DIP_SLOT_INDEX(vip, udp, (__u16)port), DIP_SLOTS)].word);
	return s;
}

/* Extract the MAC from the first six bytes of a word. */
DIP_INLINE __u64 dip_mac(__u64 word)
{
	struct dip_peer m = {.word = word};

	m.flags = 0;
	m.pad = 0;
	return m.word;
}

DIP_INLINE const struct dip_net *dip_net_of(const struct dip_conf *c, __u32 vip)
{
	return &c->nets[dip_below(vip, DIP_VIPS_MAX)];
}

DIP_INLINE struct dip_peer dip_peer_of(const struct dip_net *net, __u32 node)
{
	struct dip_peer p = {.word = DIP_LOAD(net->peers[dip_below(node, DIP_NODES_MAX)].word)};

	return p;
}

/* Return the node that has this MAC, or 0 if there is none. */
DIP_INLINE __u16 dip_peer_find(const struct dip_net *net, __u64 mac)
{
	__u32 seed = net->peer_seed;
	__u16 node = DIP_LOAD(net->peer_slots[dip_peer_hash(mac, seed, 0)]);

	if (node && dip_mac(dip_peer_of(net, node).word) == mac)
		return node;
	node = DIP_LOAD(net->peer_slots[dip_peer_hash(mac, seed, 1)]);
	return node && dip_mac(dip_peer_of(net, node).word) == mac ? node : DIP_NOBODY;
}

/*
 * Match one entry (way) of a flow bucket. The word is read again after the address, so an entry that is
 * being reused for another flow cannot produce a torn match.
 */
DIP_INLINE int dip_way_match(const struct dip_way *w, __u64 addr, __u64 word, __u64 mask, struct dip_way *hit)
{
	__u64 seen = DIP_LOAD(w->word);

	if (DIP_LIKELY((seen & mask) != word))
		return 0;
	if (DIP_LOAD(w->addr) != addr || DIP_LOAD(w->word) != seen)
		return 0;
	hit->word = seen;
	return (hit->state & DIP_WAY_STATE) != DIP_FLOW_NONE;
}

DIP_INLINE int dip_bucket_match(const struct dip_bucket *b, __u64 addr, __u64 word, __u64 mask,
				struct dip_way *hit)
{
	return dip_way_match(&b->way[0], addr, word, mask, hit) ||
	       dip_way_match(&b->way[1], addr, word, mask, hit) ||
	       dip_way_match(&b->way[2], addr, word, mask, hit) ||
	       dip_way_match(&b->way[3], addr, word, mask, hit);
}

/* Look up the exact flow in the exception table. Returns 1 and fills in *hit if it is found. */
DIP_INLINE int dip_flow_find(const struct dip_tables *t, const struct dip_flow *f, __u32 vip, __u32 udp,
			     struct dip_way *hit)
{
	__u64 key = t->conf->flow_key, mask = dip_flow_word_mask();
	__u64 addr = dip_flow_addr(f->family, &f->raddr, key);
	__u64 word = dip_flow_word(f->rport, f->lport,
				   (vip & DIP_KEY_VIP) | (udp ? DIP_KEY_UDP : 0) |
					   (f->family == DIP_INET6 ? DIP_KEY_IPV6 : 0));
	__u64 h = dip_flow_hash(addr, word, key);
	const struct dip_bucket *b = &t->flows[(__u32)h & t->flow_mask];

	if (dip_bucket_match(b, addr, word, mask, hit))
		return 1;
	hit->word = DIP_LOAD(b->way[0].word);
	if (DIP_LIKELY(!(hit->state & DIP_WAY_OVERFLOW)))
		return 0;
	b = &t->flows[(__u32)(h >> 32) & t->flow_mask];
	return dip_bucket_match(b, addr, word, mask, hit);
}

/* ---- steering decision ---- */

/* All inputs of a steering decision except the packet. */
struct dip_ctx {
	const struct dip_tables *t;
	const struct dip_conf *c;
	const struct dip_vip *vip;
	__u32 index; /* index of the VIP */
	__u16 self;
	__u64 now; /* jiffies64 */
};

DIP_INLINE struct dip_result dip_make_result(const struct dip_ctx *x, __u8 verdict, __u8 reason, __u16 node)
{
	struct dip_result r = {verdict, reason, node, (__u16)x->index, DIP_NOBODY};

	return r;
}

DIP_INLINE int dip_lease_valid(const struct dip_conf *c, __u64 now)
{
	return now < DIP_LOAD(c->lease_expiry);
}

/* Load a MAC. This reads two bytes past it, which is safe within an Ethernet header. */
DIP_INLINE __u64 dip_mac_at(const __u8 *p)
{
#ifdef __bpf__
	return dip_mac(*(const __u64 *)p);
#else
	__u64 v;

	__builtin_memcpy(&v, p, sizeof(v));
	return dip_mac(v);
#endif
}

#ifndef DIP_ETH /* defined as 0 by callers that always load the MACs first */
#define DIP_ETH(f) ((f)->eth)
#endif

DIP_INLINE __u64 dip_dmac(const struct dip_flow *f)
{
	return DIP_ETH(f) ? dip_mac_at(f->eth) : f->dmac;
}

DIP_INLINE __u64 dip_smac(const struct dip_flow *f)
{
	return DIP_ETH(f) ? dip_mac_at(f->eth + 6) : f->smac;
}

/* Return true if the frame was addressed to a single node's MAC rather than to the shared MAC. */
DIP_INLINE int dip_unicast(const struct dip_vip *v, const struct dip_flow *f)
{
	struct dip_peer mac = {.word = dip_dmac(f)};

	return mac.word && !(mac.mac[0] & 1) && mac.word != dip_mac(v->word);
}

/* Return the node that sent the frame, or 0 if a client sent it. */
DIP_INLINE __u16 dip_sender(const struct dip_ctx *x, const struct dip_flow *f)
{
	return dip_peer_find(dip_net_of(x->c, x->index), dip_smac(f));
}

/*
 * Return true if the frame is addressed to another node's MAC. A switch floods such frames until it has
 * learned that node's port. The tables have only one MAC of a node, so a node with several uplinks cannot tell.
 */
DIP_INLINE int dip_is_flooded(const struct dip_ctx *x, const struct dip_flow *f)
{
	return dip_unicast(x->vip, f) &&
	       dip_dmac(f) != dip_mac(dip_peer_of(dip_net_of(x->c, x->index), x->self).word) &&
	       !(x->vip->flags & DIP_VIP_UPLINKS);
}

/*
 * Steer a packet that belongs to another node. All nodes receive a frame to the shared MAC, so it is
 * dropped. A unicast frame would be lost, so it is forwarded, unless a cluster node sent it: then the two
 * nodes briefly disagree, and forwarding could loop. The exception is a node that the port has just `left`,
 * whose information is newer than the sender's.
 */
DIP_INLINE struct dip_result dip_drop_or_forward(const struct dip_ctx *x, const struct dip_flow *f,
						 __u8 reason, __u16 node, int left)
{
	__u16 from;

	if (DIP_LIKELY(!dip_unicast(x->vip, f)) || !node)
		return dip_make_result(x, DIP_DROP, reason, node);
	from = dip_sender(x, f);
	if (from && from != x->self && (!left || from == node))
		return dip_make_result(x, DIP_DROP, DIP_R_FORWARD_AGAIN, node);
	if (!dip_peer_of(dip_net_of(x->c, x->index), node).word)
		return dip_make_result(x, DIP_DROP, DIP_R_NO_PEER, node);
	return dip_make_result(x, DIP_FORWARD, DIP_R_FORWARD, node);
}

DIP_INLINE struct dip_result dip_elsewhere(const struct dip_ctx *x, const struct dip_flow *f, __u8 reason,
					   __u16 node)
{
	return dip_drop_or_forward(x, f, reason, node, 0);
}

/*
 * Queue a packet during a migration. Both the source and the target node must queue it, so the `other` node
 * gets a copy of a unicast frame unless that node sent it.
 */
DIP_INLINE struct dip_result dip_hold(const struct dip_ctx *x, const struct dip_flow *f, __u8 reason,
				      __u16 node, __u16 other)
{
	struct dip_result r = dip_make_result(x, DIP_HOLD, reason, node);

#ifndef DIP_DROPS_ONLY
	if (other != x->self && dip_unicast(x->vip, f) && dip_sender(x, f) != other)
		r.also = other;
#endif
	return r;
}

DIP_INLINE struct dip_result dip_steer_home(const struct dip_ctx *x, const struct dip_flow *f, __u32 home,
					    __u8 mine, __u8 other, int left)
{
	__u16 node = DIP_LOAD(x->c->homes[home & (DIP_HOMES - 1)]);

	if (!node)
		return dip_make_result(x, DIP_DROP, DIP_R_NO_HOME, 0);
	if (node == x->self)
		return dip_make_result(x, DIP_ACCEPT, mine, node);
	return dip_drop_or_forward(x, f, other, node, left);
}

/* Return the node to record in dip_flow.frag_node for a first fragment. */
DIP_INLINE __u16 dip_frag_node(const struct dip_result *r)
{
	return r->verdict == DIP_HOLD && r->also ? r->also : r->node;
}

/* A non-first fragment follows the verdict of the first fragment. */
DIP_INLINE struct dip_result dip_steer_later(const struct dip_ctx *x, const struct dip_flow *f)
{
	switch (f->frag_known) {
	case 1 + DIP_ACCEPT:
		return dip_make_result(x, DIP_ACCEPT, DIP_R_FRAG_HERE, f->frag_node);
	case 1 + DIP_DROP:
		return dip_make_result(x, DIP_DROP, DIP_R_FRAG_ELSEWHERE, f->frag_node);
	case 1 + DIP_FORWARD:
		return dip_make_result(x, DIP_FORWARD, DIP_R_FRAG_FORWARD, f->frag_node);
	case 1 + DIP_HOLD:
		return dip_hold(x, f, DIP_R_FRAG_HOLD, f->frag_node, f->frag_node);
	}
	return dip_make_result(x, DIP_ACCEPT, DIP_R_FRAG_UNKNOWN, 0);
}

DIP_INLINE struct dip_result dip_steer_flow(const struct dip_ctx *x, const struct dip_flow *f,
					    const struct dip_way *w)
{
	switch (w->state & DIP_WAY_STATE) {
	case DIP_FLOW_HOLD:
		return dip_make_result(x, DIP_HOLD, DIP_R_FLOW_HOLD, w->node);
	case DIP_FLOW_DROP:
		return dip_make_result(x, DIP_DROP, DIP_R_FLOW_DROP, w->node);
	}
	if (w->node == x->self)
		return dip_make_result(x, DIP_ACCEPT, DIP_R_FLOW_HERE, w->node);
	return dip_elsewhere(x, f, DIP_R_FLOW_ELSEWHERE, w->node);
}

#include <ssi/dip_group.h>

DIP_INLINE struct dip_result dip_steer_slot(const struct dip_ctx *x, const struct dip_flow *f,
					    struct dip_slot s)
{
	if (DIP_LIKELY(s.state == DIP_SLOT_OWNED)) {
		if (s.owner != x->self)
			return dip_drop_or_forward(x, f, DIP_R_REMOTE, s.owner, s.flags & DIP_SLOT_LEFT);
		if (DIP_UNLIKELY(s.flags & DIP_SLOT_RELEASING))
			return dip_make_result(x, DIP_HOLD, DIP_R_RELEASING, s.owner);
		return dip_make_result(x, DIP_ACCEPT, DIP_R_OWNED, s.owner);
	}
	if (s.state == DIP_SLOT_HOLD) {
		if (s.owner == x->self || s.next == x->self)
			return dip_hold(x, f, DIP_R_HOLD, s.owner, s.owner == x->self ? s.next : s.owner);
		return dip_elsewhere(x, f, DIP_R_HOLD_OTHER, s.owner);
	}
	if (s.state == DIP_SLOT_GROUP)
		return dip_steer_group(x, f, s);
	return dip_steer_home(x, f, dip_home_hash(f->proto, DIP_NTOH16(f->lport)), DIP_R_HOME, DIP_R_NOT_HOME,
			      s.flags & DIP_SLOT_LEFT);
}

/*
 * Steer TCP and UDP: check the flow exceptions, then the port's slot, then fall back to the default
 * responder.
 */
DIP_INLINE struct dip_result dip_steer_port(const struct dip_ctx *x, const struct dip_flow *f)
{
	__u32 udp = f->proto == DIP_PROTO_UDP;
	struct dip_slot s = dip_slot_find(x->t, x->index, udp, DIP_NTOH16(f->lport));
	struct dip_way w = {.addr = 0};

	if (DIP_UNLIKELY(s.flags & DIP_SLOT_EXCEPTIONS) && dip_flow_find(x->t, f, x->index, udp, &w)) {
		if (s.state != DIP_SLOT_GROUP || udp || f->flags & DIP_F_ERROR ||
		    (w.state & DIP_WAY_STATE) != DIP_FLOW_NODE)
			return dip_steer_flow(x, f, &w);
#ifdef DIP_DROPS_ONLY /* XDP has little stack and leaves this case to tc */
		return dip_make_result(x, DIP_LOOK, DIP_R_GROUP_EXCEPTION, DIP_NOBODY);
#else
		return dip_group_excepted(x, f, s, &w);
#endif
	}
	return dip_steer_slot(x, f, s);
}

/* Decide what this node does with a packet between a VIP and a remote address. */
DIP_INLINE struct dip_result dip_decide(const struct dip_ctx *x, const struct dip_flow *f)
{
	if (DIP_UNLIKELY(!dip_lease_valid(x->c, x->now)))
		return dip_make_result(x, DIP_DROP, DIP_R_LEASE_EXPIRED, 0);
	if (DIP_UNLIKELY(f->malformed))
		return dip_make_result(x, DIP_DROP, f->malformed, 0);
	if (DIP_UNLIKELY(x->vip->flags & DIP_VIP_FRONT) && dip_is_flooded(x, f))
		return dip_make_result(x, DIP_DROP, DIP_R_OVERHEARD, 0);
	if (DIP_UNLIKELY(f->flags & DIP_F_LATER))
		return dip_steer_later(x, f);
	if (DIP_LIKELY(f->proto == DIP_PROTO_TCP || f->proto == DIP_PROTO_UDP))
		return dip_steer_port(x, f);
	if (f->flags & DIP_F_ND)
		return dip_make_result(x, DIP_ACCEPT, DIP_R_NEIGHBOUR, x->self);
	if (f->flags & DIP_F_ICMP)
		return dip_steer_home(x, f, dip_home_hash_addr(f->family, &f->raddr), DIP_R_ICMP_HOME,
				      DIP_R_ICMP_NOT_HOME, 0);
	if (f->proto == DIP_PROTO_PROBE)
		return dip_make_result(x, DIP_DROP, DIP_R_PROBE, 0);
	return dip_steer_home(x, f, dip_home_hash(f->proto, 0), DIP_R_PROTO_HOME, DIP_R_PROTO_NOT_HOME, 0);
}

/* Steer an incoming packet. `now` is the current jiffies64. */
DIP_INLINE struct dip_result dip_steer(const struct dip_tables *t, const struct dip_flow *f, __u64 now)
{
	struct dip_ctx x = {t, t->conf, (const struct dip_vip *)0, 0, (__u16)t->conf->self, now};

	if (DIP_UNLIKELY(!(f->flags & DIP_F_ADDR)))
		return dip_make_result(&x, DIP_PASS, f->malformed, 0);
	x.vip = dip_vip_find(t, f->family, &f->laddr);
	if (!x.vip)
		return dip_make_result(&x, DIP_PASS, DIP_R_NOT_VIP, 0);
	x.index = x.vip->index & (DIP_VIPS_MAX - 1);
	return dip_decide(&x, f);
}

/*
 * Convert an ingress verdict into the verdict for an outgoing packet from a VIP. The packet may leave only
 * if this node would accept or queue the reply. The owner can thus finish sending while its port migrates.
 */
DIP_INLINE struct dip_result dip_outward(struct dip_result r)
{
	if (r.verdict == DIP_HOLD || r.verdict == DIP_LOOK || r.reason == DIP_R_GROUP_FORMER)
		r.verdict = DIP_ACCEPT;
	else if (r.verdict == DIP_FORWARD)
		r.verdict = DIP_DROP;
	return r;
}

DIP_INLINE struct dip_result dip_egress(const struct dip_tables *t, const struct dip_flow *f, __u64 now)
{
	return dip_outward(dip_steer(t, f, now));
}

/*
 * A packet released from the hold queue is steered again, with DIP_F_QUEUED set and DIP_LOOK resolved.
 * Returns 1 if it must be dropped because it belongs to another node, which has its own copy, and no local
 * socket would match it.
 */
DIP_INLINE int dip_owned_elsewhere(struct dip_result r)
{
	return r.reason == DIP_R_REMOTE || r.reason == DIP_R_GROUP_ELSEWHERE || r.reason == DIP_R_GROUP_ASKS;
}

/*
 * For sk_lookup: return 1 if this flow may be delivered to a local socket, 2 if only to a socket that has
 * sent from this port, and 0 otherwise, which includes every TCP pair with a flow exception. The lease is not
 * checked, because packets from the network were already steered and packets of local clients never left the node.
 */
DIP_INLINE int dip_local(const struct dip_tables *t, const struct dip_flow *f, __u32 vip)
{
	__u32 udp = f->proto == DIP_PROTO_UDP;
	__u16 self = (__u16)t->conf->self;
	struct dip_slot s = dip_slot_find(t, vip, udp, DIP_NTOH16(f->lport));
	struct dip_way w = {.addr = 0};

	/*
	 * A TCP exception is for an existing socket, which needs no lookup. Its packets bypass the hold, so the
	 * listener of a migrating server must not accept a new connection with the same address pair.
	 */
	if ((s.flags & DIP_SLOT_EXCEPTIONS) && dip_flow_find(t, f, vip, udp, &w) &&
	    (w.state & DIP_WAY_STATE) == DIP_FLOW_NODE)
		return udp && w.node == self;
	if (s.state == DIP_SLOT_OWNED && s.flags & DIP_SLOT_LEASED)
		return s.owner == self && udp ? 2 : 0;
	if (s.state == DIP_SLOT_OWNED || s.state == DIP_SLOT_GROUP)
		return s.owner == self;
	return s.state == DIP_SLOT_HOLD && (s.owner == self || s.next == self);
}

#endif /* SSI_DIP_STEER_H */
