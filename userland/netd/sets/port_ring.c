// SPDX-License-Identifier: GPL-2.0
#include "port_ring.h"

#include <string.h>

#include <ssi/dip_steer.h>

/* What each member shall have, in shares, and has or is about to have. */
struct quotas {
	unsigned int want[RING_MEMBERS], has[RING_MEMBERS];
};

void ring_begin(struct port_ring *r)
{
	memset(r->first, RING_NOBODY, sizeof(r->first));
	memset(r->also, RING_NOBODY, sizeof(r->also));
	memset(r->next, RING_NOBODY, sizeof(r->next));
}

int ring_place(const struct port_ring *r, uint32_t member)
{
	for (int i = 0; member && i < RING_MEMBERS; i++)
		if (r->member[i] == member)
			return i;
	return -1;
}

unsigned int ring_has(const struct port_ring *r, int place)
{
	unsigned int n = 0;

	for (int i = 0; i < RING_SHARES; i++)
		n += r->next[i] == place;
	return n;
}

/* ---- stand-ins -------------------------------------------------------------------------- */

/* About -log2(x / 2^32), in 1/65536. In integers, for all nodes must come to the same. */
static uint64_t rarity(uint32_t x)
{
	int zeros = __builtin_clz(x | 1);

	return ((uint64_t)(zeros + 1) << 16) - ((x << zeros) >> 15 & 0xffff);
}

/* By weighted rendezvous hashing: few shares get another one when the members change. */
uint8_t ring_stand_in(const struct port_ring *r, int share)
{
	uint8_t best = RING_NOBODY;
	uint64_t least = 0;

	for (int i = 0; i < RING_MEMBERS; i++) {
		uint64_t lot;

		if (!r->weight[i] || i == r->first[share])
			continue;
		lot = rarity(
			(uint32_t)dip_hash64(r->seed + ((uint64_t)r->member[i] << 32) + (uint64_t)share));
		if (best == RING_NOBODY || lot * r->weight[best] < least * r->weight[i]) {
			best = (uint8_t)i;
			least = lot;
		}
	}
	return best;
}

bool ring_stood_in(struct port_ring *r, int place, uint32_t others)
{
	bool news = false;

	for (int i = 0; i < RING_SHARES && others; i++) {
		if (r->first[i] == RING_NOBODY || !(others & 1u << r->first[i]) || r->may[i] & 1u << place ||
		    ring_stand_in(r, i) != place)
			continue;
		r->may[i] |= 1u << place;
		news = true;
	}
	return news;
}

/* What a stand-in took is not in the ring at once: it is remembered where it stands in no more for the same one. */
static void keep_stand_ins(struct port_ring *r, const struct port_ring *was)
{
	bool weighed = memcmp(r->weight, was->weight, sizeof(r->weight));

	for (int i = 0; i < RING_SHARES; i++) {
		uint8_t first = was->first[i], old;
		bool same = first == r->first[i] &&
			    (first == RING_NOBODY || r->member[first] == was->member[first]);

		if (same && !weighed)
			continue;
		old = ring_stand_in(was, i);
		if (old != RING_NOBODY && r->member[old] == was->member[old] &&
		    (!same || ring_stand_in(r, i) != old))
			r->may[i] |= 1u << old;
	}
}

/* ---- who is there ----------------------------------------------------------------------- */

static void leave(struct port_ring *r, int place)
{
	r->member[place] = r->node[place] = r->weight[place] = 0;
	for (int i = 0; i < RING_SHARES; i++) {
		r->may[i] &= ~(1u << place);
		if (r->first[i] == place)
			r->first[i] = r->next[i] == place ? RING_NOBODY : r->next[i];
		if (r->next[i] == place)
			r->next[i] = r->first[i];
		if (r->also[i] == place)
			r->also[i] = r->first[i];
	}
}

bool ring_takes(const struct port_ring *r, int place)
{
	for (int i = 0; i < RING_SHARES; i++)
		if (r->first[i] == place || r->next[i] == place || r->also[i] == place)
			return true;
	return false;
}

