// SPDX-License-Identifier: GPL-2.0
/* Assigns the hash buckets of a load-balanced port to its backends; see port_ring.h. */
#include "port_ring.h"

#include <string.h>

#include <ssi/dip_steer.h>

/* Number of buckets that each backend should have, and that it has or is about to get. */
struct quotas {
	unsigned int want[RING_MEMBERS], has[RING_MEMBERS];
};

void port_ring_init(struct port_ring *r)
{
	memset(r->first, RING_NOBODY, sizeof(r->first));
	memset(r->also, RING_NOBODY, sizeof(r->also));
	memset(r->next, RING_NOBODY, sizeof(r->next));
}

int port_ring_find_backend_slot(const struct port_ring *r, uint32_t member)
{
	for (int i = 0; member && i < RING_MEMBERS; i++)
		if (r->member[i] == member)
			return i;
	return -1;
}

unsigned int port_ring_count_backend_buckets(const struct port_ring *r, int place)
{
	unsigned int n = 0;

	for (int i = 0; i < RING_SHARES; i++)
		n += r->next[i] == place;
	return n;
}

/* ---- backup backends ---- */

/* Approximates -log2(x / 2^32) in units of 1/65536. Uses integers so that all nodes get the same result. */
static uint64_t neg_log2(uint32_t x)
{
	int zeros = __builtin_clz(x | 1);

	return ((uint64_t)(zeros + 1) << 16) - ((x << zeros) >> 15 & 0xffff);
}

/* Uses weighted rendezvous hashing, so that few buckets change their backup when the backends change. */
uint8_t port_ring_bucket_backup_slot(const struct port_ring *r, int share)
{
	uint8_t best = RING_NOBODY;
	uint64_t least = 0;

	for (int i = 0; i < RING_MEMBERS; i++) {
		uint64_t lot;

		if (!r->weight[i] || i == r->first[share])
			continue;
		lot = neg_log2(
			(uint32_t)dip_hash64(r->seed + ((uint64_t)r->member[i] << 32) + (uint64_t)share));
		if (best == RING_NOBODY || lot * r->weight[best] < least * r->weight[i]) {
			best = (uint8_t)i;
			least = lot;
		}
	}
	return best;
}

bool port_ring_mark_backup_may_have_conns(struct port_ring *r, int place, uint32_t others)
{
	bool news = false;

	for (int i = 0; i < RING_SHARES && others; i++) {
		if (r->first[i] == RING_NOBODY || !(others & 1u << r->first[i]) || r->may[i] & 1u << place ||
		    port_ring_bucket_backup_slot(r, i) != place)
			continue;
		r->may[i] |= 1u << place;
		news = true;
	}
	return news;
}

/*
 * Connections accepted by a backup are not recorded in the ring immediately. When a bucket's primary or
 * backup changes, mark the old backup as possibly having connections.
 */
static void mark_old_backups(struct port_ring *r, const struct port_ring *was)
{
	bool weighed = memcmp(r->weight, was->weight, sizeof(r->weight));

	for (int i = 0; i < RING_SHARES; i++) {
		uint8_t first = was->first[i], old;
		bool same = first == r->first[i] &&
			    (first == RING_NOBODY || r->member[first] == was->member[first]);

		if (same && !weighed)
			continue;
		old = port_ring_bucket_backup_slot(was, i);
		if (old != RING_NOBODY && r->member[old] == was->member[old] &&
		    (!same || port_ring_bucket_backup_slot(r, i) != old))
			r->may[i] |= 1u << old;
	}
}

/* ---- adding and removing backends ---- */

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

bool port_ring_backend_has_buckets(const struct port_ring *r, int place)
{
	for (int i = 0; i < RING_SHARES; i++)
		if (r->first[i] == place || r->next[i] == place || r->also[i] == place)
			return true;
	return false;
}

static const struct port_ring_backend *find(const struct port_ring_backend *members, size_t n,
					    uint16_t member)
{
	for (size_t i = 0; i < n; i++)
		if (members[i].member == member)
			return &members[i];
	return nullptr;
}

static void update_members(struct port_ring *r, const struct port_ring_backend *members, size_t n)
{
	for (int i = 0; i < RING_MEMBERS; i++) {
		const struct port_ring_backend *m = find(members, n, r->member[i]);

		/* A backend reports the end of its last connection itself, see port_ring_clear_drained_buckets(). */
		if (r->member[i] &&
		    (!m || (m->ends && !r->weight[i] && !port_ring_backend_has_buckets(r, i) &&
			    !port_ring_backend_is_draining(r, i))))
			leave(r, i);
		else if (m)
			r->node[i] = m->node;
	}
	for (size_t i = 0; i < n; i++) {
		int place = 0;

		if (members[i].ends || port_ring_find_backend_slot(r, members[i].member) >= 0)
			continue;
		while (place < RING_MEMBERS && r->member[place])
			place++;
		if (place == RING_MEMBERS)
			return;
		r->member[place] = members[i].member;
		r->node[place] = members[i].node;
	}
}

/* ---- bucket assignment ---- */

/* Set the weights and return their sum. If all are 0, use equal weights, because some backend must answer. */
static uint64_t set_weights(struct port_ring *r, const struct port_ring_backend *members, size_t n)
{
	uint64_t all = 0;

	memset(r->weight, 0, sizeof(r->weight));
	for (int equal = 0; equal < 2 && !all; equal++) {
		for (size_t i = 0; i < n; i++) {
			int place = members[i].ends ? -1 : port_ring_find_backend_slot(r, members[i].member);

			if (place >= 0)
				all += r->weight[place] = equal ? 1 : members[i].weight;
		}
	}
	return all;
}

