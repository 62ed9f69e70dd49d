// SPDX-License-Identifier: GPL-2.0
/* Leases and returns blocks in the replicated table `blocks`. */
#include "ephemeral_int.h"

#include <stdlib.h>

#include "userland/lib/util/clock.h"

#define APPLIED_MS 5000

static void committed(void *arg, const struct kddm_result *res)
{
	struct ephemeral_ports *s = arg;

	s->submitting = false;
	if (!s->stopped && !res->status)
		ephemeral_schedule_check(s);
	ephemeral_put(s);
}

static void submit(struct ephemeral_ports *s, struct kddm_batch *b, unsigned int n)
{
	if (!n) {
		kddm_batch_free(b);
		return;
	}
	s->submitting = true;
	s->refs++;
	kddm_submit(b, committed, s);
}

/* Leases up to `most` free blocks among the `len` blocks starting at `at`. */
static unsigned int lease_run(struct ephemeral_ports *s, struct kddm_batch *b, unsigned int at,
			      unsigned int len, unsigned int most, bool taken[BLOCKS])
{
	struct block_value v = {
		.node = (uint16_t)self_of(s), .flags = BLOCK_GIVES, .since_ms = realtime_ms()};
	unsigned int n = 0;

	for (unsigned int i = at; i < at + len && n < most; i++) {
		struct block_key k = {.number = i};

		if (i < first_of(s) || i >= end_of(s) || s->dp->lessee[i] || taken[i])
			continue;
		if (kddm_grab_object(b, s->dp->netd->sets.blocks, &k, sizeof(k), &v, sizeof(v), KDDM_ABSENT,
				     self_of(s)))
			break;
		taken[i] = true;
		n++;
	}
	return n;
}

void ephemeral_lease(struct ephemeral_ports *s, unsigned int more)
{
	unsigned int len = ephemeral_block_len(s), begin = first_of(s) / len,
		     places = (end_of(s) + len - 1) / len - begin;
	unsigned int start = arc4random_uniform(places), stride = places / (more / len + 1) ?: 1, n = 0;
	struct kddm_batch *b = kddm_batch_new(s->dp->netd->kddm, false);
	bool taken[BLOCKS] = {};

	if (!b)
		return;
	for (unsigned int round = 0; round < stride; round++)
		for (unsigned int i = round; i < places && n < more; i += stride)
			n += lease_run(s, b, (begin + (start + i) % places) * len, len, more - n, taken);
	s->exhausted = !n;
	submit(s, b, n);
}

static void on_leases_applied(void *arg, int status)
{
	struct ephemeral_ports *s = arg;

	s->waiting = false;
	for (unsigned int i = 0; i < BLOCKS && !s->stopped && !status; i++) {
		struct block_key k = {.number = i};
		const struct kddm_object *obj = kddm_find(s->dp->netd->sets.blocks, &k, sizeof(k));

		if (s->state[i] == LEASED && obj && obj->version <= s->known)
			s->state[i] = OURS;
	}
	if (!s->stopped && !status)
		ephemeral_ports_apply(s->dp);
	ephemeral_put(s);
}

void ephemeral_wait_applied(struct ephemeral_ports *s)
{
	bool any = false;

	for (unsigned int i = 0; i < BLOCKS; i++)
		any |= s->state[i] == LEASED;
	if (!any || s->waiting || s->submitting)
		return;
	s->waiting = true;
	s->known = s->version;
	s->refs++;
	kddm_wait_applied(s->dp->netd->kddm, s->version, NULL, 0, APPLIED_MS, on_leases_applied, s);
}

static bool outside(const struct ephemeral_ports *s, unsigned int block)
{
	return block < first_of(s) || block >= end_of(s);
}

void ephemeral_return(struct ephemeral_ports *s, bool all)
{
	struct kddm_batch *b = kddm_batch_new(s->dp->netd->kddm, false);
	unsigned int n = 0;

	for (unsigned int i = 0; i < BLOCKS && b; i++) {
		struct block_key k = {.number = i};
		const struct kddm_object *obj;

		if (s->state[i] == NONE || (!all && (s->state[i] != LEAVING || ephemeral_in_use(s, i))))
			continue;
		obj = kddm_find(s->dp->netd->sets.blocks, &k, sizeof(k));
		n += obj && !kddm_remove(b, s->dp->netd->sets.blocks, &k, sizeof(k), obj->version);
	}
	if (b)
		submit(s, b, n);
}

/* Finds the block that is likely to be free first. Returns BLOCKS if there is none. */
static unsigned int least_used(const struct ephemeral_ports *s)
{
	unsigned int best = BLOCKS;

	for (unsigned int i = first_of(s); i < end_of(s); i++)
		if (s->state[i] == OURS &&
		    (best == BLOCKS || ephemeral_in_use(s, i) < ephemeral_in_use(s, best)))
			best = i;
	return best;
}

/* Marks `surplus` blocks of the range, and all blocks outside it, as LEAVING. */
static void choose_leaving(struct ephemeral_ports *s, unsigned int surplus)
{
	unsigned int leaving = ephemeral_in_state(s, LEAVING), block;

	for (unsigned int i = 0; i < BLOCKS; i++) {
		if (s->state[i] == OURS && outside(s, i))
			s->state[i] = LEAVING;
		else if (s->state[i] == LEAVING && !outside(s, i) && !surplus)
			s->state[i] = OURS;
		else
			continue;
		s->stale = true;
	}
	/*
	 * Connections on LEAVING blocks may never close, so also offer blocks that are unused now. Repeated
	 * passes could then offer every block, so keep one for this node's own connections.
	 */
	for (unsigned int n = 0; n < surplus && (block = least_used(s)) != BLOCKS; n++) {
		if ((leaving++ >= surplus && ephemeral_in_use(s, block)) || ephemeral_in_state(s, OURS) == 1)
			break;
		s->state[block] = LEAVING;
		s->stale = true;
	}
}

void ephemeral_shrink(struct ephemeral_ports *s, unsigned int surplus)
{
	bool any = surplus;

	for (unsigned int i = 0; i < BLOCKS; i++)
		any |= s->state[i] == LEAVING || (s->state[i] == OURS && outside(s, i));
	if (!any || (!s->counted && (uv_hrtime() < s->count_at_ns || ephemeral_count(s))))
		return;
	ephemeral_return(s, false);
	if (!s->submitting)
		choose_leaving(s, surplus);
}

void ephemeral_upgrade_flags(struct ephemeral_ports *s)
{
	struct kddm_batch *b = kddm_batch_new(s->dp->netd->kddm, false);
	const struct kddm_object *obj;
	unsigned int n = 0;

	s->old = false;
	kddm_for_each(s->dp->netd->sets.blocks, obj)
	{
		struct block_value v;

		object_read(obj, &v, sizeof(v));
		if (!b || obj->owner != self_of(s) || v.flags & BLOCK_GIVES)
			continue;
		v.flags |= BLOCK_GIVES;
		n += !kddm_put(b, s->dp->netd->sets.blocks, obj->key, obj->key_len, &v, sizeof(v),
			       obj->version);
	}
	if (b)
		submit(s, b, n);
}
