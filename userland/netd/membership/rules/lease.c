// SPDX-License-Identifier: GPL-2.0
/* Lease decisions of the holder and the grantor, without I/O. lease.h describes the rules. */
#include <string.h>
#include <sys/param.h>

#include "lease.h"

#define MS 1000000ull

/* ---- holder ---- */

void lease_holder_init(struct lease_holder *h, uint64_t incarnation)
{
	memset(h, 0, sizeof(*h));
	h->incarnation = incarnation;
}

/*
 * If the lease time was raised, the current lease still expires at its original time, so use the shorter of
 * the two.
 */
bool lease_holder_renewal_is_due(const struct lease_holder *h, uint64_t now_ns, uint32_t lease_ms)
{
	if (h->lease_ms && h->lease_ms < lease_ms)
		lease_ms = h->lease_ms;
	return !h->sent_ns || now_ns - h->sent_ns >= lease_ms * MS / RENEWALS_PER_LEASE;
}

struct lease_renew_request lease_holder_build_renew_request(struct lease_holder *h, uint64_t now_ns)
{
	h->sent_ns = now_ns;
	return (struct lease_renew_request){
		.incarnation = h->incarnation, .sent_ns = now_ns, .want_ms = h->want_ms};
}

/* A grant never shortens the current lease. */
bool lease_holder_handle_grant(struct lease_holder *h, const struct lease_grant *g)
{
	uint64_t expiry = g->sent_ns + g->lease_ms * MS;

	if (g->incarnation != h->incarnation || g->sent_ns > h->sent_ns)
		return false;
	h->lease_ms = g->lease_ms;
	h->granted_ns = g->sent_ns;
	if (expiry <= h->expiry_ns)
		return false;
	h->expiry_ns = expiry;
	return true;
}

bool lease_holder_has_valid_lease(const struct lease_holder *h, uint64_t now_ns)
{
	return now_ns < h->expiry_ns;
}

/* ---- grantor ---- */

void lease_grantor_on_elected(struct lease_grantor *k, uint64_t term, uint64_t now_ns)
{
	uint64_t poll = k->poll;

	memset(k, 0, sizeof(*k));
	k->poll = poll;
	k->leading = true;
	k->term = term;
	k->tick_ns = now_ns;
}

void lease_grantor_on_resigned(struct lease_grantor *k)
{
	k->leading = false;
	k->poll_begun_ns = 0;
}

/* The leader cannot receive renewals while it is stalled, so do not count that time against any node. */
void lease_grantor_tick(struct lease_grantor *k, uint64_t now_ns)
{
	uint64_t gap = now_ns - k->tick_ns;

	k->tick_ns = now_ns;
	if (gap < LEASE_STALL_MS * MS)
		return;
	for (size_t i = 0; i <= NODES_MAX; i++)
		k->node[i].basis_ns += gap;
}

/*
 * Returns the state for the node's current incarnation. The lease of an incarnation seen for the first time
 * is counted from now, which is never earlier than the election.
 */
static struct lease_grantor_node_state *node_of(struct lease_grantor *k, const struct node_info *info,
						uint64_t now_ns)
{
	struct lease_grantor_node_state *n = &k->node[info->number];

	if (n->incarnation == info->incarnation)
		return n;
	n->basis_ns = now_ns;
	n->incarnation = info->incarnation;
	k->waiting -= n->arrived_ns != 0;
	n->arrived_ns = n->sent_ns = n->long_until_ns = n->applied = 0;
	n->want_ms = 0;
	n->doomed = false;
	/* The previous leader may have granted an extended lease just now. */
	if (info->lease_ms)
		n->long_until_ns = n->basis_ns + info->lease_ms * MS;
	return n;
}

bool lease_grantor_on_renew_request(struct lease_grantor *k, const struct node_info *info,
				    const struct lease_renew_request *r, uint64_t now_ns)
{
	struct lease_grantor_node_state *n;

	if (!k->leading || !info || info->state != NODE_UP || info->incarnation != r->incarnation)
		return false;
	n = node_of(k, info, now_ns);
	/* Ignore a renewal that was overtaken by a later one. */
	if (n->doomed || r->sent_ns <= n->sent_ns)
		return false;
	if ((r->flags & LEASE_SETTLED) && !r->want_ms)
		n->long_until_ns = 0;
	k->waiting += !n->arrived_ns;
	n->arrived_ns = now_ns;
	n->sent_ns = r->sent_ns;
	n->applied = r->applied;
	n->want_ms = r->want_ms > LEASE_MS_MAX ? LEASE_MS_MAX : r->want_ms;
	n->here = r->flags & LEASE_HERE;
	if (n->basis_ns < now_ns)
		n->basis_ns = now_ns;
	return true;
}

bool lease_grantor_start_quorum_poll(struct lease_grantor *k, const uint32_t *voters, size_t n,
				     uint32_t lease_ms, uint64_t now_ns)
{
	if (!k->leading || !n || n > LEASE_VOTERS_MAX || !k->waiting)
		return false;
	if (k->poll_begun_ns && now_ns - k->poll_begun_ns < lease_ms * MS / RENEWALS_PER_LEASE)
		return false;
	k->poll++;
	k->poll_begun_ns = now_ns;
	k->n_voters = n;
	memcpy(k->voter, voters, n * sizeof(voters[0]));
	memset(k->acked, 0, sizeof(k->acked));
	return true;
}