/* Compute the quotas by the largest remainder method. */
static void compute_quotas(struct port_ring *r, const struct port_ring_backend *members, size_t n,
			   struct quotas *q)
{
	uint64_t rest[RING_MEMBERS], all = set_weights(r, members, n);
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

/*
 * Choose a backend below its quota for a bucket. Prefer one that may already have connections in it, then
 * the one furthest below its quota.
 */
static int pick_backend(const struct quotas *q, uint32_t may)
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

static void assign_bucket(struct port_ring *r, struct quotas *q, int share, int to)
{
	uint8_t from = r->next[share];

	if (from != RING_NOBODY)
		q->has[from]--;
	q->has[to]++;
	r->next[share] = (uint8_t)to;
	r->may[share] |= 1u << to;
	if (r->first[share] ==
	    RING_NOBODY) /* unowned, so no other backend accepts its clients: assign at once */
		r->first[share] = r->also[share] = (uint8_t)to;
}

bool port_ring_rebalance(struct port_ring *r, const struct port_ring_backend *members, size_t n)
{
	struct port_ring was = *r;
	struct quotas q = {};

	update_members(r, members, n);
	compute_quotas(r, members, n, &q);
	mark_old_backups(r, &was);
	for (int i = 0; i < RING_SHARES; i++)
		if (r->next[i] != RING_NOBODY)
			q.has[r->next[i]]++;
	/*
	 * Assign unowned buckets first, then surplus buckets that can return to a former backend, then the
	 * remaining surplus.
	 */
	for (int pass = 0; pass < 3; pass++) {
		for (int i = 0; i < RING_SHARES; i++) {
			uint8_t from = r->next[i];
			bool surplus = from != RING_NOBODY && q.has[from] > q.want[from];
			int to = (pass ? surplus : from == RING_NOBODY) ? pick_backend(&q, r->may[i]) : -1;

			if (to >= 0 && (pass != 1 || r->may[i] & 1u << to))
				assign_bucket(r, &q, i, to);
		}
	}
	return memcmp(r, &was, sizeof(was)) != 0;
}

/* ---- stepwise handover ---- */

bool port_ring_rebalance_is_done(const struct port_ring *r)
{
	return !memcmp(r->next, r->first, sizeof(r->next)) && !memcmp(r->also, r->first, sizeof(r->also));
}

bool port_ring_advance_rebalance(struct port_ring *r)
{
	struct port_ring was = *r;

	if (r->port.flags & PORT_DEFERS) {
		r->port.flags &= ~PORT_DEFERS;
		return true;
	}
	memcpy(r->also, r->first, sizeof(r->also));
	memcpy(r->first, r->next, sizeof(r->first));
	if (memcmp(r->also, r->first, sizeof(r->also)))
		r->port.flags |= PORT_DEFERS;
	mark_old_backups(r, &was);
	return !port_ring_rebalance_is_done(&was);
}

static bool lingers(const struct port_ring *r, int place, int share)
{
	return r->may[share] & 1u << place && r->first[share] != place && r->also[share] != place &&
	       r->next[share] != place;
}

bool port_ring_backend_is_draining(const struct port_ring *r, int place)
{
	for (int i = 0; i < RING_SHARES; i++)
		if (lingers(r, place, i))
			return true;
	return false;
}

bool port_ring_clear_drained_buckets(struct port_ring *r, int place, const bool has[RING_SHARES])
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

/* ---- the data path table ---- */

/*
 * A node does one socket lookup however many backends it hosts, so its first backend with a claim
 * represents all of them.
 */
static uint8_t node_representative(const struct port_ring_local_state *view, int place)
{
	int best = place;

	for (int i = RING_MEMBERS - 1; i >= 0 && view->node[place]; i--)
		if (view->node[i] == view->node[place] &&
		    (view->claimed & 1u << i || !(view->claimed & 1u << best)))
			best = i;
	return (uint8_t)best;
}

/*
 * Every node enters the backup in its table, because in director mode it must forward packets to the
 * backup.
 */
static void activate_backup(struct port_ring *r, const struct port_ring_local_state *view, int share)
{
	uint8_t stand_in = port_ring_bucket_backup_slot(r, share);

	if (stand_in == RING_NOBODY || (stand_in == view->place && !view->stands_in))
		return;
	r->also[share] = stand_in;
	r->may[share] |= 1u << stand_in;
}

int port_ring_build_datapath_table(const struct port_ring *ring, const struct port_ring_local_state *view,
				   struct dip_group *out)
{
	struct port_ring r = *ring;
	uint8_t one[RING_MEMBERS];

	*out = (struct dip_group){.seed = r.seed, .silent = view->silent, .stood_in = view->stood_in};
	memcpy(out->node, view->node, sizeof(out->node));
	for (int i = 0; i < RING_MEMBERS; i++)
		one[i] = node_representative(view, i);
	if (view->place >= 0)
		port_ring_mark_backup_may_have_conns(&r, view->place, view->stood_in);
	for (int i = 0; i < RING_SHARES; i++) {
		struct dip_share *s = &out->share[i];

		if (r.first[i] == RING_NOBODY)
			continue;
		if (view->silent & 1u << r.first[i])
			activate_backup(&r, view, i);
		s->first = one[r.first[i] % RING_MEMBERS];
		s->also = one[r.also[i] % RING_MEMBERS];
		s->defers = r.port.flags & PORT_DEFERS && s->first != s->also &&
			    !(view->silent & (1u << r.first[i] | 1u << r.also[i]));
		for (uint32_t may = r.may[i]; may; may &= may - 1)
			s->may |= 1u << one[__builtin_ctz(may)];
	}
	return view->place < 0 ? -1 : one[view->place];
}
