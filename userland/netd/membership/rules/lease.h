/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lease logic, without I/O. A node may answer on a VIP only while it holds a lease. All times are local
 * nanoseconds and are never compared between machines. The holder uses CLOCK_MONOTONIC. The grantor uses
 * CLOCK_MONOTONIC_RAW, which no time daemon can speed up.
 *
 * Holder (every node): a grant is valid for `lease_ms` from the time at which the holder *sent* the
 * renewal.
 *
 * Grantor (the leader): a renewal is granted only after a majority of the voters has confirmed the leader's
 * term in a poll that began after the renewal arrived. This proves that there was no other leader when it
 * arrived. A node is overdue when the time since its last renewal arrived (or since the election, or since
 * the node came up) exceeds the longest lease it can hold. A renewal arrives after it was sent, so the
 * lease expires on the holder first. For the previous leader's lease, see lease_grantor_backdate_lease_start(). Time
 * during which the grantor itself was stalled is not counted.
 */
#ifndef SSI_LEASE_H
#define SSI_LEASE_H

#include <stddef.h>
#include <stdint.h>

#include "userland/netd/tables/engine/nodes.h"

#define LEASE_MS_DEFAULT   2000
#define LEASE_MS_MIN	   100
#define LEASE_MS_MAX	   60000
#define LEASE_VOTERS_MAX   16
#define RENEWALS_PER_LEASE 6
/* the longest election with the default lease */
#define LEASE_ELECTION_MS   1300
#define ELECTIONS_PER_LEASE 4	/* election timeouts in a lease that exceeds the default */
#define LEASE_GRACE_MS	    100 /* time for a deposed but running leader to renew with its successor */
#define LEASE_STALL_MS	    250 /* a longer gap between ticks (normally 100 or 166 ms) is a stall */

/* Wire format. */
struct lease_renew_request {
	uint64_t incarnation;
	uint64_t sent_ns; /* sender's clock, echoed in the grant */
	uint64_t applied; /* last applied log index, for display */
	uint64_t term;
	uint32_t want_ms; /* 0: the cluster's lease time; else an extended lease (for a restart) */
	uint32_t flags;	  /* LEASE_* */
};

/*
 * This netd has written its own lease to the BPF tables, replacing any extended lease of the previous netd.
 */
#define LEASE_SETTLED 0x01
#define LEASE_STORED  0x02 /* COMPAT(0.6): its leader sends PEER_STORED only after this flag */
#define LEASE_HERE    0x04 /* the sender's netd keeps running, even if it requests an extended lease */

struct lease_grant {
	uint64_t incarnation;
	uint64_t sent_ns;
	uint64_t applied; /* leader's applied index; a node that has reached it is up to date */
	uint32_t lease_ms;
	uint32_t pad;
};

/* ---- holder ---- */

struct lease_holder {
	uint64_t incarnation;
	uint64_t expiry_ns;  /* 0: no lease */
	uint64_t sent_ns;    /* send time of the last renewal */
	uint64_t granted_ns; /* send time of the last granted renewal */
	uint32_t lease_ms;   /* duration of the last grant */
	uint32_t want_ms;
};

void lease_holder_init(struct lease_holder *h, uint64_t incarnation);
/* Returns true if it is time to send a renewal. */
bool lease_holder_renewal_is_due(const struct lease_holder *h, uint64_t now_ns, uint32_t lease_ms);
struct lease_renew_request lease_holder_build_renew_request(struct lease_holder *h, uint64_t now_ns);
/* Returns true if the grant extended the lease. */
bool lease_holder_handle_grant(struct lease_holder *h, const struct lease_grant *g);
bool lease_holder_has_valid_lease(const struct lease_holder *h, uint64_t now_ns);

/* ---- grantor ---- */

struct lease_grantor_node_state {
	uint64_t incarnation;
	uint64_t basis_ns;	/* time from which the node's lease is counted */
	uint64_t arrived_ns;	/* arrival time of the pending renewal, 0 if none */
	uint64_t sent_ns;	/* sender's timestamp; 0: no renewal from this incarnation yet */
	uint64_t long_until_ns; /* latest possible expiry of an extended lease */
	uint64_t applied;
	uint32_t want_ms;
	bool here; /* LEASE_HERE */
	bool doomed;
};