bool lease_grantor_on_voter_ack(struct lease_grantor *k, uint32_t voter, uint64_t poll, uint64_t term)
{
	size_t acks = 0;

	if (!k->leading || !k->poll_begun_ns || poll != k->poll || term != k->term)
		return false;
	for (size_t i = 0; i < k->n_voters; i++) {
		if (k->voter[i] == voter)
			k->acked[i] = true;
		acks += k->acked[i];
	}
	if (acks * 2 <= k->n_voters)
		return false;
	k->quorum_ns = k->poll_begun_ns;
	k->poll_begun_ns = 0;
	return true;
}

/* Returns the longest lease that the node's table entry currently allows. */
static uint32_t lease_to_give(const struct lease_grantor_node_state *n, const struct node_info *info,
			      uint32_t lease_ms)
{
	if (n->want_ms <= lease_ms || info->lease_ms < n->want_ms)
		return lease_ms;
	return n->want_ms;
}

bool lease_grantor_take_confirmed_grant(struct lease_grantor *k, const struct node_info *info,
					uint32_t lease_ms, struct lease_grant *out)
{
	struct lease_grantor_node_state *n = &k->node[info->number];
	bool live = info->state == NODE_UP && info->incarnation == n->incarnation && !n->doomed;
	uint64_t until;

	if (!n->arrived_ns || (live && n->arrived_ns > k->quorum_ns))
		return false;
	*out = (struct lease_grant){.incarnation = n->incarnation,
				    .sent_ns = n->sent_ns,
				    .lease_ms = lease_to_give(n, info, lease_ms)};
	until = n->arrived_ns + out->lease_ms * MS;
	/* Also drop a renewal from an incarnation that has ended; otherwise it would stay pending forever. */
	n->arrived_ns = 0;
	k->waiting--;
	if (live && out->lease_ms > lease_ms && until > n->long_until_ns)
		n->long_until_ns = until;
	return live;
}

/*
 * The holder enforces its lease with jiffies and CLOCK_MONOTONIC, which a time daemon can slow down by 10 %. A lease then
 * lasts a ninth longer. The rest of the margin is for the drift of the oscillators.
 */
static uint64_t margin_ns(uint64_t lease_ns)
{
	return lease_ns / 8 + 10 * MS;
}

static uint64_t latest_expiry_ns(const struct lease_grantor_node_state *n, const struct node_info *info,
				 uint32_t lease_ms)
{
	uint32_t longest = info->lease_ms > lease_ms ? info->lease_ms : lease_ms;
	uint64_t until = n->basis_ns + lease_ms * MS;

	/* An extended lease is counted from its own grant, not from each renewal. */
	if (info->lease_ms && n->long_until_ns > until)
		until = n->long_until_ns;
	return until + margin_ns(longest * MS);
}

/* If an election takes longer than this, all nodes may have been disconnected. */
static uint32_t longest_election_ms(uint32_t lease_ms)
{
	if (lease_ms <= LEASE_MS_DEFAULT)
		return MIN(lease_ms, LEASE_ELECTION_MS);
	return LEASE_ELECTION_MS + 2 * (lease_ms - LEASE_MS_DEFAULT) / ELECTIONS_PER_LEASE;
}

void lease_grantor_backdate_lease_start(struct lease_grantor *k, const struct node_info *info,
					uint64_t since_ns, uint32_t lease_ms, uint64_t now_ns)
{
	struct lease_grantor_node_state *n = node_of(k, info, now_ns);
	uint64_t spared_ns = now_ns + LEASE_GRACE_MS * MS;

	if (n->sent_ns || since_ns + longest_election_ms(lease_ms) * MS < now_ns)
		return;
	if (since_ns + lease_ms * MS < spared_ns)
		since_ns = spared_ns - lease_ms * MS;
	if (since_ns < n->basis_ns)
		n->basis_ns = since_ns;
}

bool lease_grantor_is_lease_expired(struct lease_grantor *k, const struct node_info *info, uint32_t lease_ms,
				    uint64_t now_ns)
{
	if (!k->leading || info->state != NODE_UP)
		return false;
	return now_ns > latest_expiry_ns(node_of(k, info, now_ns), info, lease_ms);
}

void lease_grantor_stop_granting_to_node(struct lease_grantor *k, const struct node_info *info)
{
	struct lease_grantor_node_state *n = &k->node[info->number];

	n->doomed = n->incarnation == info->incarnation;
}

uint32_t lease_grantor_node_entry_lease_ms(struct lease_grantor *k, const struct node_info *info,
					   uint32_t lease_ms, uint64_t now_ns)
{
	struct lease_grantor_node_state *n;

	if (info->state != NODE_UP) /* lease accounting starts when the node comes up */
		return info->lease_ms;
	n = node_of(k, info, now_ns);
	if (n->want_ms > lease_ms)
		return n->want_ms > info->lease_ms ? n->want_ms : info->lease_ms;
	return now_ns > n->long_until_ns ? 0 : info->lease_ms;
}

int lease_grantor_node_is_restarting(const struct lease_grantor *k, const struct node_info *info)
{
	const struct lease_grantor_node_state *n = &k->node[info->number];

	if (n->incarnation != info->incarnation || !n->sent_ns)
		return -1;
	return n->want_ms > 0 && !n->here;
}

uint64_t lease_grantor_lease_remaining_ms(const struct lease_grantor *k, const struct node_info *info,
					  uint32_t lease_ms, uint64_t now_ns)
{
	const struct lease_grantor_node_state *n = &k->node[info->number];
	uint64_t until = latest_expiry_ns(n, info, lease_ms);

	if (n->incarnation != info->incarnation || info->state != NODE_UP || until < now_ns)
		return 0;
	return (until - now_ns) / MS;
}
