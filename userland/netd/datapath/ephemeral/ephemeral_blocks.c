// SPDX-License-Identifier: GPL-2.0
/* Leases and returns blocks in the replicated table `blocks`. */
#include "ephemeral_int.h"

#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/clock.h"
#include "userland/netd/tables/records/suspended_table.h"

#define APPLIED_MS 5000

static void committed(void *arg, const struct kddm_batch_result *res)
{
	struct ephemeral_ports *s = arg;

	s->submitting = false;
	if (!s->stopped && !res->status)
		ephemeral_schedule_reservation_update(s);
	ephemeral_ports_unref(s);
}

static void submit(struct ephemeral_ports *s, struct kddm_batch *b, unsigned int n)
{
	if (!n) {
		kddm_batch_free(b);
		return;
	}
	s->submitting = true;
	s->refs++;
	kddm_batch_submit(b, committed, s);
}

/* Leases up to `most` free blocks among the `len` blocks starting at `at`. */
static unsigned int lease_run(struct ephemeral_ports *s, struct kddm_batch *b, unsigned int at,
			      unsigned int len, unsigned int most, bool taken[BLOCKS])
{
	/* COMPAT(0.6): without BLOCK_GIVES, such a node lets no server bind a port of the block. */
	struct ephemeral_port_block_lease v = {.node = (uint16_t)ephemeral_own_node_number(s),
					       .flags = BLOCK_GIVES,
					       .since_ms = realtime_ms()};
	unsigned int n = 0;

	for (unsigned int i = at; i < at + len && n < most; i++) {
		struct ephemeral_port_block_key k = {.number = i};

		if (i < ephemeral_range_first_block(s) || i >= ephemeral_range_end_block(s) ||
		    s->dp->lessee[i] || taken[i])
			continue;
		if (kddm_put_and_take_ownership(b, s->dp->netd->sets.blocks, &k, sizeof(k), &v, sizeof(v),
						KDDM_ABSENT, ephemeral_own_node_number(s)))
			break;
		taken[i] = true;
		n++;
	}
	return n;
}

/* The connections of suspended applications lose their ports only if no other block is free. */
static void skip_reserved(struct ephemeral_ports *s, bool taken[BLOCKS])
{
	struct ephemeral_port_block_key k = {ephemeral_range_first_block(s)};
	bool has_others = false;

	for (; k.number < ephemeral_range_end_block(s); k.number++) {
		taken[k.number] = suspended_node(&s->dp->netd->sets, OBJECT_BLOCKS, &k, sizeof(k));
		has_others |= !taken[k.number] && !s->dp->lessee[k.number];
	}
	if (!has_others)
		memset(taken, 0, BLOCKS * sizeof(*taken));
}

void ephemeral_lease_more_blocks(struct ephemeral_ports *s, unsigned int more)
{
	unsigned int len = ephemeral_blocks_per_lease(s), begin = ephemeral_range_first_block(s) / len,
		     places = (ephemeral_range_end_block(s) + len - 1) / len - begin;
	unsigned int start = arc4random_uniform(places), stride = places / (more / len + 1) ?: 1, n = 0;
	struct kddm_batch *b = kddm_batch_new(s->dp->netd->kddm, false);
	bool taken[BLOCKS] = {};

	skip_reserved(s, taken);
	for (unsigned int offset = 0; offset < stride; offset++)
		for (unsigned int i = offset; i < places && n < more; i += stride)
			n += lease_run(s, b, (begin + (start + i) % places) * len, len, more - n, taken);
	s->exhausted = !n;
	submit(s, b, n);
}

void ephemeral_use_applied_leases(struct ephemeral_ports *s)
{
	for (unsigned int i = 0; i < BLOCKS; i++) {
		struct ephemeral_port_block_key k = {.number = i};
		const struct kddm_object *obj = kddm_find_object(s->dp->netd->sets.blocks, &k, sizeof(k));

		if (s->state[i] == LEASED && obj && obj->version <= s->applied)
			s->state[i] = OURS;
	}
	ephemeral_configure_kernel(s);
}

static void on_leases_applied(void *arg, int status)
{
	struct ephemeral_ports *s = arg;

	s->waiting = false;
	if (!s->stopped && !status) {
		s->applied = s->known;
		s->ask_at_ms = uv_now(s->soon.loop);
		ephemeral_ask_for_loopback_ports(s);
	}
	ephemeral_ports_unref(s);
}

void ephemeral_start_wait_peers_applied_leases(struct ephemeral_ports *s)
{
	const struct kddm_object *obj;
	uint64_t version = 0;

	if (s->waiting || s->submitting)
		return;
	kddm_for_each(s->dp->netd->sets.blocks, obj)
	{
		const struct ephemeral_port_block_key *k = obj->key;

		if (s->state[k->number] == LEASED && obj->version > version)
			version = obj->version;
	}
	if (!version)
		return;
	s->waiting = true;
	s->known = version;
	s->refs++;
	kddm_wait_applied_on_nodes(s->dp->netd->kddm, version, nullptr, 0, APPLIED_MS, on_leases_applied, s);
}

static bool outside(const struct ephemeral_ports *s, unsigned int block)
{
	return block < ephemeral_range_first_block(s) || block >= ephemeral_range_end_block(s);
}

void ephemeral_return_blocks_to_cluster(struct ephemeral_ports *s, bool all)
{
	struct kddm_batch *b = kddm_batch_new(s->dp->netd->kddm, false);
	unsigned int n = 0;

	for (unsigned int i = 0; i < BLOCKS; i++) {
		struct ephemeral_port_block_key k = {.number = i};
		const struct kddm_object *obj;

		if (s->state[i] == NONE ||
		    (!all && (s->state[i] != LEAVING || ephemeral_count_used_ports_in_block(s, i))))
			continue;
		obj = kddm_find_object(s->dp->netd->sets.blocks, &k, sizeof(k));
		n += obj && !kddm_remove(b, s->dp->netd->sets.blocks, &k, sizeof(k), obj->version);
	}
	submit(s, b, n);
}

/* Finds the block that is likely to be free first. Returns BLOCKS if there is none. */
static unsigned int least_used(const struct ephemeral_ports *s)
{
	unsigned int best = BLOCKS;

	for (unsigned int i = ephemeral_range_first_block(s); i < ephemeral_range_end_block(s); i++)
		if (s->state[i] == OURS &&
		    (best == BLOCKS || ephemeral_count_used_ports_in_block(s, i) <
					       ephemeral_count_used_ports_in_block(s, best)))
			best = i;
	return best;
}

/* Marks `surplus` blocks of the range, and all blocks outside it, as LEAVING. */
static void choose_leaving(struct ephemeral_ports *s, unsigned int surplus)
{
	unsigned int leaving = ephemeral_count_blocks_in_state(s, LEAVING), block;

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
		if ((leaving++ >= surplus && ephemeral_count_used_ports_in_block(s, block)) ||
		    ephemeral_count_blocks_in_state(s, OURS) == 1)
			break;
		s->state[block] = LEAVING;
		s->stale = true;
	}
}

void ephemeral_drain_surplus_blocks(struct ephemeral_ports *s, unsigned int surplus)
{
	bool any = surplus;

	for (unsigned int i = 0; i < BLOCKS; i++)
		any |= s->state[i] == LEAVING || (s->state[i] == OURS && outside(s, i));
	if (!any || (!s->counted && (uv_hrtime() < s->count_at_ns || ephemeral_scan_used_ports(s))))
		return;
	ephemeral_return_blocks_to_cluster(s, false);
	if (!s->submitting)
		choose_leaving(s, surplus);
}