struct lease_grantor {
	bool leading;
	uint64_t term;
	uint64_t tick_ns;
	uint64_t poll, poll_begun_ns; /* poll_begun_ns is 0 if no poll is in progress */
	uint64_t quorum_ns;	      /* start time of the last completed poll */
	uint32_t voter[LEASE_VOTERS_MAX];
	bool acked[LEASE_VOTERS_MAX];
	size_t n_voters;
	size_t waiting; /* number of renewals not yet granted */
	struct lease_grantor_node_state node[NODES_MAX + 1];
};

void lease_grantor_on_elected(struct lease_grantor *k, uint64_t term, uint64_t now_ns);
void lease_grantor_on_resigned(struct lease_grantor *k);
/* Call on every tick, before lease_grantor_is_lease_expired(). */
void lease_grantor_tick(struct lease_grantor *k, uint64_t now_ns);

/*
 * Record a renewal. `info` is the sender's entry in the `nodes` table. Returns false if the renewal is
 * ignored: the node is unknown or dead, or the incarnation differs.
 */
bool lease_grantor_on_renew_request(struct lease_grantor *k, const struct node_info *info,
				    const struct lease_renew_request *r, uint64_t now_ns);

/*
 * Start a confirmation poll if a renewal is pending and no poll is in progress, or the current poll has
 * timed out. On true, the caller sends `k->poll` to the other voters and passes its own vote to
 * lease_grantor_on_voter_ack().
 */
bool lease_grantor_start_quorum_poll(struct lease_grantor *k, const uint32_t *voters, size_t n,
				     uint32_t lease_ms, uint64_t now_ns);
/* Returns true when a majority has confirmed the poll. The caller then collects the grants. */
bool lease_grantor_on_voter_ack(struct lease_grantor *k, uint32_t voter, uint64_t poll, uint64_t term);
/*
 * Call after lease_grantor_on_voter_ack() returned true. If the node has a confirmed renewal, consumes it, fills
 * `out` and returns true.
 */
bool lease_grantor_take_confirmed_grant(struct lease_grantor *k, const struct node_info *info,
					uint32_t lease_ms, struct lease_grant *out);

/*
 * Count the node's lease from `since_ns` rather than from the election. The caller guarantees that no lease
 * of an earlier term started after `since_ns`. Has no effect if the node has renewed in this term.
 */
void lease_grantor_backdate_lease_start(struct lease_grantor *k, const struct node_info *info,
					uint64_t since_ns, uint32_t lease_ms, uint64_t now_ns);
/* Returns true if every lease of this incarnation has certainly expired. */
bool lease_grantor_is_lease_expired(struct lease_grantor *k, const struct node_info *info, uint32_t lease_ms,
				    uint64_t now_ns);
/*
 * Grant no more leases to this incarnation in this term. Used once the leader has decided to remove the
 * node or declare it dead, while it waits for the lease to expire or the entry to commit.
 */
void lease_grantor_stop_granting_to_node(struct lease_grantor *k, const struct node_info *info);
/*
 * Returns the lease_ms that the node's table entry should have, to start or end an extended lease. Equals
 * info->lease_ms if no change is needed.
 */
uint32_t lease_grantor_node_entry_lease_ms(struct lease_grantor *k, const struct node_info *info,
					   uint32_t lease_ms, uint64_t now_ns);
/*
 * Returns 1 if the node requested an extended lease because its netd is stopping, 0 if not, and -1 if the
 * node has not renewed in this term.
 */
int lease_grantor_node_is_restarting(const struct lease_grantor *k, const struct node_info *info);
/* Returns the maximum remaining time of the node's lease, in ms. */
uint64_t lease_grantor_lease_remaining_ms(const struct lease_grantor *k, const struct node_info *info,
					  uint32_t lease_ms, uint64_t now_ns);

#endif
