/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Distribution of a load-balanced port's clients over its backends (members). The ring is an object in
 * `ports` whose key names no node. These are pure functions; claims/claims_group.c decides which node
 * writes the ring and when.
 *
 * Clients are hashed into buckets (shares, include/ssi/dip_group.h), and each bucket has one backend that
 * accepts new clients. Rebalancing reassigns as few buckets as the weights allow. It proceeds in steps,
 * each taken once all nodes have applied the previous one:
 *
 *   next     the old backend learns that it must do socket lookups from now on, see `may`
 *   first    the old backend passes flooded SYNs to the new one, which does not yet accept them itself
 *   direct   the new backend also accepts flooded SYNs
 *   settled  the old backend stops passing them
 *
 * One backend thus answers each SYN at every step. A second SYN-ACK would make a NAT or firewall near the client
 * expect the sequence numbers of the wrong backend.
 *
 * A backend is assumed to have connections in its former buckets until it reports otherwise. It is
 * identified by the node where it started, as in its claim's key, even after a migration.
 *
 * Each bucket also has a backup backend, derived from the weights. The backup accepts the bucket's new
 * clients, without consensus, when the primary's heartbeats stop (datapath/ports/group_heartbeat.c). It is
 * therefore marked as possibly having connections whenever the bucket's primary or backup changes.
 */
#ifndef SSI_PORT_RING_H
#define SSI_PORT_RING_H

#include <ssi/dip.h>

#include "objects.h"

#define RING_MEMBERS DIP_GROUP_MEMBERS
#define RING_SHARES  DIP_GROUP_SHARES
#define RING_NOBODY  0xff

struct port_ring {
	struct port_claim_record port; /* has PORT_RING; `node` is one of the backends */
	uint64_t seed;		       /* hash seed for the buckets */
	uint64_t changed_ms;	       /* Unix time of the last bucket reassignment */
	uint16_t member[RING_MEMBERS]; /* backend IDs; 0: free slot */
	uint16_t node[RING_MEMBERS];   /* last known node; the backend's claim takes precedence */
	uint16_t weight[RING_MEMBERS]; /* weights used to assign the buckets */
	uint32_t may[RING_SHARES];     /* bit i: backend i may have connections */
	uint8_t first[RING_SHARES];    /* backend for new clients; RING_NOBODY only if there is no backend */
	uint8_t also[RING_SHARES];     /* previous backend, during the steps; else equals `first` */
	uint8_t next[RING_SHARES];     /* future backend; else equals `first` */
};

static_assert(sizeof(struct port_ring) == 7496 && sizeof(struct port_ring) <= KDDM_VALUE_MAX);

/* Returns true if this object in `ports` is a ring. */
static inline bool port_object_is_ring(const struct kddm_object *obj)
{
	return obj->value_len >= sizeof(struct port_ring) &&
	       ((const struct port_claim_record *)obj->value)->flags & PORT_RING;
}

/* Returns true if this object in `ports` is the claim of a backend. */
static inline bool port_object_is_backend_claim(const struct kddm_object *obj)
{
	const struct port_claim_key *k = (const struct port_claim_key *)obj->key;

	return k->vip != PORT_VIP_LOCAL && k->node;
}

static inline bool port_object_is_load_balanced(const struct kddm_object *obj)
{
	return port_object_is_ring(obj) || port_object_is_backend_claim(obj);
}

/* Returns true if both keys refer to the same port, ignoring the backend. */
static inline bool port_keys_have_same_port(const struct port_claim_key *a, const struct port_claim_key *b)
{
	return a->vip == b->vip && a->proto == b->proto && a->port == b->port;
}

struct port_ring_backend {
	uint16_t member, node;
	uint16_t weight; /* 0: no new clients, unless all weights are 0 */
	/*
	 * The server has exited but its node is alive. The backend stays in the ring until all nodes know
	 * the new owners of its buckets and it has no connections.
	 */
	bool ends;
};

/* Initialize an empty ring. Call before the first port_ring_rebalance(). */
void port_ring_init(struct port_ring *r);
/*
 * Rebalance the ring for these backends. Returns true if it changed. Backends beyond RING_MEMBERS get no
 * buckets.
 */
bool port_ring_rebalance(struct port_ring *r, const struct port_ring_backend *members, size_t n);
/*
 * Take the next step once all nodes have applied the current ring. Returns true if there was a step to
 * take.
 */
bool port_ring_advance_rebalance(struct port_ring *r);
bool port_ring_rebalance_is_done(const struct port_ring *r);
/* Returns the slot (place) of a backend, or -1 if it is not in the ring. */
int port_ring_find_backend_slot(const struct port_ring *r, uint32_t member);
/* Returns the number of buckets in which this backend accepts, or is about to accept, new clients. */
unsigned int port_ring_count_backend_buckets(const struct port_ring *r, int place);
/* Returns true if the backend is the current, previous or future backend of any bucket. */
bool port_ring_backend_has_buckets(const struct port_ring *r, int place);
/* Returns true if the backend may have connections in a bucket where it accepts no new clients. */
bool port_ring_backend_is_draining(const struct port_ring *r, int place);
/*
 * Record that the backend has connections only in the buckets with has[i] set and in those where it accepts
 * new clients. Returns true if the ring changed.
 */
bool port_ring_clear_drained_buckets(struct port_ring *r, int place, const bool has[RING_SHARES]);
/* Returns the slot of the bucket's backup backend, or RING_NOBODY if it has none. */
uint8_t port_ring_bucket_backup_slot(const struct port_ring *r, int share);
/*
 * Record that the backend at `place` may have connections in the buckets where it is the backup for
 * `others` (a bitmap of slots). Returns true if the ring changed.
 */
bool port_ring_mark_backup_may_have_conns(struct port_ring *r, int place, uint32_t others);

/* A node's local state in addition to the ring. The bitmaps have one bit per slot. */
struct port_ring_local_state {
	uint16_t node[RING_MEMBERS]; /* current node of each backend */
	uint32_t claimed;	     /* backends that still have a claim */
	int place;		     /* slot of the local or arriving backend; -1 if none */
	uint32_t silent;	     /* backends whose heartbeats are missing */
	bool stands_in;		     /* this node accepts their new clients where it is the backup */
	uint32_t stood_in;	     /* backends for which this node has acted as the backup */
};

/*
 * Build this node's data path table from the ring. Backends on the same node are merged into one slot.
 * Returns the local backend's slot in that table, or -1.
 */
int port_ring_build_datapath_table(const struct port_ring *r, const struct port_ring_local_state *view,
				   struct dip_group *out);

#endif