static const struct ring_member *find(const struct ring_member *members, size_t n, uint16_t member)
{
	for (size_t i = 0; i < n; i++)
		if (members[i].member == member)
			return &members[i];
	return NULL;
}

static void come_and_go(struct port_ring *r, const struct ring_member *members, size_t n)
{
	for (int i = 0; i < RING_MEMBERS; i++) {
		const struct ring_member *m = find(members, n, r->member[i]);

		/* It says itself when its last connection is over, see ring_forget(). */
		if (r->member[i] &&
		    (!m || (m->ends && !r->weight[i] && !ring_takes(r, i) && !ring_lingers(r, i))))
			leave(r, i);
		else if (m)
			r->node[i] = m->node;
	}
	for (size_t i = 0; i < n; i++) {
		int place = 0;

		if (members[i].ends || ring_place(r, members[i].member) >= 0)
			continue;
		while (place < RING_MEMBERS && r->member[place])
			place++;
		if (place == RING_MEMBERS)
			return;
		r->member[place] = members[i].member;
		r->node[place] = members[i].node;
	}
}

/* ---- who gets how much -------------------------------------------------------------------- */

/* Without any weight all are equal: somebody has to answer. The sum. */
static uint64_t weigh(struct port_ring *r, const struct ring_member *members, size_t n)
{
	uint64_t all = 0;

	memset(r->weight, 0, sizeof(r->weight));
	for (int equal = 0; equal < 2 && !all; equal++) {
		for (size_t i = 0; i < n; i++) {
			int place = members[i].ends ? -1 : ring_place(r, members[i].member);

			if (place >= 0)
				all += r->weight[place] = equal ? 1 : members[i].weight;
		}
	}
	return all;
}

/* By largest remainder. */
static void share_out(struct port_ring *r, const struct ring_member *members, size_t n, struct quotas *q)
{
	uint64_t rest[RING_MEMBERS], all = weigh(r, members, n);
	unsigned int left = all ? RING_SHARES : 0;

	for (int i = 0; i < RING_MEMBERS && all; i++) {
		q->want[i] = (unsigned int)((uint64_t)r->weight[i] * RING_SHARES / all);
		rest[i] = (uint64_t)r->weight[i] * RING_SHARES % all;
		left -= q->want[i];
	}
	for (; left; left--) {
		int most = 0;

		for (int i = 1; i < RING_MEMBERS; i++)
			if (rest[i] > rest[most])
				most = i;
		q->want[most]++;
		rest[most] = 0;
	}
}

/* Who gets a share: somebody with too few; rather one that may have connections there anyway, else who lacks most. */
static int heir(const struct quotas *q, uint32_t may)
{
	int best = -1;
	bool known = false;

	for (int i = 0; i < RING_MEMBERS; i++) {
		bool has = may & 1u << i;

		if (q->has[i] >= q->want[i] || (known && !has))
			continue;
		if (best < 0 || (has && !known) || q->want[i] - q->has[i] > q->want[best] - q->has[best])
			best = i;
		known |= has;
	}
	return best;
}

static void give(struct port_ring *r, struct quotas *q, int share, int to)
{
	uint8_t from = r->next[share];

	if (from != RING_NOBODY)
		q->has[from]--;
	q->has[to]++;
	r->next[share] = (uint8_t)to;
	r->may[share] |= 1u << to;
	if (r->first[share] ==
	    RING_NOBODY) /* of a node that is dead: nobody else takes a client for its own */
		r->first[share] = r->also[share] = (uint8_t)to;
}

bool ring_balance(struct port_ring *r, const struct ring_member *members, size_t n)
{
	struct port_ring was = *r;
	struct quotas q = {};

	come_and_go(r, members, n);
	share_out(r, members, n, &q);
	keep_stand_ins(r, &was);
	for (int i = 0; i < RING_SHARES; i++)
		if (r->next[i] != RING_NOBODY)
			q.has[r->next[i]]++;
	/* What is nobody's; then what goes back to where it was; then the rest that is too much. */
	for (int pass = 0; pass < 3; pass++) {
		for (int i = 0; i < RING_SHARES; i++) {
			uint8_t from = r->next[i];
			bool surplus = from != RING_NOBODY && q.has[from] > q.want[from];
			int to = (pass ? surplus : from == RING_NOBODY) ? heir(&q, r->may[i]) : -1;

			if (to >= 0 && (pass != 1 || r->may[i] & 1u << to))
				give(r, &q, i, to);
		}
	}
	return memcmp(r, &was, sizeof(was)) != 0;
}

/* ---- step by step ---------------------------------------------------------------------------- */

bool ring_settled(const struct port_ring *r)
{
	return !memcmp(r->next, r->first, sizeof(r->next)) && !memcmp(r->also, r->first, sizeof(r->also));
}

bool ring_settle(struct port_ring *r)
{
	struct port_ring was = *r;

	memcpy(r->also, r->first, sizeof(r->also));
	memcpy(r->first, r->next, sizeof(r->first));
	keep_stand_ins(r, &was);
	return !ring_settled(&was);
}

static bool lingers(const struct port_ring *r, int place, int share)
{
	return r->may[share] & 1u << place && r->first[share] != place && r->also[share] != place &&
	       r->next[share] != place;
}

bool ring_lingers(const struct port_ring *r, int place)
{
	for (int i = 0; i < RING_SHARES; i++)
		if (lingers(r, place, i))
			return true;
	return false;
}

bool ring_forget(struct port_ring *r, int place, const bool has[RING_SHARES])
{
	bool any = false;

	for (int i = 0; i < RING_SHARES; i++) {
		if (has[i] || !lingers(r, place, i))
			continue;
		r->may[i] &= ~(1u << place);
		any = true;
	}
	return any;
}

/* ---- in the table of a node ---------------------------------------------------------------------- */

/* A node looks for sockets once, however many members it has had: the first that has not ended stands for all. */
static uint8_t one_for_node(const struct ring_view *view, int place)
{
	int best = place;

	for (int i = RING_MEMBERS - 1; i >= 0 && view->node[place]; i--)
		if (view->node[i] == view->node[place] &&
		    (view->claimed & 1u << i || !(view->claimed & 1u << best)))
			best = i;
	return (uint8_t)best;
}

/* Others, too, know who stands in: behind a front they pass the packets on to it. */
static void show_stand_in(struct port_ring *r, const struct ring_view *view, int share)
{
	uint8_t stand_in = ring_stand_in(r, share);

	if (stand_in == RING_NOBODY || (stand_in == view->place && !view->stands_in))
		return;
	r->also[share] = stand_in;
	r->may[share] |= 1u << stand_in;
}

int ring_table(const struct port_ring *ring, const struct ring_view *view, struct dip_group *out)
{
	struct port_ring r = *ring;
	uint8_t one[RING_MEMBERS];

	*out = (struct dip_group){.seed = r.seed, .silent = view->silent, .stood_in = view->stood_in};
	memcpy(out->node, view->node, sizeof(out->node));
	for (int i = 0; i < RING_MEMBERS; i++)
		one[i] = one_for_node(view, i);
	if (view->place >= 0)
		ring_stood_in(&r, view->place, view->stood_in);
	for (int i = 0; i < RING_SHARES; i++) {
		struct dip_share *s = &out->share[i];

		if (r.first[i] == RING_NOBODY)
			continue;
		if (view->silent & 1u << r.first[i])
			show_stand_in(&r, view, i);
		s->first = one[r.first[i] % RING_MEMBERS];
		s->also = one[r.also[i] % RING_MEMBERS];
		for (uint32_t may = r.may[i]; may; may &= may - 1)
			s->may |= 1u << one[__builtin_ctz(may)];
	}
	return view->place < 0 ? -1 : one[view->place];
}
